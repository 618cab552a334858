package client_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/handlers"
	"ottla/protocol/memnet"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// echo answers every call but an empty one.
type echo struct{}

func (echo) Serve(body []byte, done func([]byte)) error {
	if len(body) > 0 {
		done([]byte(string(body)))
	}
	return nil
}

func TestCallOwnReplacesASilentConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secret, err := peer.ParseSecret("correct horse battery")
		network := memnet.New()
		l, listenErr := network.Listen("10.0.0.1:9092")
		if err := errors.Join(err, listenErr); err != nil {
			t.Fatal(err)
		}
		identity := func(id protocol.BrokerID) func() peer.Identity {
			return func() peer.Identity { return peer.Identity{ClusterID: "c", Node: protocol.Node{ID: id}} }
		}
		quiet := slog.New(slog.DiscardHandler)
		s := server.New(server.Options{
			MaxFrame: func(int16) int { return 1 << 20 }, Logger: quiet,
			Dispatcher: handlers.New(handlers.Options{
				Nodes:     &handlers.Nodes{Secret: secret, Identity: identity(1), Catalog: echo{}},
				Purgatory: purgatory.New(), Logger: quiet,
			}),
		})
		serving, stop := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- s.Serve(serving, l, "NODES") }()
		var dials atomic.Int32
		pool := newCountingPool(client.Options{Dial: network.Host("10.0.0.2"), Secret: secret, Self: identity(2)},
			&dials)
		call := func(version int16, body string) (string, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			reply, err := pool.CallOwn(ctx, 1, peer.KeyCatalog, version, []byte(body))
			return string(reply), err
		}
		if reply, err := call(0, "hello"); reply != "hello" || err != nil {
			t.Errorf("%q, %v", reply, err)
		}
		if _, err := call(1, "hello"); err == nil {
			t.Error("a version that the broker lacks was sent")
		}
		if _, err := call(0, ""); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		time.Sleep(10 * time.Second)
		if reply, err := call(0, "again"); reply != "again" || err != nil || dials.Load() != 2 {
			t.Errorf("%q, %v, after %d connections", reply, err, dials.Load())
		}
		pool.Close()
		stop()
		if err := errors.Join(<-served, s.Shutdown(t.Context())); err != nil {
			t.Error(err)
		}
	})
}
