// Package server takes Kafka connections: it frames requests, hands them to a Dispatcher in order, and sends the replies in the same order however late some of
// them are ready. It knows sockets, time and memory, and nothing of what a request means.
//
// It sits between package wire (headers) and package handlers (the Dispatcher); nothing here is durable.
//
// Goroutines: the lobby (lobby.go) has one, and couriers (post.go) while it has replies; a connection has one that reads, dispatches and, at the end of each pass, writes; and for as
// long as parked replies leave, a second one that writes. None per request. All belong to the Server: Shutdown waits for them. An idle connection holds no buffer.
//
// A pass: read into a pooled buffer and dispatch every complete frame in it, as long as the socket has more, up to a bound; settle what the calls have left to be done
// for all of them; send the finished replies with one call. Start reading at reader.go, then pass.go, ring.go and writer.go.
//
// A listener can require TLS (handshake.go, tlsstream.go) and a login (login.go). An idle TLS
// connection keeps the record buffer of crypto/tls, which is as large as two of its largest records.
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
	Dispatcher Dispatcher
	Settler    Settler  // nil: there is nothing to settle
	Patience   Patience // nil: nobody is patient
	Logger     *slog.Logger
	Metrics    *Metrics     // nil counts nothing
	Usage      *usage.Table // of clients; nil counts nothing
	// MaxFrame is the largest frame per API key in bytes, from the API table; for a key that it does not know it gives wire.MaxUnauthenticatedFrame.
	MaxFrame func(key int16) int
	// Oversized is told of a frame that exceeds its limit, before the connection is closed. start is what has arrived
	// after the frame's length, at least the key and version. It is valid only during the call. Nil: nobody is told.
	Oversized func(c *Conn, size int, start []byte, cause error)
	// MemoryBudget bounds the bytes of frames held by the whole node; half as much again is for replies that have not left. Who waits for either, see pressure.go.
	MemoryBudget                        int64
	MaxConnections, MaxConnectionsPerIP int // until SetLimits is called
	// LookupHost resolves the host names of Limits.PerHost; nil means net.DefaultResolver.
	LookupHost func(ctx context.Context, network, host string) ([]netip.Addr, error)
	// Early is how much too early a connection from an address comes; zero: it may stay. One that comes early may do nothing but prove that it is a node's, as if there were too many (see MaxPeers), and is closed no sooner
	// than that: else its client would come again at once. Nil: none is early.
	Early func(ip netip.Addr) time.Duration
	// MaxPeers is how many connections of the cluster's nodes have slots of their own, beyond both limits; zero: none. PeerMemory bounds what such connections hold, besides MemoryBudget;
	// zero: an eighth of that. MaxPeerFrame is MaxFrame for them; nil: the same. See peers.go.
	MaxPeers     int
	PeerMemory   int64
	MaxPeerFrame func(key int16) int
	// PeerEnded is told when a node's connection has ended, and why; on its reader's goroutine, which must not wait. Nil: nobody is.
	PeerEnded func(c *Conn, cause error)
	// FrameTimeout is how long a frame may take (plus a second per 64 KiB of it). IdleTimeout closes a connection without requests, read or parked (connections.max.idle.ms), a new one as
	// well: clients connect ahead of their first request. WriteTimeout one that takes no byte of its replies.
	FrameTimeout, IdleTimeout, WriteTimeout time.Duration
	MaxInFlight                             int // calls per connection whose replies have not left
	// PatientPause is how long a client rests between two requests if it can be patient: who sends the next one sooner may wait for us.
	PatientPause time.Duration
	// HandshakeTimeout bounds a TLS handshake. LoginTimeout bounds the time from then until the first
	// login, on listeners that require one.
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
	setDefault(&o.PatientPause, 100*time.Millisecond)
	if o.MaxFrame == nil {
		o.MaxFrame = func(int16) int { return wire.MaxUnauthenticatedFrame }
	}
	if o.Patience == nil {
		o.Patience = impatient{}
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
	lobby   lobby

	mu        sync.Mutex
	stopped   bool
	listeners map[net.Listener]struct{}
	conns     connections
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
	s.lobby.patience = o.Patience
	s.clients, s.peers = newShare(s, &s.clients, o.MemoryBudget), newShare(s, &s.peers, o.PeerMemory)
	s.clients.frames.Gauge, s.clients.replies.Gauge = o.Metrics.setRequestMemory, o.Metrics.setReplyMemory
	reclaim := func(need int64) { s.reclaim(&s.clients, frameHold, strangersHold, need) }
	s.clients.strangers = &mem.Semaphore{Max: o.MemoryBudget / 2, Fixed: true, Reclaim: reclaim}
	s.clients.smallStrangers = &mem.Semaphore{Max: o.MemoryBudget / 2, Reclaim: reclaim}
	return s
}

// ErrShutdown is what Serve returns on a server that was shut down before.
var ErrShutdown = errors.New("server is shut down")

// ErrStarting is the cause with which a dispatcher closes a connection that has come before the
// node is ready for it. Clients retry, so the server does not log it.
var ErrStarting = errors.New("the node is still starting")

// acceptRetry is the pause after an accept that failed for want of descriptors or memory: the listener never closes under load.
const acceptRetry = 50 * time.Millisecond

func transient(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) && !errors.Is(err, net.ErrClosed)
}

// accept starts the connection, or closes it if there are too many.
func (s *Server) accept(nc net.Conn, listener *ListenerOptions) {
	c := newConn(s, nc, listener.Name)
	c.secure(listener)
	if s.o.Early != nil {
		c.early = s.o.Early(c.ip)
	}
	if s.admit(c) {
		go c.run(listener)
	}
}

// admit gives c a slot, after which the caller must run it, or closes it.
func (s *Server) admit(c *Conn) bool {
	s.mu.Lock()
	err := ErrShutdown
	var evicted *Conn
	if !s.stopped {
		evicted, err = s.conns.add(c)
	}
	if err == nil {
		s.running.Add(1)
	}
	s.mu.Unlock()
	if err != nil {
		s.o.Metrics.refuse()
		s.refused.warn(s.log, "connection rejected", "listener", c.listener, "peer", c.nc.RemoteAddr().String(), "err", err)
		c.meterEnd(true)
		_ = c.nc.Close()
		return false
	}
	s.o.Metrics.connection(1)
	if evicted != nil {
		s.o.Metrics.refuse()
		evicted.kill(errTooManyConnections)
	}
	return true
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
