package server

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// reader reads a connection's socket and dispatches its requests, in passes (see pass.go). It belongs to the
// connection's goroutine. The batch poller borrows it while that goroutine sleeps (see batching.go).
type reader struct {
	conn     *Conn
	in       input
	batching batchingState

	lastUsed     time.Time   // the last request, or later activity that timedOut has found
	deadline     time.Time   // as set on the socket
	idleDeadline bool        // deadline is the idle timeout's, not a frame's
	slowCommit   *time.Timer // see groupCommit; nil until first needed

	// The callback of RawConn.Read with its argument and results, stored so that a read does not allocate.
	readFn func(fd uintptr) bool
	noWait bool
	n      int
	err    error
}

// frameRate extends the frame timeout by one second for so many bytes of the frame.
const frameRate = 64 << 10

var errStopped = fmt.Errorf("stopped reading requests: %w", errShutdown)

func (r *reader) init(c *Conn) {
	r.conn, r.lastUsed, r.readFn = c, time.Now(), r.readReady
}

// run reads and dispatches until the connection ends, and returns why it did.
func (r *reader) run() error {
	for {
		if err := r.waitWhileMuted(); err != nil {
			return err
		}
		r.joinBatchPoller()
		if err := r.fill(); err != nil {
			return err
		}
		r.in.hold.onTime()
		if err := r.waitWhileMuted(); err != nil { // a response that was sent meanwhile may have throttled the client
			return err
		}
		if err := r.pass(); err != nil {
			return err
		}
	}
}

// fill waits until it has read at least one more byte.
func (r *reader) fill() error {
	for {
		if err := r.setDeadline(); err != nil {
			return err
		}
		n, err := r.read()
		if n > 0 {
			r.received(n)
			return nil
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = r.timedOut()
		}
		if err != nil {
			return err
		}
	}
}

func (r *reader) received(n int) {
	r.conn.server.o.Metrics.received(n)
	r.in.adapt(n)
}

// read reads once. It holds no buffer while it waits for the first bytes of a frame.
func (r *reader) read() (int, error) {
	c, in := r.conn, &r.in
	if c.raw != nil {
		err := r.readRaw(false)
		if err == nil {
			err = r.err
		}
		if s := r.batching.socket; s != nil {
			s.drained = err == nil && in.have < in.limit && !c.tls.failed()
		}
		return r.n, err
	}
	var stream io.Reader = c.nc
	if c.tls != nil {
		stream = c.tls.conn
	}
	if in.buf == nil && in.headSize < peekSize {
		n, err := stream.Read(in.head[in.headSize:])
		in.headSize += n
		return n, err
	}
	if in.buf == nil {
		in.take(c.share())
	}
	n, err := stream.Read(in.buf.b[in.have:in.limit])
	in.have += n
	return n, err
}

// readRaw reads a TCP socket and leaves the result in r.n and r.err. It returns an error if the socket is closed or
// its deadline has passed.
func (r *reader) readRaw(noWait bool) error {
	r.n, r.err, r.noWait = 0, nil, noWait
	return r.conn.raw.Read(r.readFn)
}

// readReady is the callback of RawConn.Read. If the socket is empty, it returns the buffer to its pool and, unless
// noWait is set, has the runtime wait.
func (r *reader) readReady(fd uintptr) bool {
	if b := &r.batching; b.leftBytes > 0 || b.leftErr != nil {
		r.n, r.err = b.leftBytes, b.leftErr
		b.leftBytes, b.leftErr = 0, nil
		return true
	}
	in := &r.in
	hadBuffer := in.buf != nil
	if !hadBuffer {
		in.take(r.conn.share())
	}
	for {
		n, err := r.readSocket(int(fd), in.buf.b[in.have:in.limit])
		switch {
		case err == unix.EINTR:
			continue
		case err == unix.EAGAIN:
			if !hadBuffer {
				in.drop()
			}
			return r.noWait
		case err != nil:
			r.err = err
		case n == 0:
			r.err = io.EOF
		default:
			r.n = n
			in.have += n
		}
		return true
	}
}

// readSocket reads without waiting, and decrypts if the connection uses TLS.
func (r *reader) readSocket(fd int, b []byte) (int, error) {
	if tls := r.conn.tls; tls != nil {
		return tls.read(fd, b)
	}
	return unix.Read(fd, b)
}

// setDeadline sets the frame timeout if a frame has begun, and otherwise the idle timeout. That one is not moved for
// each request: when it expires, timedOut checks whether the connection was really idle.
func (r *reader) setDeadline() error {
	in, o := &r.in, &r.conn.server.o
	want := r.deadline
	switch {
	case in.inFrame():
		want = in.frameStart.Add(o.FrameTimeout + time.Duration(in.frameSize/frameRate)*time.Second)
		in.pace(time.Now(), o.FrameTimeout)
	case !r.idleDeadline:
		want = r.lastUsed.Add(o.IdleTimeout)
	}
	r.idleDeadline = !in.inFrame()
	if !want.Equal(r.deadline) {
		r.deadline = want
		if err := r.conn.socket.SetReadDeadline(want); err != nil {
			return err
		}
	}
	if r.conn.reached(connStopping) { // checked last: the line above may have replaced the deadline of Conn.advance
		return r.conn.stopCause()
	}
	return nil
}

// timedOut returns why the read deadline ends the connection, or nil if the connection was in use after all.
func (r *reader) timedOut() error {
	c, now := r.conn, time.Now()
	switch {
	case c.reached(connStopping):
		return c.stopCause()
	case r.in.inFrame():
		return errFrameTimeout
	}
	used := c.responses.lastActive(now)
	if c.keptOpen(now) {
		used = now
	}
	if used.After(r.lastUsed) {
		r.lastUsed = used
	}
	r.idleDeadline = false
	if now.Sub(r.lastUsed) >= c.server.o.IdleTimeout {
		return errIdle
	}
	return nil
}

// waitWhileMuted waits out a quota's throttle time. It waits no longer than the idle timeout, because a client that
// has gone may stay unnoticed meanwhile.
func (r *reader) waitWhileMuted() error {
	c := r.conn
	if !c.muted() {
		return nil
	}
	wait := min(time.Until(*c.mutedUntil.Swap(nil)), c.server.o.IdleTimeout)
	if wait <= 0 {
		return nil
	}
	c.hangUp.start(c)
	defer c.hangUp.stop()
	r.in.hold.lateFrom(time.Now()) // others must not wait for the memory of a client that is over its quota
	defer r.in.hold.onTime()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		if r.in.inFrame() {
			r.in.frameStart = time.Now() // the pause does not count against the client
		}
		return nil
	case <-c.done:
	case <-c.server.stop:
	}
	return c.stopCause()
}

// mute keeps the connection from being read until the given time, or longer if it is muted for longer already.
func (c *Conn) mute(until time.Time) {
	for {
		old := c.mutedUntil.Load()
		if old != nil && old.After(until) || c.mutedUntil.CompareAndSwap(old, &until) {
			return
		}
	}
}

func (c *Conn) muted() bool { return c.mutedUntil.Load() != nil }
