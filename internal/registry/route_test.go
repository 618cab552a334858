package registry

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/relay"
	"ottla/internal/registry/api"
	"ottla/protocol"
	"ottla/protocol/audit"
)

// remote is a cluster whose coordinator is another broker.
type remote struct {
	Cluster
	body  string
	err   error
	calls int
}

func (*remote) Coordinator() (protocol.BrokerID, bool) { return 2, true }

func (c *remote) open(t *testing.T) *Registry {
	r := New(Options{
		Node: 1, Cluster: c, CacheBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler),
		Metrics: newMetrics(prometheus.NewRegistry(), nil),
		Allowed: func(p protocol.Principal, _ netip.Addr, _ protocol.Operation, on protocol.Resource) bool {
			return p.Name == on.Name
		},
		Forward: func(context.Context, protocol.BrokerID, bool, []byte) ([]byte, error) {
			c.calls++
			return api.Response{Status: 200, Body: []byte(c.body)}.AppendTo(nil), c.err
		},
	})
	t.Cleanup(r.Close)
	return r
}

func codeFor(r *Registry, user, method, target string) api.Code {
	from := audit.Client{Principal: protocol.Principal{Type: "User", Name: user}}
	return api.CodeOf(r.serve(context.Background(), from, api.Request{Method: method, Target: target}).Err())
}

func TestACachedSchemaIsServedOnlyUnderThePresentACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &remote{body: `{"subject":"owner-value"}`}
		r := c.open(t)
		const plain, resolved = "/schemas/ids/1", "/schemas/ids/1?format=resolved"
		codeFor(r, "owner", "GET", plain)
		codeFor(r, "owner", "GET", resolved)
		c.err = relay.ErrNotSent
		for request, want := range map[[2]string]api.Code{
			{"owner", plain}: 0, {"other", plain}: api.NoCoordinator, {"owner", resolved}: api.NoCoordinator,
		} {
			if got := codeFor(r, request[0], "GET", request[1]); got != want {
				t.Errorf("%v: code %d, want %d", request, got, want)
			}
		}
	})
}

func TestADeletionIsRepeatedOnlyIfItWasNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for err, want := range map[error]api.Code{relay.ErrNotSent: api.NoCoordinator, errors.New("reset"): api.Timeout} {
			c := &remote{err: err}
			got := codeFor(c.open(t), "", "DELETE", "/subjects/s/versions/latest")
			if got != want || (c.calls > 1) != (err == relay.ErrNotSent) {
				t.Errorf("%v: code %d after %d attempts", err, got, c.calls)
			}
		}
	})
}

func TestOverloadDoesNotHideThatAnEarlierAttemptMayTakeEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, err := new(remote).open(t), errors.New("reset")
		r.o.Forward = func(context.Context, protocol.BrokerID, bool, []byte) ([]byte, error) {
			defer func() { err = nil }()
			return r.respond(nil, errOverloaded).AppendTo(nil), err
		}
		if got := codeFor(r, "", "PUT", "/config"); got != api.Timeout {
			t.Errorf("code %d", got)
		}
	})
}

func TestResponsesThatAreNotTakenUseUpTheBudgetOfLargeOnesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &remote{}
		r := c.open(t)
		start := func(bytes, want int) (release func()) {
			t.Helper()
			c.body = string(make([]byte, bytes))
			responses := make(chan []byte, 1)
			release = r.Start(audit.Client{}, []byte("GET /schemas\n"), func(b []byte) { responses <- b })
			if resp, err := api.ParseResponse(<-responses); err != nil || resp.Status != want {
				t.Errorf("%d bytes: status %d, %v", bytes, resp.Status, err)
			}
			return release
		}
		release := start(api.MaxResponseBytes, 200)
		start(1<<20, 429)
		start(freeBytes, 200)
		release()
		synctest.Wait()
		start(1<<20, 200)
	})
}

func TestARefusalAfterALostResponseLeavesTheOutcomeOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for body, want := range map[string]api.Code{`{"version":2}`: api.Timeout, `{}`: api.InvalidSchema} {
			r, lost := new(remote).open(t), errors.New("reset")
			r.o.Forward = func(context.Context, protocol.BrokerID, bool, []byte) (_ []byte, err error) {
				err, lost = lost, nil
				return api.Response{Status: 422, Body: []byte(`{"error_code":42201}`)}.AppendTo(nil), err
			}
			request := api.Request{Method: "POST", Target: "/subjects/s/versions", Body: []byte(body)}
			if got := api.CodeOf(r.serve(t.Context(), audit.Client{}, request).Err()); got != want {
				t.Errorf("%s: code %d, want %d", body, got, want)
			}
		}
	})
}
