package forward

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/ingest/produce"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

const timeout, budgetBytes = 10 * time.Second, 1 << 20

var (
	mirror = &state.Mirror{Name: "old"}
	id     protocol.TopicIDPartition
)

// rig is the Log and the sender of a Forwarder with one partition. The test answers and copies each batch.
type rig struct {
	*testing.T
	f        *Forwarder
	stop     context.CancelFunc
	attempts chan attempt

	mu        sync.Mutex
	changed   chan struct{}
	topic     state.Topic
	stored    []batch.Header // of one record each
	producers producer.State
}

type attempt struct {
	batch.Header
	answer chan outcome
}

func withRig(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, attempts: make(chan attempt, 100), changed: make(chan struct{})}
		r.topic = state.Topic{Mirror: mirror.Name, Name: "t", Phase: state.Forwarding}
		r.start()
		test(r)
	})
}

func (r *rig) start() {
	r.f = New(&link.Link{Mirror: mirror}, budgetBytes, func(protocol.TopicIDPartition) (Log, error) { return r, nil },
		func(ctx context.Context, at Range) (Copy, error) { return ReadBack(ctx, r, at) })
	r.f.source, r.f.topic = r, r.state
	ctx, stop := context.WithCancel(r.Context())
	r.stop = stop
	go r.f.Run(ctx)
}

func (r *rig) state(protocol.TopicID) (*state.Topic, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return new(r.topic), r.changed
}

func (r *rig) change(do func()) {
	r.mu.Lock()
	do()
	close(r.changed)
	r.changed = make(chan struct{})
	r.mu.Unlock()
	synctest.Wait()
}

func (r *rig) enter(phase state.Phase) { r.change(func() { r.topic.Phase = phase }) }

func (r *rig) copyBack(h batch.Header) {
	r.change(func() {
		h.BaseOffset = protocol.Offset(len(r.stored))
		r.stored = append(r.stored, h)
		r.producers.Applied(&h, 0)
	})
}

// produce sends one record. A negative sequence means no producer id.
func (r *rig) produce(sequence protocol.Sequence, size int) <-chan produce.Result {
	b := batch.NewBuilder()
	if sequence >= 0 {
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = 7, 0, sequence
	}
	b.Add(1, nil, make([]byte, size))
	result := make(chan produce.Result, 1)
	go func() {
		err := r.f.Produce(produce.Request{
			Records: b.Build(nil), Deadline: time.Now().Add(timeout), Done: func(got produce.Result) { result <- got },
			Await: func(done <-chan struct{}) error { <-done; return nil },
		})
		if err != nil {
			result <- produce.Failed(err)
		}
	}()
	synctest.Wait()
	return result
}

// answer answers the next attempt, which must be the only one, and have the sequence.
func (r *rig) answer(sequence protocol.Sequence, o outcome) batch.Header {
	r.Helper()
	a := <-r.attempts
	if a.BaseSequence != sequence || len(r.attempts) > 0 {
		r.Fatalf("sequence %d was sent with %d others, want only %d", a.BaseSequence, len(r.attempts), sequence)
	}
	a.answer <- o
	synctest.Wait()
	return a.Header
}

func (r *rig) expect(result <-chan produce.Result, offset protocol.Offset, err error) {
	r.Helper()
	if got := <-result; got.BaseOffset != offset || !errors.Is(got.Err, err) {
		r.Fatalf("got offset %d and error %v, want %d and %v", got.BaseOffset, got.Err, offset, err)
	}
}

func (r *rig) expectIdle() {
	r.Helper()
	if r.f.Busy(id) || len(r.attempts) > 0 {
		r.Fatal("a batch is on its way to the source")
	}
}

func at(offset int64) outcome {
	return answered(mirror, &kmsg.ProduceResponseTopicPartition{BaseOffset: offset, LogAppendTime: 99})
}

func refused(err *kerr.Error, offset int64) outcome {
	return answered(mirror, &kmsg.ProduceResponseTopicPartition{ErrorCode: err.Code, BaseOffset: offset})
}

func (r *rig) send(ctx context.Context, _ *state.Topic, _ int32, records []byte) outcome {
	a := attempt{answer: make(chan outcome, 1)}
	if err := batch.ParseHeader(records, &a.Header); err != nil {
		r.Error(err)
	}
	r.attempts <- a
	select {
	case o := <-a.answer:
		return o
	case <-ctx.Done():
		return unanswered(mirror, ctx.Err())
	}
}

func (*rig) relink(*link.Link) {}
func (*rig) dropIdle()         {}
func (*rig) close()            {}

func (*rig) Validate([]byte, *batch.Header, batch.Checker) error { return nil }

func (r *rig) Offsets() log.Offsets {
	r.mu.Lock()
	defer r.mu.Unlock()
	return log.Offsets{LogEnd: protocol.Offset(len(r.stored))}
}

func (r *rig) Expect(h *batch.Header) (protocol.Offset, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	verdict, original, err := r.producers.Check(h, producer.Proof{})
	if verdict == producer.Duplicate {
		return original.FirstOffset(), nil
	}
	if err == nil {
		r.producers.Postpone(h)
	}
	return protocol.NoOffset, err
}

func (r *rig) AwaitCopied(ctx context.Context, end protocol.Offset) error {
	for _, changed := r.state(id.ID); r.Offsets().LogEnd < end; _, changed = r.state(id.ID) {
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (r *rig) HeaderAt(offset protocol.Offset) (batch.Header, bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stored[offset], r.stored[offset].Count > 0, nil
}
