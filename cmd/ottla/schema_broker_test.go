package main

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/client"
)

func TestRegistryRequestsDoNotReturnToADeadSeed(t *testing.T) {
	live := startBroker(t).address
	var refused atomic.Int32
	cl, err := kgo.NewClient(kgo.SeedBrokers("dead.invalid", live),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == "dead.invalid:9092" {
				refused.Add(1)
				return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
			}
			return new(net.Dialer).DialContext(ctx, network, live)
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	registry := client.OverKafka(&stickyBroker{client: cl})
	for range 40 {
		if _, err := registry.Contexts(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if n := refused.Load(); n > 3 {
		t.Errorf("the dead seed was tried %d times", n)
	}
}
