package server

// The reader works in passes. A pass dispatches all requests that have arrived, runs one group commit for what they
// have appended, and sends the finished responses together. Pipelined requests thus share a disk sync and a send.

import (
	"time"

	"ottla/protocol/wire"
)

const (
	// maxPassBytes is how much a pass reads before it ends although the socket has more.
	maxPassBytes = 1 << 20
	// slowCommitTime is how long a group commit may hold back the connection's other responses.
	slowCommitTime = 20 * time.Millisecond
)

// pass dispatches what was read, and what arrives meanwhile.
func (r *reader) pass() error {
	r.beginPass()
	defer r.endPass()
	for left := maxPassBytes; ; {
		left -= r.in.have
		used, err := r.dispatchFrames()
		if err == nil {
			err = r.keepRest(used)
		}
		if err != nil || left <= 0 || !r.hasWorkToShare() || !r.readMore() {
			return err
		}
	}
}

func (r *reader) beginPass() { r.conn.responses.holdBack() }

// endPass runs the group commit and sends the finished responses.
func (r *reader) endPass() {
	r.groupCommit()
	if r.conn.responses.release() {
		r.send()
	}
}

// send sends the finished responses. The caller has become the writer. If the client does not read them, it is to
// blame for the memory of its next frame too.
func (r *reader) send() {
	r.in.hold.lateFrom(time.Now().Add(r.conn.server.o.FrameTimeout))
	r.conn.responses.write()
	r.in.hold.onTime()
}

// groupCommit syncs what the calls of this pass have appended. If that is slow, a timer stops holding the responses
// back, so that a call that times out or is finished by another goroutine is answered without the reader.
func (r *reader) groupCommit() {
	s := r.conn.server.o.Flusher
	if s == nil || !s.FlushIsDue() {
		return
	}
	if r.slowCommit == nil {
		r.slowCommit = time.AfterFunc(slowCommitTime, func() {
			if q := &r.conn.responses; q.release() {
				q.write()
			}
		})
	} else {
		r.slowCommit.Reset(slowCommitTime)
	}
	s.RunFlush()
	r.slowCommit.Stop()
}

// hasWorkToShare reports whether ending the pass would sync or send, which further requests could share. Otherwise
// reading ahead would only cost a system call.
func (r *reader) hasWorkToShare() bool {
	s := r.conn.server.o.Flusher
	return s != nil && s.FlushIsDue() || r.conn.responses.hasFinished()
}

// readMore reads what the socket has, without waiting. It drops an error, which the next blocking read gets again.
func (r *reader) readMore() bool {
	if s := r.batching.socket; r.conn.raw == nil || s != nil && s.drained {
		return false
	}
	if err := r.readRaw(true); err != nil || r.n == 0 {
		return false
	}
	r.received(r.n)
	return true
}

// dispatchFrames dispatches every complete frame, and returns how many bytes they took.
func (r *reader) dispatchFrames() (used int, err error) {
	now := time.Now()
	pending := r.in.pending()
	for {
		size, err := r.frameSize(pending[used:])
		if err != nil || size == 0 || size > len(pending)-used {
			return used, err
		}
		if err := r.dispatch(pending[used+lengthSize:used+size], now); err != nil {
			return used, err
		}
		used += size
		r.lastUsed = now
		r.in.largest = max(r.in.largest, size)
		if r.conn.muted() {
			r.endPass()
			if err := r.waitWhileMuted(); err != nil {
				return used, err
			}
			now = time.Now()
			r.beginPass()
		}
	}
}

// dispatch gives one request its place in the response queue, and runs its handler.
func (r *reader) dispatch(frame []byte, received time.Time) error {
	c := r.conn
	if c.login.isRaw(frame) {
		return r.dispatchRaw(frame, received)
	}
	h, body, err := wire.ParseHeader(frame)
	if err != nil {
		return err
	}
	call, err := r.newCall()
	if err != nil {
		return err
	}
	if string(h.ClientID) != c.clientID {
		c.mu.Lock()
		c.clientID = string(h.ClientID)
		c.mu.Unlock()
	}
	call.Key, call.Version, call.CorrelationID = h.Key, h.Version, h.CorrelationID
	call.ClientID, call.Body, call.Received = c.clientID, body, received
	r.countBatchable(call)
	c.meterRequest(call, lengthSize+len(frame))
	if err := c.checkReserve(call); err != nil {
		call.Close(err)
	} else {
		c.server.o.Dispatcher.Dispatch(call)
	}
	return c.responses.dispatched(call)
}

// dispatchRaw is dispatch for a SASL token without a request header.
func (r *reader) dispatchRaw(token []byte, received time.Time) error {
	c := r.conn
	call, err := r.newCall()
	if err != nil {
		return err
	}
	call.Key, call.Version, call.CorrelationID, call.Raw = rawFrameKey, 0, 0, true
	call.ClientID, call.Body, call.Received = c.clientID, token, received
	c.server.o.Dispatcher.Dispatch(call)
	return c.responses.dispatched(call)
}

// newCall appends a call to the response queue, once that has room.
func (r *reader) newCall() (*Call, error) {
	for {
		if call := r.conn.responses.tryAdd(); call != nil {
			return call, nil
		}
		if err := r.awaitRoomInQueue(); err != nil {
			return nil, err
		}
	}
}

// awaitRoomInQueue returns when the response queue can take another call. It runs the group commit first, because the
// calls that fill the queue may wait for it.
func (r *reader) awaitRoomInQueue() error {
	c, q := r.conn, &r.conn.responses
	for committed := false; !c.reached(connStopping); committed = true {
		switch {
		case q.hasRoom():
			return nil
		case !committed:
			r.groupCommit()
		case q.tryBecomeWriter():
			r.send()
		default:
			r.in.hold.lateFrom(time.Now().Add(c.server.o.FrameTimeout))
			c.hangUp.start(c)
			q.awaitProgress()
			c.hangUp.stop()
			r.in.hold.onTime()
		}
	}
	return c.stopCause()
}

// pause ends the pass for a handler that is about to wait inside Dispatch, so that earlier appends are synced, their
// responses are sent and a disconnect is noticed. The handler calls resume afterwards.
func (r *reader) pause() {
	r.endPass()
	r.conn.hangUp.start(r.conn)
}

func (r *reader) resume() {
	r.conn.hangUp.stop()
	r.beginPass()
}
