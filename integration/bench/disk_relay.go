package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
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
	fault     atomic.Pointer[linkFault]
}

// linkFault delays the bytes of some connections in each direction. Without a delay it holds them until it ends.
type linkFault struct {
	affects func(relayed) bool
	delay   time.Duration
}

// relayed is a connection to the node at an address.
type relayed struct {
	to       string
	fromPort int
}

// isFrom reports whether the process has made the connection. It needs Linux.
func (l relayed) isFrom(pid int) bool {
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	var sockets []string
	for _, name := range descriptors {
		if target, err := os.Readlink(name); err == nil {
			sockets = append(sockets, target)
		}
	}
	for _, name := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, _ := os.ReadFile(name) // a machine may lack IPv6
		for line := range strings.Lines(string(table)) {
			const localAddress, inode = 1, 9
			fields := strings.Fields(line)
			hasPort := strings.HasSuffix(fields[localAddress], fmt.Sprintf(":%04X", l.fromPort))
			if hasPort && slices.Contains(sockets, "socket:["+fields[inode]+"]") {
				return true
			}
		}
	}
	return false
}

// delayOf returns a function that waits while the connection is cut, and then returns its delay in one direction.
func (r *relays) delayOf(l relayed) func() time.Duration {
	var fault *linkFault
	var affected bool
	return func() time.Duration {
		for ; ; time.Sleep(pollInterval) {
			if now := r.fault.Load(); now != fault {
				fault, affected = now, now != nil && now.affects(l)
			}
			if !affected {
				return *roundTrip / 2
			}
			if fault.delay > 0 {
				return fault.delay
			}
		}
	}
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
			link := relayed{to: address, fromPort: peer.RemoteAddr().(*net.TCPAddr).Port}
			go copyDelayed(node, peer, r.delayOf(link))
			go copyDelayed(peer, node, r.delayOf(link))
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
func copyDelayed(to, from net.Conn, delay func() time.Duration) {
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
			wait := delay()
			c.bytes, c.due = n, time.Now().Add(wait)
			waiting <- c
		}
	}()
	for c := range waiting {
		sleepUntil(c.due)
		_, _ = to.Write(c.buf[:c.bytes]) // after a failure, the other direction closes from
		delayedChunks.Put(c)
	}
}
