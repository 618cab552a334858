package push

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/meta/lease"
	"ottla/protocol"
	"ottla/protocol/config"
)

const testSecret = "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3"

// world is a broker and an endpoint, connected by pipes in a synctest bubble. It delivers each record once.
type world struct {
	lease.Leader
	t      *testing.T
	pusher *Pusher
	conns  chan net.Conn
	closed chan struct{}

	mu          sync.Mutex
	configs     map[string]string
	address     string // of every host name
	leaders     []protocol.BrokerID
	denial      error
	backlog     map[string]int
	retries     int // how many of the backlog's first records have failed before
	leaseDelay  time.Duration
	changeDelay time.Duration
	leaseEnd    time.Time
	changes     map[lease.Action]int
	dialled     []string
}

func inWorld(t *testing.T, endpoint http.HandlerFunc, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			t: t, conns: make(chan net.Conn, 1000), closed: make(chan struct{}), address: "192.0.2.1",
			leaders: []protocol.BrokerID{1}, backlog: map[string]int{}, changes: map[lease.Action]int{},
			configs: map[string]string{
				config.PushURL: "http://a.test/hush", config.PushSecret: testSecret, "ottla.push.allow": "a.test",
			},
		}
		server := &http.Server{Handler: endpoint}
		go server.Serve(w)
		defer server.Close()
		w.pusher = New(Options{
			Broker: 1, Cluster: w, Leases: w, Network: Network{w.resolve, w.dial}, Logger: slog.New(slog.DiscardHandler),
		})
		defer w.pusher.Close(t.Context())
		test(w)
	})
}

// run makes a change, and lets time pass.
func (w *world) run(d time.Duration, change func()) {
	w.mu.Lock()
	change()
	led := map[string][]protocol.TopicIDPartition{}
	for group := range w.backlog {
		led[group] = []protocol.TopicIDPartition{{}}
	}
	w.mu.Unlock()
	w.pusher.Assign(led)
	time.Sleep(d)
	synctest.Wait()
}

func (w *world) expect(accepted, released int, problem string) {
	w.t.Helper()
	s := w.pusher.Status("q", protocol.TopicID{})
	w.mu.Lock()
	defer w.mu.Unlock()
	if text := s.Refused + s.Error; w.changes[lease.Accept] != accepted || w.changes[lease.Release] != released ||
		!strings.Contains(text, problem) || problem == "" && text != "" || strings.Contains(s.Destination+text, "hush") {
		w.t.Errorf("got %v and %+v, want %d accepted, %d released and %q", w.changes, s, accepted, released, problem)
	}
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) GroupConfig(string) (v config.Values) {
	w.locked(func() { v = config.Values{Static: maps.Clone(w.configs), Override: maps.Clone(w.configs)} })
	return v
}

func (w *world) Leaders(protocol.TopicID) (_ string, leaders []protocol.BrokerID) {
	w.locked(func() { leaders = w.leaders })
	return "t", leaders
}

func (w *world) Authorize(_, _, _ string) (err error) {
	w.locked(func() { err = w.denial })
	return err
}

func (w *world) AwaitReady(ctx context.Context, group string, _ []protocol.TopicIDPartition) error {
	for ready := false; ; time.Sleep(50 * time.Millisecond) {
		if w.locked(func() { ready = w.backlog[group] > 0 }); ready || ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

func (w *world) Lease(_ context.Context, d lease.Demand) (records []lease.Record, _ error) {
	var delay time.Duration
	w.locked(func() {
		if records = make([]lease.Record, min(d.MaxRecords, w.backlog[d.Group])); len(records) > 0 {
			w.backlog[d.Group] -= len(records)
			w.leaseEnd, delay = time.Now().Add(d.Duration), w.leaseDelay
		}
		for i := range min(len(records), w.retries) {
			records[i].DeliveryCount = 2
			w.retries--
		}
	})
	time.Sleep(delay)
	return records, nil
}

func (w *world) ChangeLeases(_ context.Context, _ string, changes []lease.Change) []error {
	var delay time.Duration
	w.locked(func() { delay = w.changeDelay })
	time.Sleep(delay)
	w.locked(func() {
		for _, c := range changes {
			w.changes[c.Action]++
		}
		if !time.Now().Before(w.leaseEnd) {
			w.t.Error("a request has outlasted its lease")
		}
	})
	return make([]error, len(changes))
}

func (w *world) resolve(context.Context, string, string) (found []netip.Addr, _ error) {
	w.locked(func() { found = append(found, netip.MustParseAddr(w.address)) })
	return found, nil
}

func (w *world) dial(_ context.Context, _, address string) (net.Conn, error) {
	w.locked(func() { w.dialled = append(w.dialled, address) })
	client, server := net.Pipe()
	w.conns <- server
	return client, nil
}

func (w *world) Accept() (net.Conn, error) {
	select {
	case c := <-w.conns:
		return c, nil
	case <-w.closed:
		return nil, net.ErrClosed
	}
}

func (w *world) Close() error   { close(w.closed); return nil }
func (w *world) Addr() net.Addr { return &net.TCPAddr{} }
