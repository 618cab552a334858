package server

import (
	"encoding/binary"
	"time"
)

// visit reads and dispatches a small request of a patient kind for the reader, which waits for it: on the lobby's goroutine, one connection after the other, as waking each reader costs more than
// the work. It never waits. False: the reader is to be woken, and finds what was read.
func (c *Conn) visit() (done bool) {
	in := &c.in
	if in.buf != nil || in.headSize > 0 || in.failed != nil {
		return false // it waits for the rest of a frame, or has not seen yet what was left to it
	}
	in.n, in.err, in.atOnce = 0, nil, true
	err := c.raw.Read(in.readFn)
	in.atOnce = false
	switch {
	case err != nil:
		return false // the reader meets it again
	case in.err != nil:
		in.failed = in.err
		return false
	case in.n == 0:
		return true
	case !c.patientFrame() || !c.beginVisit():
		in.left = in.n
		return false
	}
	c.server.o.Metrics.received(in.n)
	in.adapt(in.n)
	now := time.Now()
	in.visited = true
	in.failed = c.dispatch(in.buf.b[lengthSize:in.have], now)
	in.visited = false
	in.lastUsed = now
	in.largest = max(in.largest, in.have)
	in.drop(c)
	c.endVisit()
	return in.failed == nil && !c.tls.failed()
}

// patientFrame tells whether what was read is one frame, of a patient kind, and there is no more.
func (c *Conn) patientFrame() bool {
	if c.login.rawFrames {
		return false
	}
	b := c.in.pending()
	size, err := c.frameSize(b)
	return err == nil && size == len(b) && size < c.in.limit && c.server.o.Patience.Patient(int16(binary.BigEndian.Uint16(b[lengthSize:])))
}

// beginVisit is beginPass, unless the call would have to wait.
func (c *Conn) beginVisit() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dead || c.stopping.Load() || c.ring.full() || c.unsent >= maxUnsent || c.paused.Load() {
		return false
	}
	c.inPass = true
	return true
}

// endVisit is endPass, but that others settle and write.
func (c *Conn) endVisit() {
	c.mu.Lock()
	c.inPass = false
	write := c.takeRole()
	c.mu.Unlock()
	if write {
		c.startWriter()
	}
}
