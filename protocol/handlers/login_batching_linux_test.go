//go:build linux && !portable

package handlers

import (
	"bytes"
	"context"
	"net"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/sasl"
	"ottla/protocol/server"
)

// batching is a server with a SASL listener that reads heartbeats and commits in batches.
type batching struct {
	*broker
	address string
	late    atomic.Int64 // a time.Duration that is added to the arrival of each request
	batched atomic.Bool  // the last request was dispatched by the server's batch reader
}

func (*batching) Batchable(key int16) bool { return key == 8 || key == 12 || key == 68 }
func (*batching) BatchingActive() bool     { return true }
func (*batching) BatchDispatched()         {}

func (b *batching) Dispatch(c *server.Call) {
	b.batched.Store(bytes.Contains(debug.Stack(), []byte("server.(*reader).dispatchInPoller(")))
	c.Received = c.Received.Add(time.Duration(b.late.Load()))
	b.Handlers.Dispatch(c)
}

func startBatching(t *testing.T) *batching {
	settings := map[string]string{
		"sasl.enabled.mechanisms": "PLAIN", "connections.max.reauth.ms": "3600000",
		"plain.sasl.jaas.config": sasl.PlainModule + ` required user_alice="secret";`,
	}
	logins, err := sasl.NewServer(t.Context(), sasl.Options{Listener: "SASL", Lookup: func(name string) (string, bool) {
		value, ok := settings[name]
		return value, ok
	}})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &batching{broker: newBroker(t), address: l.Addr().String()}
	b.Logins, b.groups.decide = sasl.Servers{logins}, kmsg.Request.ResponseKind
	s := server.New(server.Options{Dispatcher: b, ReadBatching: b, BatchablePause: 1, MaxFrame: MaxFrame(1 << 20)})
	served := make(chan error, 1)
	go func() {
		served <- s.ServeListener(t.Context(), l, server.ListenerOptions{Name: "SASL", LoginRequired: true})
	}()
	t.Cleanup(func() {
		for _, err := range []error{<-served, s.Shutdown(context.Background())} {
			if err != nil {
				t.Error(err)
			}
		}
	})
	return b
}

func (b *batching) connect(t *testing.T) *client {
	conn, err := net.Dial("tcp", b.address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &client{t: t, conn: conn, patience: 30 * time.Second}
}

// untilBatched repeats a step until the batch reader has dispatched its last request. A connection's
// own reader takes a request that arrives before it waits again.
func (b *batching) untilBatched(t *testing.T, step func()) {
	t.Helper()
	for range 1000 {
		if step(); b.batched.Load() {
			return
		}
	}
	t.Fatal("no request was read in a batch")
}

// member returns a logged-in connection whose requests are read in batches.
func (b *batching) member(t *testing.T) *client {
	c := b.connect(t)
	ask[*kmsg.SASLHandshakeResponse](c, 1, &kmsg.SASLHandshakeRequest{Mechanism: sasl.Plain})
	ask[*kmsg.SASLAuthenticateResponse](c, 1, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00alice\x00secret")})
	b.untilBatched(t, func() { ask[*kmsg.HeartbeatResponse](c, 0, &kmsg.HeartbeatRequest{Group: "other"}) })
	return c
}

func TestBatchedRequestsPassTheLoginGateAndTheACLs(t *testing.T) {
	for _, req := range []kmsg.Request{
		&kmsg.HeartbeatRequest{Version: 4, Group: "g"},
		&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g"},
		&kmsg.OffsetCommitRequest{Version: 8, Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}},
		}},
	} {
		t.Run(kmsg.NameForKey(req.Key()), func(t *testing.T) {
			b, version := startBatching(t), req.GetVersion()
			// expect sends req, and checks its error and whether it has reached the coordinator.
			expect := func(c *client, want int16) {
				before := len(b.groups.requests())
				code := errorCodeOf(ask[kmsg.Response](c, version, req))
				if reached := len(b.groups.requests()) > before; code != want || reached != (want == 0) {
					t.Fatalf("error code %d, want %d; reached the coordinator: %t", code, want, reached)
				}
			}
			expectClose := func(c *client) {
				before := len(b.groups.requests())
				c.send(version, req)
				if c.closed(); len(b.groups.requests()) > before {
					t.Fatal("a request without a valid login reached the coordinator")
				}
			}
			expectClose(b.connect(t))

			c := b.member(t)
			b.untilBatched(t, func() { expect(c, 0) })

			b.untilBatched(t, func() { // during a re-authentication
				c := b.member(t)
				ask[*kmsg.SASLHandshakeResponse](c, 1, &kmsg.SASLHandshakeRequest{Mechanism: sasl.Plain})
				expectClose(c)
			})
			b.untilBatched(t, func() { // after the session's end
				c := b.member(t)
				b.late.Store(int64(time.Hour))
				expectClose(c)
				b.late.Store(0)
			})

			b.authorizer.deny(protocol.OpRead, protocol.ResourceGroup, "g")
			b.untilBatched(t, func() { expect(c, kerr.GroupAuthorizationFailed.Code) })
		})
	}
}
