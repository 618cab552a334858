package main

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"
)

// A node's relay listens on the node's port of another loopback address.
const nodeHost, relayHost = "127.0.0.1:", "127.0.0.2:"

func bypassRelay(address string) string { return strings.Replace(address, relayHost, nodeHost, 1) }

func dialDirectly(ctx context.Context, _, address string) (net.Conn, error) {
	return dial(ctx, bypassRelay(address))
}

// relays add -round-trip to the connections between nodes.
type relays struct {
	mu        sync.Mutex
	listeners []net.Listener
	err       error // of open, for close to report
}

// open starts a relay to a node, and returns the address that the node must advertise.
func (r *relays) open(address string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	advertised := strings.Replace(address, nodeHost, relayHost, 1)
	l, err := net.Listen("tcp", advertised)
	if err != nil {
		r.err = err
		return advertised
	}
	r.listeners = append(r.listeners, l)
	go func() {
		for {
			peer, err := l.Accept()
			if err != nil {
				return
			}
			node, err := net.Dial("tcp", address)
			if err != nil {
				peer.Close()
				continue
			}
			go copyDelayed(node, peer)
			go copyDelayed(peer, node)
		}
	}()
	return advertised
}

func (r *relays) close() error {
	for _, l := range r.listeners {
		r.err = errors.Join(r.err, l.Close())
	}
	return r.err
}

type delayedChunk struct {
	buf   [256 << 10]byte
	bytes int
	due   time.Time
}

var delayedChunks = sync.Pool{New: func() any { return new(delayedChunk) }}

// copyDelayed goes on reading while earlier bytes wait, so that the delay does not limit the bandwidth.
func copyDelayed(to, from net.Conn) {
	defer to.Close()
	waiting := make(chan *delayedChunk, 64)
	go func() {
		defer close(waiting)
		for {
			c := delayedChunks.Get().(*delayedChunk)
			n, err := from.Read(c.buf[:])
			if err != nil {
				return
			}
			c.bytes, c.due = n, time.Now().Add(*roundTrip/2)
			waiting <- c
		}
	}()
	for c := range waiting {
		sleepUntil(c.due)
		_, _ = to.Write(c.buf[:c.bytes]) // after a failure, the other direction closes from
		delayedChunks.Put(c)
	}
}
