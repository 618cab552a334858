package server

// With thousands of consumers, waking a goroutine for each heartbeat or offset commit costs several times as much as
// answering it. Connections that send nothing else therefore move to the batch poller, which reads them together, some
// milliseconds late, and dispatches their requests on its own goroutine.

import "time"

// ReadBatching says which requests may be read late.
type ReadBatching interface {
	// Batchable reports whether requests with this key may be read late at the moment. Their Dispatch must not wait or
	// need a group commit, and their responses must be small.
	Batchable(key int16) bool
	// BatchingActive reports whether reading late pays off at the moment. It is cheap.
	BatchingActive() bool
	// BatchDispatched says that a batch was dispatched, and that no more comes for a while. It does not wait.
	BatchDispatched()
}

type noBatching struct{}

func (noBatching) Batchable(int16) bool { return false }
func (noBatching) BatchingActive() bool { return false }
func (noBatching) BatchDispatched()     {}

// batchableRun is how many batchable requests in a row, each after a pause, move a connection to the poller.
const batchableRun = 2

// batchingState is what a reader keeps for the batch poller.
type batchingState struct {
	run      int           // see batchableRun
	socket   *polledSocket // nil until the connection moves to the poller, where it stays
	inPoller bool          // Dispatch is running on the poller's goroutine

	// What the poller has read and left to the connection's own goroutine.
	leftBytes int
	leftErr   error
}

func (r *reader) countBatchable(call *Call) {
	o := &r.conn.server.o
	if !o.ReadBatching.Batchable(call.Key) {
		r.batching.run = 0
	} else if call.Received.Sub(r.lastUsed) >= o.BatchablePause {
		r.batching.run++
	}
}

// joinBatchPoller moves a connection that qualifies to the poller. It runs between passes.
func (r *reader) joinBatchPoller() {
	c, b := r.conn, &r.batching
	if b.run < batchableRun || b.socket != nil || c.raw == nil || c.login.pending.Load() ||
		!c.server.poller.batching.BatchingActive() {
		return
	}
	s, err := c.server.poller.adopt(c.raw)
	if err != nil {
		b.run = 0 // the connection works as well in Go's poller
		return
	}
	s.dispatch = r.dispatchInPoller
	if !c.replaceSocket(s) {
		_ = s.Close()
		return
	}
	b.socket, r.deadline, r.idleDeadline = s, time.Time{}, false
	_ = c.nc.Close()
}

// replaceSocket fails if the connection is closed, or a writer is using the old socket.
func (c *Conn) replaceSocket(s *polledSocket) bool {
	q := &c.responses
	c.mu.Lock()
	defer c.mu.Unlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.hasWriter || c.reached(connClosed) {
		return false
	}
	c.socket, c.raw = s, s
	q.out.socket, q.out.raw, q.out.deadline = s, s, time.Time{}
	return true
}

// dispatchInPoller reads and dispatches one batchable request on the poller's goroutine, and never waits. For anything
// else it returns false. The poller then wakes the connection's goroutine, which finds what was read.
func (r *reader) dispatchInPoller() bool {
	c, in, b := r.conn, &r.in, &r.batching
	if in.buf != nil || in.headSize > 0 || b.leftErr != nil {
		return false // a frame is incomplete, or the reader has yet to see what was left to it
	}
	switch err := r.readRaw(true); {
	case err != nil:
		return false // the reader gets it again
	case r.err != nil:
		b.leftErr = r.err
		return false
	case r.n == 0:
		return true
	case !r.hasOneBatchableFrame() || c.muted() || c.reached(connStopping) || !c.responses.hasRoom():
		b.leftBytes = r.n
		return false
	}
	r.received(r.n)
	now := time.Now()
	c.responses.holdBack()
	b.inPoller = true
	b.leftErr = r.dispatch(in.buf.b[lengthSize:in.have], now)
	b.inPoller = false
	r.lastUsed = now
	in.largest = max(in.largest, in.have)
	in.drop()
	if c.responses.release() {
		c.responses.startWriter()
	}
	return b.leftErr == nil && !c.tls.failed()
}

// hasOneBatchableFrame reports whether the read has emptied the socket, and has brought exactly one batchable request.
func (r *reader) hasOneBatchableFrame() bool {
	if r.conn.login.rawFrames {
		return false
	}
	b := r.in.pending()
	size, err := r.frameSize(b)
	return err == nil && size == len(b) && size < r.in.limit && r.conn.server.o.ReadBatching.Batchable(frameKey(b))
}
