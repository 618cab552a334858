// Package server accepts Kafka connections, splits their bytes into requests, passes those to a Dispatcher in order, and
// sends the responses in the same order. It knows sockets, time and memory, but not what a request means.
//
// A Conn (conn.go) has three parts:
//
//   - its identity and admission: TLS, the login, and the limit that it counts against (identity.go, admission.go);
//   - the reader, which reads and dispatches requests in passes (reader.go, pass.go);
//   - the response queue, which holds each Call until its response is sent (responses.go, call.go).
//
// A connection has one goroutine, and a second one while it sends the responses of parked calls. There is none per
// request, and Shutdown waits for all of them. An idle connection holds no buffer, except that of crypto/tls, which is
// as large as two of its largest records.
package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/base/mem"
	"ottla/internal/base/usage"
	"ottla/protocol/wire"
)

// Options are a server's settings. Zero values of the limits and time-outs mean the defaults below.
type Options struct {
	Dispatcher   Dispatcher
	Flusher      Flusher      // nil: there is no group commit
	ReadBatching ReadBatching // nil: every request is read at once
	Logger       *slog.Logger
	Metrics      *Metrics     // nil counts nothing
	Usage        *usage.Table // of clients; nil counts nothing
	// MaxFrame returns the largest frame of an API key in bytes, and wire.MaxUnauthenticatedFrame for an unknown key.
	MaxFrame func(key int16) int
	// Oversized is told of a frame that exceeds its limit, before the connection is closed. start is what has arrived
	// after the frame's length, at least the key and version. It is valid only during the call. Nil: nobody is told.
	Oversized func(c *Conn, size int, start []byte, cause error)
	// MemoryBudget bounds the bytes of all request frames. Unsent responses get half as much again. See pressure.go.
	MemoryBudget                        int64
	MaxConnections, MaxConnectionsPerIP int // until SetLimits is called
	// LookupHost resolves the host names of Limits.PerHost; nil means net.DefaultResolver.
	LookupHost func(ctx context.Context, network, host string) ([]netip.Addr, error)
	// ConnectDelay returns for how long an address has exceeded its connection rate, or zero. Such a connection goes on
	// probation (see admission.go), and is closed no sooner than after that time. Nil: there is no such quota.
	ConnectDelay func(ip netip.Addr) time.Duration
	// The cluster's nodes have MaxPeers slots beyond the connection limits, and PeerMemory beside MemoryBudget (by
	// default an eighth of it). MaxPeerFrame, if set, replaces MaxFrame for them.
	MaxPeers     int
	PeerMemory   int64
	MaxPeerFrame func(key int16) int
	// PeerEnded, if set, is told when and why a node's connection has ended. It must not wait.
	PeerEnded func(c *Conn, cause error)
	// FrameTimeout is how long a frame may take, plus a second per 64 KiB. IdleTimeout (connections.max.idle.ms) closes a
	// connection without requests, also a new one. WriteTimeout closes one that reads no byte of its responses.
	FrameTimeout, IdleTimeout, WriteTimeout time.Duration
	MaxInFlight                             int // calls per connection whose replies have not left
	// BatchablePause is how long a client must pause between requests to be read late. One that sends sooner may be
	// waiting for the response.
	BatchablePause time.Duration
	// HandshakeTimeout bounds the wait for a PROXY header, and then a TLS handshake. LoginTimeout
	// bounds the time from then until the first login, on listeners that require one.
	HandshakeTimeout, LoginTimeout time.Duration
}

func (o Options) withDefaults() Options {
	setDefault(&o.MemoryBudget, 256<<20)
	setDefault(&o.PeerMemory, o.MemoryBudget/8)
	setDefault(&o.MaxConnections, 100_000)
	setDefault(&o.MaxConnectionsPerIP, o.MaxConnections)
	setDefault(&o.FrameTimeout, 10*time.Second)
	setDefault(&o.IdleTimeout, 10*time.Minute)
	setDefault(&o.WriteTimeout, 30*time.Second)
	setDefault(&o.HandshakeTimeout, 10*time.Second)
	setDefault(&o.LoginTimeout, 10*time.Second)
	setDefault(&o.MaxInFlight, 64)
	setDefault(&o.BatchablePause, 100*time.Millisecond)
	if o.MaxFrame == nil {
		o.MaxFrame = func(int16) int { return wire.MaxUnauthenticatedFrame }
	}
	if o.ReadBatching == nil {
		o.ReadBatching = noBatching{}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

func setDefault[T int | int64 | time.Duration](v *T, def T) {
	if *v <= 0 {
		*v = def
	}
}

// Server is the listeners and connections of a node.
type Server struct {
	o       Options
	log     *slog.Logger
	refused limitedLog // listeners in trouble and connections refused
	ended   limitedLog // connections that ended badly
	clients share      // the memory of clients' connections
	peers   share      // and that of other nodes
	nextID  atomic.Uint64
	writers spareWriters
	stop    chan struct{} // closed when Shutdown begins
	running sync.WaitGroup
	poller  batchPoller

	mu        sync.Mutex
	stopped   bool
	listeners map[net.Listener]struct{}
	conns     connections
	// awaitingHeader has the sockets that are no Conn yet, oldest first. See proxy.go.
	awaitingHeader []net.Conn
}

// New returns a server without listeners.
func New(o Options) *Server {
	o = o.withDefaults()
	s := &Server{
		o:         o,
		log:       o.Logger,
		stop:      make(chan struct{}),
		listeners: map[net.Listener]struct{}{},
		conns:     connections{max: o.MaxConnections, maxPerIP: o.MaxConnectionsPerIP, maxPeers: o.MaxPeers},
	}
	s.poller.batching = o.ReadBatching
	s.clients, s.peers = newShare(s, &s.clients, o.MemoryBudget), newShare(s, &s.peers, o.PeerMemory)
	s.clients.frames.Gauge, s.clients.replies.Gauge = o.Metrics.setRequestMemory, o.Metrics.setReplyMemory
	reclaim := func(need int64) { s.reclaim(&s.clients, frameHold, untrustedHold, need) }
	s.clients.untrusted = &mem.Semaphore{Max: o.MemoryBudget / 2, Fixed: true, Reclaim: reclaim}
	s.clients.smallUntrusted = &mem.Semaphore{Max: o.MemoryBudget / 2, Reclaim: reclaim}
	return s
}

// errShutdown is what Serve returns on a server that was shut down before.
var errShutdown = errors.New("server is shut down")

// ErrStarting is the cause with which a dispatcher closes a connection that has come before the
// node is ready for it. Clients retry, so the server does not log it.
var ErrStarting = errors.New("the node is still starting")

// acceptRetry is the pause after an accept that lacked descriptors or memory. A listener never closes under load.
const acceptRetry = 50 * time.Millisecond

func transient(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) && !errors.Is(err, net.ErrClosed)
}

// accept starts the connection, or closes it if there are too many. proxied is the client's address
// from a PROXY header, or nil.
func (s *Server) accept(nc net.Conn, proxied *net.TCPAddr, listener *ListenerOptions) {
	c := newConn(s, nc, listener.Name)
	if proxied != nil {
		c.proxied, c.ip = proxied, ipOf(proxied)
	}
	c.secure(listener)
	if s.o.ConnectDelay != nil {
		c.admission.delay = s.o.ConnectDelay(c.ip)
	}
	if s.admit(c) {
		go c.run(listener)
	}
}

// admit gives c a slot, after which the caller must run it, or closes it.
func (s *Server) admit(c *Conn) bool {
	s.mu.Lock()
	err := errShutdown
	var evicted *Conn
	if !s.stopped {
		evicted, err = s.conns.add(c)
	}
	if err == nil {
		s.running.Add(1)
	}
	s.mu.Unlock()
	if err != nil {
		c.meterEnd(true)
		s.reject(c.nc, c.listener, c.peerAddr(), err)
		return false
	}
	s.o.Metrics.connection(1)
	if evicted != nil {
		s.o.Metrics.refuse()
		evicted.Abort(errTooManyConnections)
	}
	return true
}

// reject closes a connection that has got no slot.
func (s *Server) reject(nc net.Conn, listener string, peer net.Addr, cause error) {
	s.o.Metrics.refuse()
	s.refused.warn(s.log, "connection rejected", "listener", listener, "peer", peer.String(), "err", cause)
	_ = nc.Close()
}

// forget is the last act of a connection.
func (s *Server) forget(c *Conn) {
	s.mu.Lock()
	s.conns.remove(c)
	s.mu.Unlock()
	s.o.Metrics.connection(-1)
	s.running.Done()
}

func (s *Server) addListener(l net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.listeners[l] = struct{}{}
	}
	return !s.stopped
}

func (s *Server) removeListener(l net.Listener) {
	s.mu.Lock()
	delete(s.listeners, l)
	s.mu.Unlock()
	_ = l.Close()
}

func (s *Server) isStopped() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopped
}
