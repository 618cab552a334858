package server

import (
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ottla/internal/base/async"
)

// socket is what a connection needs of its socket besides reading and writing.
type socket interface {
	Close() error
	SetReadDeadline(t time.Time) error
	SetWriteDeadline(t time.Time) error
}

// polledSocket is a TCP socket that waits in the batch poller instead of Go's. It stands in for a net.TCPConn and its
// RawConn.
type polledSocket struct {
	poller      *batchPoller
	fd          int
	read, write direction

	// The connection's goroutine holds reader except while it waits for bytes. The lock guards the connection's reader
	// and the two fields below.
	reader   sync.Mutex
	drained  bool        // the last read emptied the socket, so the next bytes come with an event
	dispatch func() bool // reader.dispatchInPoller; may be nil

	mu     sync.Mutex
	users  int // callbacks that have fd
	closed bool
}

var (
	_ socket          = (*polledSocket)(nil)
	_ syscall.RawConn = (*polledSocket)(nil)
)

// direction is reading or writing, as something to wait for.
type direction struct {
	ready    chan struct{} // one token: look again
	deadline time.Time     // guarded by the socket's mu
	alarm    *time.Timer   // wakes at the deadline; guarded likewise
}

// newPolledSocket returns a socket whose reader lock is held for the caller.
func newPolledSocket(l *batchPoller, fd int) *polledSocket {
	s := &polledSocket{poller: l, fd: fd}
	s.read.ready, s.write.ready = make(chan struct{}, 1), make(chan struct{}, 1)
	s.reader.Lock()
	return s
}

func (d *direction) wake() { async.Signal(d.ready) }

// until sets the deadline; the zero time is none. The caller holds the socket's mu.
func (d *direction) until(t time.Time) {
	d.deadline = t
	switch {
	case t.IsZero():
		if d.alarm != nil {
			d.alarm.Stop()
		}
	case d.alarm == nil:
		d.alarm = time.AfterFunc(time.Until(t), d.wake)
	default:
		d.alarm.Reset(time.Until(t))
	}
}

// Read calls f whenever there may be something to read, until it returns true. It fails with net.ErrClosed or
// os.ErrDeadlineExceeded.
func (s *polledSocket) Read(f func(fd uintptr) bool) error {
	if s.drained {
		s.drained = false
		s.wait(&s.read)
	}
	return s.attempt(&s.read, f)
}

// wait waits for a token.
func (s *polledSocket) wait(d *direction) {
	if d == &s.read {
		s.reader.Unlock()
		defer s.reader.Lock()
	}
	<-d.ready
}

// tryDispatch does the reader's work if its goroutine is waiting. If it returns false, that goroutine must be woken.
func (s *polledSocket) tryDispatch() bool {
	if !s.reader.TryLock() {
		return false
	}
	defer s.reader.Unlock()
	return s.dispatch != nil && s.dispatch()
}

// Write is Read for when there may be room to write.
func (s *polledSocket) Write(f func(fd uintptr) bool) error { return s.attempt(&s.write, f) }

func (s *polledSocket) attempt(d *direction, f func(fd uintptr) bool) error {
	for {
		if err := s.enter(d); err != nil {
			return err
		}
		done := f(uintptr(s.fd))
		s.leave()
		if done {
			return nil
		}
		s.wait(d)
	}
}

// Control calls f with the descriptor.
func (s *polledSocket) Control(f func(fd uintptr)) error {
	if err := s.enter(nil); err != nil {
		return err
	}
	f(uintptr(s.fd))
	s.leave()
	return nil
}

// enter keeps the descriptor from being closed until leave.
func (s *polledSocket) enter(d *direction) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	if d != nil && !d.deadline.IsZero() && !time.Now().Before(d.deadline) {
		return os.ErrDeadlineExceeded
	}
	s.users++
	return nil
}

func (s *polledSocket) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users--; s.closed && s.users == 0 {
		_ = unix.Close(s.fd)
	}
}

// Close ends all waits. The descriptor is closed when nobody has it any more.
func (s *polledSocket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	s.closed = true
	s.poller.leave(s)
	for _, d := range []*direction{&s.read, &s.write} {
		d.until(time.Time{})
		d.wake()
	}
	if s.users == 0 {
		return unix.Close(s.fd)
	}
	return nil
}

// SetReadDeadline sets when Read gives up; the zero time is never.
func (s *polledSocket) SetReadDeadline(t time.Time) error { return s.setDeadline(&s.read, t) }

// SetWriteDeadline is SetReadDeadline for Write.
func (s *polledSocket) SetWriteDeadline(t time.Time) error { return s.setDeadline(&s.write, t) }

func (s *polledSocket) setDeadline(d *direction, t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	d.until(t)
	return nil
}
