package state

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/protocol"
)

// Brokers send all operations in WriteShareGroupState, one in a tagged field of each element of
// Topics, and get each result the same way. Kafka's own fields name one group per request, and have
// no room for retry times or for a state that needs several responses.
const operationTag = 10_000

const (
	// maxRequests to one broker are under way at a time. Further operations share the next request.
	maxRequests = 4
	// A request ends at maxRequestBytes, for which a read counts as readCost. That keeps requests below
	// 1 MiB and responses below 9 MiB.
	maxRequestBytes = 512 << 10
	readCost        = 16 << 10
	operationCost   = 256
)

// Sender sends requests to other brokers; see client.Pool.Send.
type Sender interface {
	Send(to protocol.BrokerID, req kmsg.Request, timeout time.Duration, done func(kmsg.Response, error))
}

// remote batches the operations for other brokers.
type remote struct {
	sender  Sender
	timeout time.Duration

	mu      sync.Mutex
	brokers map[protocol.BrokerID]*outbox
}

type outbox struct {
	waiting  []outgoing
	requests int
}

type outgoing struct {
	encoded []byte
	cost    int
	done    func(result)
}

// submit is Coordinator.submit on another broker.
func (r *remote) submit(to protocol.BrokerID, op *operation, done func(result)) {
	out := outgoing{encoded: op.encode(), done: done}
	if out.cost = len(out.encoded) + operationCost; op.kind == opRead || op.kind == opList {
		out.cost += readCost
	}
	r.mu.Lock()
	box := r.brokers[to]
	if box == nil {
		box = &outbox{}
		r.brokers[to] = box
	}
	box.waiting = append(box.waiting, out)
	r.mu.Unlock()
	r.send(to, box)
}

// send starts one request, if operations wait and there is room for it.
func (r *remote) send(to protocol.BrokerID, box *outbox) {
	batch := r.take(box)
	if len(batch) == 0 {
		return
	}
	req := kmsg.NewPtrWriteShareGroupStateRequest()
	req.Topics = make([]kmsg.WriteShareGroupStateRequestTopic, len(batch))
	for i, out := range batch {
		req.Topics[i].UnknownTags.Set(operationTag, out.encoded)
	}
	r.sender.Send(to, req, r.timeout, func(resp kmsg.Response, err error) {
		r.mu.Lock()
		box.requests--
		r.mu.Unlock()
		for i, out := range batch {
			out.done(resultAt(resp, err, i))
		}
		r.send(to, box)
	})
}

func (r *remote) take(box *outbox) []outgoing {
	r.mu.Lock()
	defer r.mu.Unlock()
	if box.requests == maxRequests || len(box.waiting) == 0 {
		return nil
	}
	n := 0
	for cost := 0; n < len(box.waiting) && cost < maxRequestBytes; n++ {
		cost += box.waiting[n].cost
	}
	batch := slices.Clone(box.waiting[:n])
	box.waiting = slices.Delete(box.waiting, 0, n)
	box.requests++
	return batch
}

// resultAt returns the result of a request's i-th operation.
func resultAt(resp kmsg.Response, err error, i int) result {
	if err == nil {
		err = errMalformed
		if topics := resp.(*kmsg.WriteShareGroupStateResponse).Topics; i < len(topics) {
			var res result
			if res, err = decodeResult(tagged.Value(&topics[i].UnknownTags, operationTag)); err == nil {
				return res
			}
		}
	}
	return result{err: fmt.Errorf("%w: %w", kerr.CoordinatorNotAvailable, err)}
}

// Serve answers the Client of another broker. It keeps nothing of req. done is called once, from
// any goroutine and possibly before Serve returns.
func (c *Coordinator) Serve(req *kmsg.WriteShareGroupStateRequest, done func(*kmsg.WriteShareGroupStateResponse)) {
	resp := kmsg.NewPtrWriteShareGroupStateResponse()
	resp.Topics = make([]kmsg.WriteShareGroupStateResponseTopic, len(req.Topics))
	var remaining atomic.Int32
	remaining.Store(int32(len(req.Topics)) + 1)
	finish := func() {
		if remaining.Add(-1) == 0 {
			done(resp)
		}
	}
	for i := range req.Topics {
		answer := func(res result) {
			resp.Topics[i].UnknownTags.Set(operationTag, res.encode())
			finish()
		}
		op, err := decodeOperation(tagged.Value(&req.Topics[i].UnknownTags, operationTag))
		if err != nil {
			answer(result{err: err})
		} else if id, _, exists := op.locate(c.o.Cluster); !exists {
			answer(result{err: kerr.NotCoordinator})
		} else {
			c.submit(id, op, answer)
		}
	}
	finish()
}

func appendEpochs(b []byte, e Epochs) []byte {
	return kbin.AppendInt64(kbin.AppendInt32(kbin.AppendInt32(b, int32(e.Leader)), e.State), e.Incarnation)
}

func readEpochs(r *kbin.Reader) Epochs {
	return Epochs{Leader: protocol.LeaderEpoch(r.Int32()), State: r.Int32(), Incarnation: r.Int64()}
}

// encode returns less than the 64 KiB that a request may have in one section of tagged fields.
func (op *operation) encode() []byte {
	b := make([]byte, 0, len(op.key.Group)+56+8*len(op.Ranges))
	b = appendEpochs(appendKey(kbin.AppendInt8(b, int8(op.kind)), op.key), op.epochs)
	return appendRanges(kbin.AppendInt64(b, int64(op.StartOffset)), op.Ranges)
}

// decodeOperation returns a valid operation, or INVALID_REQUEST.
func decodeOperation(b []byte) (op *operation, err error) {
	r := kbin.Reader{Src: b}
	op = &operation{kind: operationKind(r.Int8()), key: readKey(&r), epochs: readEpochs(&r)}
	op.StartOffset = protocol.Offset(r.Int64())
	if op.Ranges, err = readRanges(&r); err != nil {
		return nil, protocol.Errorf(kerr.InvalidRequest, "malformed share state operation")
	}
	return op, op.validate()
}

func (res result) encode() []byte {
	b := kbin.AppendInt16(make([]byte, 0, 48+len(res.window)), protocol.ErrorCode(res.err))
	if res.err != nil {
		return kbin.AppendCompactString(b, *protocol.ErrorMessage(res.err))
	}
	b = kbin.AppendInt64(kbin.AppendInt64(appendEpochs(b, res.epochs), int64(res.start)), res.finished)
	return append(kbin.AppendInt32(kbin.AppendInt64(b, int64(res.next)), int32(res.writtenIn)), res.window...)
}

func decodeResult(b []byte) (res result, err error) {
	r := kbin.Reader{Src: b}
	if code := r.Int16(); code != 0 {
		res.err = protocol.Errorf(kerr.TypedErrorForCode(code), "%s", r.CompactString())
	} else {
		res.epochs, res.start, res.finished = readEpochs(&r), protocol.Offset(r.Int64()), r.Int64()
		res.next, res.writtenIn = protocol.Offset(r.Int64()), protocol.LeaderEpoch(r.Int32())
		res.window = r.Src
	}
	if !r.Ok() {
		return result{}, errMalformed
	}
	return res, nil
}
