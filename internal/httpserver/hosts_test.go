package httpserver

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestWhichHostNamesAreKnown(t *testing.T) {
	const always, ifPrivate, never = 0, 1, 2
	var local, private, all Hosts
	local.Set([]string{"Kafka.example", "*.corp.example"}, false)
	private.Set([]string{"Kafka.example", "*.corp.example"}, true)
	all.Set([]string{"*"}, false)
	for host, known := range map[string]int{
		"localhost": always, "10.0.0.1:9080": always, "[::1]:9080": always, "kafka.example.:443": always,
		"a.b.corp.example": always, "host.docker.internal:9080": always,
		"": ifPrivate, "ottla:9080": ifPrivate, "ottla.shop.svc": ifPrivate, "ottla.shop.svc.cluster.local": ifPrivate,
		"corp.example": never, "othercorp.example": never, "localhost.other.example": never,
		"10.0.0.1.other.example": never, "x.kafka.example": never, "ottla.svc.other.example": never,
	} {
		r := &http.Request{Host: host}
		if local.Knows(r) != (known == always) || private.Knows(r) != (known != never) || !all.Knows(r) {
			t.Errorf("host %q: known %t, and %t with private names", host, local.Knows(r), private.Knows(r))
		}
	}
}

func TestAForeignHostNameAdmitsOnlyWhatAPageCannotDo(t *testing.T) {
	for _, c := range []struct {
		policy         Policy
		method, origin string
		admitted       bool
	}{
		{Policy{Anonymous: true}, http.MethodPost, "", false},
		{Policy{Anonymous: true, Chosen: true}, http.MethodPost, "", true},
		{Policy{Anonymous: true, Chosen: true}, http.MethodPost, "null", false},
		{Policy{Anonymous: true, Chosen: true}, http.MethodGet, "", false},
		{Policy{Anonymous: true, Chosen: true}, http.MethodHead, "", false},
		{Policy{Guard: &Guard{}}, http.MethodGet, "null", true},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(c.method, "http://other.invalid/", nil)
		r.Header.Set("Origin", c.origin)
		got := new(Hosts).Admit(w, r, c.policy)
		if got != c.admitted || (w.Code == http.StatusMisdirectedRequest) == got {
			t.Errorf("%+v: admitted %t with status %d", c, got, w.Code)
		}
	}
}
