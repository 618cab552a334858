package node

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ottla/internal/feature"
	"ottla/internal/queue/sqs"
	"ottla/internal/queue/sqs/api"
)

// boundTo is a listener that only has an address.
type boundTo struct {
	net.Listener
	ip net.IP
}

func (l boundTo) Addr() net.Addr { return &net.TCPAddr{IP: l.ip} }

func TestAReplacedClusterServesNoSQSRequest(t *testing.T) {
	n := mustStart(t, Config{Data: t.TempDir(), HTTP: "127.0.0.1:0"})
	defer mustClose(t, n)
	n.gate.superseded.Store(true)
	defer n.gate.superseded.Store(false)
	for _, action := range []string{"ReceiveMessage", "DeleteMessage", "ListQueues"} {
		r, w := httptest.NewRequest(http.MethodPost, "http://localhost/", nil), httptest.NewRecorder()
		r.Header.Set("X-Amz-Target", "AmazonSQS."+action)
		n.http.ServeHTTP(w, r)
		if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), feature.ErrReplaced.Error()) {
			t.Errorf("%s: status %d: %s", action, w.Code, w.Body)
		}
	}
}

func TestWhoReachesTheSQSAPI(t *testing.T) {
	const loopback, all = "127.0.0.1", "0.0.0.0"
	asIs := func(*http.Request) {}
	foreignName := func(r *http.Request) { r.Host = "elsewhere.invalid" }
	foreignPage := func(r *http.Request) { r.Host, r.Header["Origin"] = "elsewhere.invalid", []string{"null"} }
	for _, c := range []struct {
		address, settings string
		change            func(*http.Request)
		refusal           string
	}{
		{loopback, "", asIs, ""},
		{loopback, "", foreignName, "ottla.console.hosts"},
		{loopback, "ottla.sqs=off", asIs, "ottla.sqs=on"},
		{loopback, "ottla.console=off", asIs, "ottla.sqs=on"},
		{loopback, "ottla.console.read.only=true", asIs, "ottla.sqs=on"},
		{all, "", asIs, "ottla.sqs=on"},
		{all, "ottla.console=on", asIs, "ottla.sqs=on"},
		{all, "ottla.sqs=on", foreignName, ""},
		{all, "ottla.sqs=on", foreignPage, "ottla.console.hosts"},
		{all, "ottla.http.security=on", asIs, "needs HTTPS"},
		{all, "ottla.http.security=on", func(r *http.Request) { r.TLS = &tls.ConnectionState{} }, ""},
		{all, "ottla.http.security=on", func(r *http.Request) { r.RemoteAddr = loopback + ":1" }, ""},
		{all, "ottla.http.security=on ottla.http.plaintext.login=true ottla.sqs=on", asIs, ""},
	} {
		config := Config{Data: t.TempDir(), Properties: map[string]string{}}
		for setting := range strings.FieldsSeq(c.settings) {
			name, value, _ := strings.Cut(setting, "=")
			config.Properties[name] = value
		}
		s, err := config.resolve()
		if err != nil {
			t.Fatal(err)
		}
		n := newNode(s)
		n.http = &httpServer{listener: boundTo{ip: net.ParseIP(c.address)}}
		route := n.queues.Route()
		h, r := &n.queues.Gateway, httptest.NewRequest(http.MethodPost, "http://localhost/", nil)
		h.Open(new(sqs.Server))
		c.change(r)
		_, got := h.Admit(r)
		if w := httptest.NewRecorder(); !n.host.HTTP.Hosts.Admit(w, r, route.Policy) {
			got = api.AccessDenied.Errorf("%s", w.Body)
		}
		login := h.Guard != nil
		if (got == nil) != (c.refusal == "") || got != nil && !strings.Contains(got.Message, c.refusal) ||
			login != strings.Contains(c.settings, "security") {
			t.Errorf("%s with %q: login %v, refusal %v, want %q", c.address, c.settings, login, got, c.refusal)
		}
	}
}

func TestTheGateHoldsWritesAtTheStartAndRefusesThemOnceReplaced(t *testing.T) {
	var g gate
	if err := g.checkWrite(); err != feature.ErrWritesHeld {
		t.Errorf("a starting node: %v", err)
	}
	g.superseded.Store(true)
	if err := g.checkWrite(); err != feature.ErrReplaced {
		t.Errorf("a replaced cluster: %v", err)
	}
}
