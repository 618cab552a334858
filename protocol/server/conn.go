package server

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ottla/internal/base/retry"
)

// Conn is one connection of a client or of another node. Its exported methods may be called from any goroutine,
// except those marked "Dispatch only".
type Conn struct {
	server   *Server
	nc       net.Conn     // as accepted; carries the bytes only if raw is nil
	tls      *tlsStream   // nil on a plaintext listener
	proxied  *net.TCPAddr // the client's address from a PROXY header, or nil
	ip       netip.Addr
	listener string
	id       uint64

	identity                // who is at the other end
	admission admission     // which connection limit it counts against
	reader    reader        // reads requests and dispatches them
	responses responseQueue // sends the responses in request order

	traffic    traffic
	overtaking Overtaking
	hangUp     hangUpWatch
	mutedUntil atomic.Pointer[time.Time] // nil unless a quota has paused reading

	state atomic.Uint32 // a connState; written under mu
	done  chan struct{} // closed when the state becomes connClosed

	// mu guards the rest, and comes before responses.mu. Only the reader writes socket, raw and clientID, so it reads
	// them without the lock.
	mu            sync.Mutex
	socket        socket          // nc, or its duplicate in the batch poller
	raw           syscall.RawConn // of socket; nil unless it is TCP
	clientID      string          // of the last request
	keepOpenUntil time.Time
	cause         error // why it was closed
}

// connState is a stage in the life of a connection. It only moves forward, and may skip stages.
type connState uint32

const (
	connOpen     connState = iota
	connStopping           // the server shuts down: no more requests are read
	connDraining           // and parked calls are no longer waited for; finished responses are still sent
	connClosed             // reads and writes fail
)

var (
	errDrainTimeout = errors.New("timed out sending the remaining responses")
	errFrameTimeout = errors.New("timed out waiting for the rest of a request")
	errWriteTimeout = errors.New("timed out sending a response: the client is not reading")
	errIdle         = errors.New("idle for too long")
)

// closeError ends a connection that a handler has closed.
type closeError struct{ err error }

func (e *closeError) Error() string { return e.err.Error() }
func (e *closeError) Unwrap() error { return e.err }

func newConn(s *Server, nc net.Conn, listener string) *Conn {
	c := &Conn{
		server: s, nc: nc, socket: nc, listener: listener,
		ip:   ipOf(nc.RemoteAddr()),
		id:   s.nextID.Add(1),
		done: make(chan struct{}),
	}
	resetOnClose(nc, true)
	if tcp, ok := nc.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			c.raw = raw
		}
	}
	c.reader.init(c)
	c.responses.init(c)
	return c
}

// secure applies the listener's options to a new connection.
func (c *Conn) secure(o *ListenerOptions) {
	c.login.required = o.LoginRequired
	c.login.pending.Store(o.LoginRequired)
	if o.TLS != nil {
		c.tls = newTLSStream(c.nc, o.TLS)
		c.responses.out.tls = c.tls
	}
}

// run is the connection's goroutine, from the TLS handshake to the end.
func (c *Conn) run(listener *ListenerOptions) {
	accepted := time.Now()
	err := c.handshake(listener)
	if err == nil {
		c.login.startDeadline(c)
		err = c.reader.run()
		c.login.stopDeadline()
	}
	c.reader.in.drop()
	if c.OnProbation() { // a client over its connection rate would otherwise reconnect at once
		retry.SleepOrWake(context.Background(), c.admission.delay-time.Since(accepted), c.server.stop)
	}
	closedByHandler := errors.As(err, new(*closeError))
	if closedByHandler || errors.Is(err, errShutdown) {
		c.drain()
	}
	c.sendCloseNotify()
	c.Abort(err)
	if ended := c.server.o.PeerEnded; ended != nil && c.isNode() {
		ended(c, c.closeCause())
	}
	c.responses.discard()
	c.meterEnd(closedByHandler || c.OnProbation())
	c.logEnd()
	c.server.forget(c)
}

// drain waits until the remaining responses are sent, for at most the write timeout.
func (c *Conn) drain() {
	limit := time.AfterFunc(c.server.o.WriteTimeout, func() { c.Abort(errDrainTimeout) })
	defer limit.Stop()
	c.hangUp.start(c)
	defer c.hangUp.stop()
	c.responses.awaitEmpty()
}

// reached reports whether the connection is in the given state or a later one.
func (c *Conn) reached(state connState) bool { return connState(c.state.Load()) >= state }

// advance moves the connection to a later state and interrupts whatever waits in the earlier one. It must not run
// inside a callback of raw, because closing the socket waits for those.
func (c *Conn) advance(state connState, cause error) {
	c.mu.Lock()
	if c.reached(state) {
		c.mu.Unlock()
		return
	}
	c.cause = cause
	c.state.Store(uint32(state))
	socket := c.socket
	c.mu.Unlock()
	switch state {
	case connStopping:
		// The reader sets its own deadline first and checks the state second, so it cannot miss both.
		_ = socket.SetReadDeadline(time.Unix(1, 0))
	case connClosed:
		close(c.done)
		_ = socket.Close()
	}
	c.responses.interrupt()
}

// Abort closes the connection at once and logs the cause. Only the first cause counts. Handlers use it for a call
// without a response that fails after its Dispatch.
func (c *Conn) Abort(cause error) { c.advance(connClosed, cmp.Or(cause, net.ErrClosed)) }

func (c *Conn) closeCause() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cause
}

// stopCause returns why a wait was cut short: the connection was closed, or else the server is shutting down.
func (c *Conn) stopCause() error {
	if c.reached(connClosed) {
		return c.closeCause()
	}
	return errStopped
}

// logEnd logs a connection that ended badly. Clients that hang up or stay idle are normal.
func (c *Conn) logEnd() {
	cause := c.closeCause()
	for _, normal := range []error{
		io.EOF, io.ErrClosedPipe, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE,
		errIdle, errHandshake, errShutdown, ErrStarting,
	} {
		if cause == nil || errors.Is(cause, normal) {
			return
		}
	}
	name, version := c.Software()
	c.server.ended.warn(c.server.log, "connection closed", "listener", c.listener, "peer", c.peerAddr().String(),
		"client_id", escaped(c.clientID), "software", escaped(name), "software_version", escaped(version), "err", cause)
}

// resetOnClose chooses whether closing the socket sends a TCP reset, also if the process is killed. A connection
// ends with a reset until its first response. franz-go takes an orderly close at that point for a TLS listener and
// fails its buffered records, but it retries after a reset.
func resetOnClose(nc net.Conn, reset bool) {
	linger := -1
	if reset {
		linger = 0
	}
	if tcp, ok := nc.(*net.TCPConn); ok {
		_ = tcp.SetLinger(linger) // it may be closed
	}
}

// ID tells the connections of one server apart.
func (c *Conn) ID() uint64 { return c.id }

// Listener is the name of the listener that accepted the connection.
func (c *Conn) Listener() string { return c.listener }

// LocalAddr is the address that the client reached, or nil for the zero Conn.
func (c *Conn) LocalAddr() net.Addr {
	if c.nc == nil {
		return nil
	}
	return c.nc.LocalAddr()
}

// Disconnected returns a channel that is closed when the connection has ended. It is for state that must not outlive
// the connection, such as a share session.
func (c *Conn) Disconnected() <-chan struct{} { return c.done }

// KeepOpenUntil exempts the connection from the idle timeout until the given time. It is for a client that would lose
// something with its connection, such as the locks of records that it works on.
func (c *Conn) KeepOpenUntil(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.After(c.keepOpenUntil) {
		c.keepOpenUntil = t
	}
}

func (c *Conn) keptOpen(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return now.Before(c.keepOpenUntil)
}
