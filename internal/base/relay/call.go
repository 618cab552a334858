package relay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// maxRequestBytes bounds a request. A response may have any size.
const maxRequestBytes = 4 << 20

const (
	// maxCallTime is the default of Options.CallTime.
	maxCallTime = time.Minute
	// maxSilence is how long a call must have waited without any reply from its broker before its timeout ends the
	// connection, which may be dead.
	maxSilence = 5 * time.Second
)

// The errors of the transport. Call's errors that wrap them also wrap the retriable NETWORK_EXCEPTION.
var (
	ErrNotSent = errors.New("the call was not executed")
	ErrNoReply = errors.New("the call may have been executed")
)

var errClosed = errors.New("the connection was closed")

// outgoing is a call that waits for its reply. Its fields are guarded by Relay.mu until done is closed.
type outgoing struct {
	parts [][]byte
	err   error
	done  chan struct{}
}

// Call runs another broker's Handler. An error is that of the Handler, or wraps ErrNotSent or ErrNoReply.
// Concurrent calls run in any order.
func (r *Relay) Call(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
	if len(request) > maxRequestBytes {
		return nil, protocol.Errorf(kerr.MessageTooLarge, "a call of %d bytes is too large to relay", len(request))
	}
	ctx, cancel := context.WithTimeout(ctx, r.o.CallTime)
	defer cancel()
	conn, err := r.o.Connect(ctx, to)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, failure(ErrNotSent, to, err)
	}
	id, call := r.register(to)
	deadline, _ := ctx.Deadline()
	timeout, replies := time.Until(deadline), r.repliesFrom(to)
	m := message{kind: kindCall, number: id.number, metadata: r.o.MetadataOffset(), timeout: timeout, payload: request}
	if err := r.send(ctx, conn, m); err != nil {
		r.unregister(id)
		return nil, failure(ErrNotSent, to, err)
	}
	select {
	case <-call.done:
	case <-conn.Done():
	case <-ctx.Done():
	}
	if !r.unregister(id) {
		return call.result()
	}
	if ctx.Err() == nil {
		return nil, failure(ErrNoReply, to, errClosed)
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		// This fails if the connection's queue is full. The handler then ends at its deadline.
		_ = r.send(ctx, conn, message{kind: kindCancel, number: id.number})
	} else if timeout >= maxSilence && r.repliesFrom(to) == replies {
		conn.End(fmt.Errorf("no reply within %v", timeout.Round(time.Second)))
	}
	return nil, failure(ErrNoReply, to, ctx.Err())
}

func failure(outcome error, to protocol.BrokerID, cause error) error {
	err := protocol.Errorf(kerr.NetworkException, "broker %d does not answer: %v", to, cause)
	return fmt.Errorf("%w (%w)", err, outcome)
}

func (r *Relay) register(to protocol.BrokerID) (callID, *outgoing) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastID++
	id, call := callID{to, r.lastID}, &outgoing{done: make(chan struct{})}
	r.outgoing[id] = call
	return id, call
}

// unregister reports whether the call was still without its reply.
func (r *Relay) unregister(id callID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, waiting := r.outgoing[id]
	delete(r.outgoing, id)
	return waiting
}

func (r *Relay) repliesFrom(broker protocol.BrokerID) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.received[broker]
}

// collect takes a reply, or a part of one. The caller holds mu.
func (r *Relay) collect(id callID, m message) {
	r.received[id.broker]++
	call := r.outgoing[id]
	if call == nil {
		if len(m.undo) > 0 && r.ctx.Err() == nil {
			callee := func(ctx context.Context, request []byte) ([]byte, error) { return r.Call(ctx, id.broker, request) }
			r.running.Go(func() { r.undo(r.ctx, callee, m.undo) })
		}
		return
	}
	call.parts, call.err = append(call.parts, m.payload), m.err
	if m.kind == kindRefusal {
		call.err = failure(ErrNotSent, id.broker, m.err)
	}
	if m.kind != kindPart {
		delete(r.outgoing, id)
		close(call.done)
	}
}

func (c *outgoing) result() ([]byte, error) {
	switch {
	case c.err != nil:
		return nil, c.err
	case len(c.parts) == 1:
		return c.parts[0], nil
	}
	return bytes.Join(c.parts, nil), nil
}
