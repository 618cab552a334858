// Package relay carries calls between brokers that may finish in any order.
//
// A connection answers in request order, so one waiting call would hold up all others. A call and its reply are
// therefore one-way messages with an id, each on its sender's connection. A call fails when the connection that
// carried it ends. A reply that is lost on its own is noticed at the call's deadline.
//
// Every call carries the offset of the caller's metadata, and runs when the callee's has reached it. So a leader
// knows of a queue or a config that the client has just made through another node.
package relay

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"ottla/protocol"
)

// Handler answers a call on a goroutine of its own, and owns request. ctx ends when the caller gives up. The
// caller gets the Kafka code and the message of an error.
type Handler func(ctx context.Context, request []byte) (response []byte, err error)

// Conn is a connection to another broker; see client.Conn.
type Conn interface {
	Send(ctx context.Context, key, version int16, body []byte) error
	Done() <-chan struct{}
	End(cause error)
}

// Options configure a Relay. All but Undo and CallTime are required.
type Options struct {
	Key            int16
	Connect        func(context.Context, protocol.BrokerID) (Conn, error)
	MetadataOffset func() protocol.Offset
	Handle         Handler
	Logger         *slog.Logger
	// Undo returns the request that takes back a call, or nil. Handle gets that request at most once, and only if
	// the response is known to have reached no caller.
	Undo func(request, response []byte) []byte
	// CallTime bounds a call whose context has no earlier deadline. Zero is a minute.
	CallTime time.Duration
}

// Relay is one broker's end of the calls of one peer key. It has goroutines only while it serves calls.
type Relay struct {
	o       Options
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex
	lastID   int64 // starts at random, so that a reply to an earlier process matches no call
	outgoing map[callID]*outgoing
	incoming map[callID]context.CancelFunc
	received map[protocol.BrokerID]int64 // counts replies
}

// callID names a call by the broker at its other end, and the number that its caller gave it.
type callID struct {
	broker protocol.BrokerID
	number int64
}

// New returns a Relay. Close must follow.
func New(o Options) *Relay {
	o.CallTime = cmp.Or(o.CallTime, maxCallTime)
	r := &Relay{
		o: o, lastID: rand.Int64(), outgoing: map[callID]*outgoing{}, incoming: map[callID]context.CancelFunc{},
		received: map[protocol.BrokerID]int64{},
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Close cancels the handlers that are running, and waits for them.
func (r *Relay) Close() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.running.Wait()
}

var errStopping = errors.New("the broker is stopping")

// Deliver takes a message from another broker. It does not block, and keeps nothing of body. After an error the
// caller closes the connection.
func (r *Relay) Deliver(from protocol.BrokerID, body []byte) error {
	m, err := readMessage(body)
	if err != nil {
		return err
	}
	id := callID{from, m.number}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch m.kind {
	case kindCall:
		return r.start(id, m)
	case kindCancel:
		if cancel := r.incoming[id]; cancel != nil {
			cancel()
		}
	default:
		r.collect(id, m)
	}
	return nil
}

func (r *Relay) send(ctx context.Context, c Conn, m message) error {
	return c.Send(ctx, r.o.Key, 0, m.encode())
}
