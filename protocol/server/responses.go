package server

import (
	"net"
	"sync"
	"time"
)

// maxUnsent is how many bytes of finished responses may wait to be sent before the connection is read no further.
const maxUnsent = 1 << 20

// responseQueue holds a connection's calls from dispatch until their responses are sent, which is in request order.
//
// At most one goroutine at a time is the writer: the reader at the end of a pass, or one that Wake starts. The writer
// looks for finished calls and steps down under one hold of mu, so no Wake is lost.
type responseQueue struct {
	conn     *Conn
	out      output  // belongs to the writer
	claimed  []*Call // the calls that the writer is sending
	writerFn func()  // runWriter, stored so that starting its goroutine does not allocate

	nextInBurst *responseQueue // guarded by burstWriters.mu

	// mu guards the rest, and the marked fields of each Call. It is never held across I/O.
	mu        sync.Mutex
	changed   sync.Cond // a call has left the queue, the writer has stepped down, or the connection's state has changed
	calls     ring
	hasWriter bool
	heldBack  bool      // the reader is in a pass and will send at its end, so Wake starts no writer
	unsent    int       // bytes of the responses that were finished in Dispatch
	lastSent  time.Time // zero until the first response is sent
}

func (q *responseQueue) init(c *Conn) {
	q.conn, q.changed.L, q.calls.limit, q.writerFn = c, &q.mu, c.server.o.MaxInFlight, q.runWriter
	q.out.init(c)
}

// tryAdd appends an empty call. It returns nil if the queue has no room, or the connection takes no more requests.
func (q *responseQueue) tryAdd() *Call {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.hasRoomLocked() || q.conn.reached(connStopping) {
		return nil
	}
	call := q.calls.push(q.conn)
	call.reset()
	return call
}

func (q *responseQueue) hasRoom() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.hasRoomLocked()
}

func (q *responseQueue) hasRoomLocked() bool { return !q.calls.full() && q.unsent < maxUnsent }

// dispatched lets the newest call be finished and sent, now that Dispatch has returned. An error means that its handler
// has closed the connection.
func (q *responseQueue) dispatched(call *Call) error {
	call.chargeReply()
	call.returnBuildToken()
	q.mu.Lock()
	defer q.mu.Unlock()
	switch call.outcome {
	case undecided:
		panic("server: Dispatch returned without an answer")
	case closeConn:
		call.release()
		q.calls.unpush()
		return &closeError{call.closeErr}
	case replyNow:
		call.size = call.Reply.Len()
		q.unsent += call.size
	}
	call.Body = nil
	call.dispatched = true
	if call.closeErr != nil {
		return &closeError{call.closeErr}
	}
	return nil
}

// wake marks a parked call as ready, and starts a writer if the call is the next to be sent.
func (q *responseQueue) wake(call *Call) {
	q.mu.Lock()
	if call.woken || !call.Alive() {
		q.mu.Unlock()
		return
	}
	call.woken = true
	start := !q.heldBack && q.calls.oldest() == call && q.becomeWriterLocked()
	q.mu.Unlock()
	if start {
		q.startWriter()
	}
}

// holdBack keeps Wake from starting a writer until release.
func (q *responseQueue) holdBack() {
	q.mu.Lock()
	q.heldBack = true
	q.mu.Unlock()
}

// release ends holdBack. If it returns true, the caller has become the writer and must call write or startWriter.
func (q *responseQueue) release() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.heldBack = false
	return q.becomeWriterLocked()
}

// tryBecomeWriter makes the caller the writer, if there is none and there is something to send.
func (q *responseQueue) tryBecomeWriter() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.becomeWriterLocked()
}

func (q *responseQueue) becomeWriterLocked() bool {
	if !q.needsWriterLocked() {
		return false
	}
	q.hasWriter, q.out.burstWriter = true, nil
	return true
}

func (q *responseQueue) needsWriterLocked() bool {
	return !q.hasWriter && q.hasFinishedLocked() && !q.conn.reached(connClosed)
}

// hasFinished reports whether the oldest call is ready to be sent.
func (q *responseQueue) hasFinished() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.hasFinishedLocked()
}

func (q *responseQueue) hasFinishedLocked() bool {
	oldest := q.calls.oldest()
	return oldest != nil && oldest.ready()
}

// startWriter has another goroutine call write for the caller, who has become the writer.
func (q *responseQueue) startWriter() {
	s := q.conn.server
	if _, polled := q.out.socket.(*polledSocket); polled {
		s.poller.writers.add(q)
	} else if !s.writers.offer(q) {
		go q.writerFn()
	}
}

// write sends the finished calls at the front of the queue until there are none, and then steps down as the writer.
func (q *responseQueue) write() {
	for q.claim() {
		if err := q.sendClaimed(); err != nil {
			q.conn.Abort(err)
		} else if len(q.claimed) > 0 {
			q.removeClaimed()
		}
	}
}

// claim collects the calls to send. If there are none, or the connection is closed, it steps down and returns false.
func (q *responseQueue) claim() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	clear(q.claimed)
	q.claimed = q.claimed[:0]
	for i := q.calls.head; i < q.calls.tail && q.calls.at(i).ready(); i++ {
		q.claimed = append(q.claimed, q.calls.at(i))
	}
	if len(q.claimed) > 0 && !q.conn.reached(connClosed) {
		return true
	}
	q.hasWriter = false
	q.changed.Broadcast()
	return false
}

// sendClaimed builds the responses of the claimed calls that were parked, and sends them all. It stops before a call
// that parks again, and after maxUnsent bytes, so that later responses are not built before they can be sent.
func (q *responseQueue) sendClaimed() error {
	size := 0
	for i, call := range q.claimed {
		if call.outcome == replyLater {
			call.finished = true
			if call.finisher.Finish(call); !call.finished {
				q.claimed = q.claimed[:i]
				break
			}
			call.chargeReply()
		}
		if size += call.Reply.Len() + maxReplyHeader; size >= maxUnsent {
			q.claimed = q.claimed[:i+1]
			break
		}
	}
	if q.conn.reached(connClosed) {
		return net.ErrClosed // a Finish may have seen this, and left its response empty
	}
	if len(q.claimed) == 0 {
		return nil
	}
	return q.out.sendAll(q.claimed, size)
}

// removeClaimed removes the calls that were sent.
func (q *responseQueue) removeClaimed() {
	c, now, size := q.conn, time.Now(), 0
	for _, call := range q.claimed {
		c.server.o.Metrics.answered(call.Key, call.Reply.errorCode, now.Sub(call.Received))
		c.meterReply(call, now)
		size += call.size
		call.release()
	}
	if q.lastSent.IsZero() { // only the writer sets it
		// Before the queue is empty: Conn.drain then closes the socket, and a reset would discard the response.
		resetOnClose(c.nc, false)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for range q.claimed {
		q.calls.pop()
	}
	q.unsent -= size
	q.lastSent = now
	q.changed.Broadcast()
}

// lastActive returns when the last response was sent, or now if one is outstanding.
func (q *responseQueue) lastActive(now time.Time) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.calls.len() > 0 {
		return now
	}
	return q.lastSent
}

// awaitProgress waits for the next change, unless the reader has something to do already. Responses are not held back
// meanwhile, because only sending them makes room.
func (q *responseQueue) awaitProgress() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.hasRoomLocked() || q.needsWriterLocked() || q.conn.reached(connStopping) {
		return
	}
	heldBack := q.heldBack
	q.heldBack = false
	q.changed.Wait()
	q.heldBack = heldBack
}

// awaitEmpty waits until all responses are sent, or the connection's state says that no more will be.
func (q *responseQueue) awaitEmpty() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for c := q.conn; q.calls.len() > 0 && !c.reached(connClosed); q.changed.Wait() {
		if c.reached(connDraining) && !q.hasFinishedLocked() {
			return
		}
	}
}

// interrupt has the waiters check the connection's state again.
func (q *responseQueue) interrupt() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.changed.Broadcast()
}

// discard empties the queue of a closed connection. It finishes the parked calls, so that they unregister.
func (q *responseQueue) discard() {
	q.mu.Lock()
	for q.hasWriter {
		q.changed.Wait()
	}
	var left []*Call
	for ; q.calls.len() > 0; q.calls.pop() {
		left = append(left, q.calls.oldest())
	}
	q.mu.Unlock()
	for _, call := range left {
		if call.outcome == replyLater && !call.finished {
			call.finished = true
			call.finisher.Finish(call)
		}
		call.release()
	}
}
