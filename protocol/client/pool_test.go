package client_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/handlers"
	"ottla/protocol/memnet"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

const poolTimeout = 15 * time.Second

// stuckBroker answers Hello and AddPartitionsToTxn, and never WriteTxnMarkers.
type stuckBroker struct{ *handlers.Handlers }

func (b *stuckBroker) Dispatch(c *server.Call) {
	switch c.Key {
	case peer.KeyHello:
		b.Handlers.Dispatch(c)
	case kmsg.WriteTxnMarkers.Int16():
		c.Park(b)
	default:
		resp := kmsg.NewPtrAddPartitionsToTxnResponse()
		resp.Version = c.Version
		c.Reply.SetFlexible(true)
		c.Reply.SetBuf(resp.AppendTo(c.Reply.Buf()))
		c.Done()
	}
}

func (b *stuckBroker) Finish(*server.Call) {}

// newCountingPool returns a pool that finds every broker at 10.0.0.1:9092 and counts its dials.
func newCountingPool(connection client.Options, dials *atomic.Int32) *client.Pool {
	return client.NewPool(client.PoolOptions{
		Connection: connection, Purpose: "test", Logger: slog.New(slog.DiscardHandler),
		Locate: func(id protocol.BrokerID) (client.Target, bool) {
			dials.Add(1)
			return client.Target{Node: id, Address: "10.0.0.1:9092"}, true
		},
	})
}

// A slow marker does not delay other requests, and its silent connection is replaced at the timeout.
func TestSlowMarkersDoNotDelayOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secret, err := peer.ParseSecret("correct horse battery")
		if err != nil {
			t.Fatal(err)
		}
		identity := func(id protocol.BrokerID) func() peer.Identity {
			return func() peer.Identity { return peer.Identity{ClusterID: "c", Node: protocol.Node{ID: id}} }
		}
		quiet := slog.New(slog.DiscardHandler)
		network := memnet.New()
		l, err := network.Listen("10.0.0.1:9092")
		if err != nil {
			t.Fatal(err)
		}
		nodes := &handlers.Nodes{Secret: secret, Identity: identity(1)}
		stuck := &stuckBroker{Handlers: handlers.New(handlers.Options{Nodes: nodes, Logger: quiet})}
		s := server.New(server.Options{Dispatcher: stuck, MaxFrame: func(int16) int { return 1 << 20 }, Logger: quiet})
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- s.Serve(ctx, l, "NODES") }()
		var dials, answers atomic.Int32
		pool := newCountingPool(client.Options{Dial: network.Host("10.0.0.2"), Secret: secret, Self: identity(2)},
			&dials)
		var marked, added error
		pool.Send(1, kmsg.NewPtrWriteTxnMarkersRequest(), poolTimeout, func(_ kmsg.Response, err error) {
			marked = err
			answers.Add(1)
		})
		time.Sleep(time.Second)
		req := kmsg.NewPtrAddPartitionsToTxnRequest()
		req.Version = req.MaxVersion()
		pool.Send(1, req, poolTimeout, func(_ kmsg.Response, err error) { added = err; answers.Add(1) })
		time.Sleep(time.Second)
		synctest.Wait()
		if answers.Load() != 1 || added != nil || dials.Load() != 2 {
			t.Errorf("%d answers, error %v, %d connections", answers.Load(), added, dials.Load())
		}
		time.Sleep(poolTimeout)
		synctest.Wait()
		if answers.Load() != 2 || marked == nil || dials.Load() != 3 {
			t.Errorf("%d answers, error %v, %d connections", answers.Load(), marked, dials.Load())
		}
		pool.Close()
		stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestARequestToABrokerThatIsDownFailsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := newCountingPool(client.Options{Dial: memnet.New().Host("10.0.0.2")}, new(atomic.Int32))
		defer pool.Close()
		for range 2 {
			began := time.Now()
			answered := make(chan error)
			pool.Send(1, kmsg.NewPtrWriteTxnMarkersRequest(), poolTimeout, func(_ kmsg.Response, err error) {
				answered <- err
			})
			if err := <-answered; err == nil || time.Since(began) > 0 {
				t.Errorf("%v after %v", err, time.Since(began))
			}
		}
	})
}
