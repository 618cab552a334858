package httpserver

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"ottla/protocol"
)

func TestAGatewayHasNoServiceWhileItIsOffOrStarting(t *testing.T) {
	for off, statuses := range map[string][]int{"": {503, 0}, "It is off.": {404, 404}} {
		a := &Admission[int]{Policy: Policy{Off: off}}
		for _, want := range statuses {
			if service, status, _ := a.Service(); status != want || (service != nil) != (want == 0) {
				t.Errorf("off %q: service %v with status %d, want %d", off, service, status, want)
			}
			a.Open(new(int))
		}
	}
}

func TestWhoIsAdmittedToAGateway(t *testing.T) {
	const local, remote = "127.0.0.1:1", "192.0.2.1:1"
	strict, plaintext := &Guard{}, &Guard{PlaintextLogin: true}
	strict.Users.Store(&Users{})
	plaintext.Users.Store(&Users{})
	for name, c := range map[string]struct {
		policy Policy
		from   string
		status int
	}{
		"no policy":          {Policy{}, local, 403},
		"anonymous":          {Policy{Anonymous: true}, remote, 0},
		"remote without TLS": {Policy{Guard: strict}, remote, 403},
		"local without TLS":  {Policy{Guard: strict}, local, 401},
		"plaintext allowed":  {Policy{Guard: plaintext}, remote, 401},
		"the guard prevails": {Policy{Guard: strict, Anonymous: true}, local, 401},
		"no users yet":       {Policy{Guard: &Guard{}}, local, 503},
	} {
		a := &Admission[int]{Policy: c.policy}
		a.Open(new(int))
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr = c.from
		user, status, cause := a.LogIn(httptest.NewRecorder(), r)
		if status != c.status || (user.Principal == protocol.Anonymous) != (status == 0) {
			t.Errorf("%s: user %v with status %d (%s), want %d", name, user.Principal, status, cause, c.status)
		}
	}
}
