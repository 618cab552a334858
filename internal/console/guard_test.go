package console

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/admin"
	"ottla/protocol"
)

// brokerless is a cluster without brokers. A request that passes all guards ends with statusPassed.
type brokerless struct{}

const statusPassed = http.StatusServiceUnavailable

func (brokerless) Seeds() []string { return nil }
func (brokerless) Dial(context.Context, string, Caller) (net.Conn, error) {
	return nil, errors.New("there is no broker")
}

// anyUser accepts every user with the password "right", and counts its checks.
type anyUser struct{ checks int }

func (*anyUser) Methods() LoginMethods { return LoginMethods{Password: true, HTTPS: true} }

func (u *anyUser) OfRequest(*http.Request) (protocol.Principal, bool) {
	u.checks++
	return protocol.Principal{}, false
}

func (*anyUser) Revoked(protocol.Principal) func() bool { return func() bool { return false } }

func (u *anyUser) LogIn(_ context.Context, c Credentials, _ netip.AddrPort) (Login, error) {
	if u.checks++; c.Password != "right" {
		return Login{}, errors.New("wrong password")
	}
	return Login{Principal: protocol.Principal{Type: "User", Name: c.User}}, nil
}

func guardedConsole(o Options) *Console {
	o.Cluster, o.Logger, o.SessionLifetime = brokerless{}, slog.New(slog.DiscardHandler), time.Hour
	return New(o)
}

// exchange sends "METHOD URL" from another host. A URL that is only a path means HTTPS.
func exchange(c *Console, line, form string, headers ...string) *httptest.ResponseRecorder {
	method, target, _ := strings.Cut(line, " ")
	if strings.HasPrefix(target, "/") {
		target = "https://localhost:9080" + target
	}
	r := httptest.NewRequest(method, target, strings.NewReader(form))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	c.ServeHTTP(w, r)
	return w
}

func sessionCookie(t *testing.T, c *Console, user string) string {
	t.Helper()
	cookies := exchange(c, "POST "+loginPath, "password=right&user="+user).Result().Cookies()
	if len(cookies) != 1 || !cookies[0].HttpOnly || !cookies[0].Secure || cookies[0].SameSite != http.SameSiteLaxMode {
		t.Fatalf("cookies after a login: %v", cookies)
	}
	return cookies[0].Name + "=" + cookies[0].Value
}

func TestCookiesAreSecureBehindAProxyThatEndsTLS(t *testing.T) {
	for origin, want := range map[string]bool{"https://console.example.org": true, "http://localhost:9080": false} {
		w := httptest.NewRecorder()
		r := request{w: w, http: httptest.NewRequest(http.MethodPost, loginPath, nil)}
		r.http.Header.Set("Origin", origin)
		r.setCookie("session", "value", 0)
		if got := w.Result().Cookies()[0].Secure; got != want {
			t.Errorf("from %s: Secure is %v", origin, got)
		}
	}
}

func TestEveryRouteHasEveryGuard(t *testing.T) {
	open, readOnly := guardedConsole(Options{}), guardedConsole(Options{ReadOnly: true})
	secured := guardedConsole(Options{Users: &anyUser{}})
	cookie := sessionCookie(t, secured, "alice")
	for _, route := range Routes() {
		method, path, _ := strings.Cut(route, " ")
		refusedIfAction := map[string]int{"GET": statusPassed, "POST": http.StatusForbidden}[method]
		refusedIfChange := refusedIfAction
		if path == schemasPath+"/check" {
			refusedIfChange = statusPassed
		}
		for name, c := range map[string]struct {
			got  *httptest.ResponseRecorder
			want int
		}{
			"no security":    {exchange(open, route, ""), statusPassed},
			"logged in":      {exchange(secured, route, "", "Cookie", cookie), statusPassed},
			"no login":       {exchange(secured, route, ""), http.StatusSeeOther},
			"wrong cookie":   {exchange(secured, route, "", "Cookie", cookie+"A"), http.StatusSeeOther},
			"plain HTTP":     {exchange(secured, method+" http://localhost:9080"+path, "", "Cookie", cookie), http.StatusSeeOther},
			"script":         {exchange(secured, route, "", "X-Console-Script", "1"), http.StatusUnauthorized},
			"read-only":      {exchange(readOnly, route, ""), refusedIfChange},
			"another site":   {exchange(open, route, "", "Sec-Fetch-Site", "cross-site"), refusedIfAction},
			"another port":   {exchange(open, route, "", "Sec-Fetch-Site", "same-site"), refusedIfAction},
			"another origin": {exchange(open, route, "", "Origin", "https://other.example"), refusedIfAction},
		} {
			policy := c.got.Header().Get("Content-Security-Policy")
			if c.got.Code != c.want || !strings.HasPrefix(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
				t.Errorf("%s, %s: status %d, want %d; policy %q", route, name, c.got.Code, c.want, policy)
			}
		}
	}
}

func TestNoPasswordIsAskedForOrCheckedOverPlainHTTP(t *testing.T) {
	const plain = " http://localhost:9080" + loginPath
	users := &anyUser{}
	c := guardedConsole(Options{Users: users})
	if page := exchange(c, "GET"+plain, "").Body.String(); strings.Contains(page, `name="password"`) ||
		!strings.Contains(page, "https://localhost:9080"+loginPath) {
		t.Errorf("the login page:\n%s", page)
	}
	exchange(c, "GET http://localhost:9080/", "", "Authorization", "Basic YTpyaWdodA==")
	if got := exchange(c, "POST"+plain, "user=a&password=right").Code; got != http.StatusForbidden || users.checks != 0 {
		t.Errorf("status %d after %d checks", got, users.checks)
	}
	c.PlaintextLogin = true
	if got := exchange(c, "POST"+plain, "user=a&password=right").Code; got != http.StatusSeeOther {
		t.Errorf("status %d although the setting allows it", got)
	}
}

func TestLoginLeadsOnlyToOwnPages(t *testing.T) {
	c := guardedConsole(Options{Users: &anyUser{}})
	for next, want := range map[string]string{
		"/console/topic?name=a%2Fb": "/console/topic?name=a%2Fb", "": "/", "//other.example/console/": "/",
		"https://other.example": "/", `/console/../\other.example`: "/",
	} {
		w := exchange(c, "POST "+link(loginPath, "next", next), "user=a&password=right")
		if got := w.Header().Get("Location"); got != want {
			t.Errorf("next=%s leads to %q", next, got)
		}
	}
	w := exchange(c, "POST "+loginPath, "user=a&password=wrong-canary")
	if w.Code != http.StatusUnauthorized || len(w.Result().Cookies()) > 0 || strings.Contains(w.Body.String(), "canary") {
		t.Errorf("a wrong password: status %d, %v\n%s", w.Code, w.Header(), w.Body)
	}
}

func TestSessionsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := guardedConsole(Options{Users: &anyUser{}})
		valid := func(cookie string) bool { return exchange(c, "GET /", "", "Cookie", cookie).Code == statusPassed }
		loggedOut, displaced, other := sessionCookie(t, c, "a"), sessionCookie(t, c, "b"), sessionCookie(t, c, "c")
		exchange(c, "POST /console/logout", "", "Cookie", loggedOut)
		time.Sleep(time.Minute)
		for range maxSessionsPerUser {
			sessionCookie(t, c, "b")
		}
		if valid(loggedOut) || valid(displaced) || !valid(other) {
			t.Errorf("valid: logged out %t, displaced %t, other %t", valid(loggedOut), valid(displaced), valid(other))
		}
		time.Sleep(c.SessionLifetime - time.Minute)
		if valid(other) {
			t.Error("the session outlives its lifetime")
		}
	})
}

func TestSessionsOfAllUsersAreBounded(t *testing.T) {
	now, s := time.Unix(0, 0), sessions{byHash: map[[32]byte]Login{}}
	for i := range maxSessions {
		s.byHash[[32]byte{byte(i), byte(i >> 8)}] = Login{
			Principal: protocol.Principal{Name: fmt.Sprint(i)}, Expires: now.Add(time.Hour),
		}
	}
	if _, ok := s.find(s.add(Login{Expires: now.Add(time.Hour)}, now), now); !ok || len(s.byHash) != maxSessions {
		t.Errorf("found %t among %d", ok, len(s.byHash))
	}
}

func TestRequestsAndScansAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := guardedConsole(Options{})
		r := &request{console: c}
		for i := range maxScans + 1 {
			if _, err := r.beginScan(); (err == errBusy) != (i == maxScans) {
				t.Errorf("scan %d: %v", i, err)
			}
		}
		for range maxRequests {
			c.requests <- struct{}{}
		}
		if got := exchange(c, "GET /", "").Code; got != http.StatusTooManyRequests {
			t.Errorf("status %d", got)
		}
	})
}

func TestLargeFormsOfOneAddressLeaveMemoryForOthers(t *testing.T) {
	c := guardedConsole(Options{})
	c.forms.Max = formCopies * maxFormBytes * 3 / 2
	post := func(address string, size int) error {
		form := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(strings.Repeat("x", size)))
		form.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		form.RemoteAddr = address
		r := c.newRequest(httptest.NewRecorder(), form)
		t.Cleanup(r.releaseForm)
		return r.readForm(maxFormBytes)
	}
	if first, second := post("192.0.2.1:1", maxFormBytes), post("192.0.2.1:2", 1<<20); first != nil || second != errBusy {
		t.Errorf("two large forms got %v and %v", first, second)
	}
	if err := errors.Join(post("192.0.2.2:1", 1<<20), post("192.0.2.1:3", 1000)); err != nil {
		t.Errorf("another address, and a small form: %v", err)
	}
}

func TestARequestGetsNoRecordsAfterItsLoginIsRevoked(t *testing.T) {
	for _, revoked := range []bool{false, true} {
		r := &request{revoked: func() bool { return revoked }}
		r.whileLoggedIn(func(f admin.Fetched, err error) {
			if (len(f.Batches) == 0) != revoked || (err == errLoggedOut) != revoked {
				t.Errorf("revoked %t: %d bytes, %v", revoked, len(f.Batches), err)
			}
		})(admin.Fetched{Batches: []byte{1}}, nil)
	}
}
