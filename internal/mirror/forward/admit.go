package forward

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/produce"
	"ottla/internal/meta/mirror/state"
	"ottla/log/batch"
	"ottla/protocol"
)

// errPhaseChanged makes Produce decide again.
var errPhaseChanged = errors.New("the topic has changed its phase")

// Produce takes a batch on its connection's goroutine. If it returns nil, r.Done follows. Otherwise nothing has
// been sent, and the error is produce.ErrPromoted, batch.ErrUndecided, or one for the producer.
func (f *Forwarder) Produce(r produce.Request) error {
	for {
		d := &delivery{f: f, id: r.Partition, unacknowledged: r.Unacknowledged}
		switch err := f.admit(d, r); {
		case err == nil:
			return nil
		case err != errPhaseChanged:
			return f.gaps.judge(d, err)
		}
	}
}

func (f *Forwarder) admit(d *delivery, r produce.Request) (err error) {
	t, _ := f.topic(r.Partition.ID)
	d.log, err = f.leader(r.Partition)
	switch {
	case !t.Mirrored(), errors.Is(err, kerr.PolicyViolation): // the log learns of a promotion first
		return produce.ErrPromoted
	case err != nil:
		return err
	}
	if err := d.check(r); err != nil {
		return err
	}
	if t.Phase == state.Promoting {
		return f.hold(t, r)
	}
	if err := d.refusal(t); err != nil {
		return err
	}
	d.reserved = max(d.header.Size(), r.PinnedBytes)
	if !f.budget.reserve(d.reserved, r.Await) {
		return retryLater("Mirror %s has too many records that wait for its source.", f.mirror)
	}
	d.records = slices.Clone(r.Records[:d.header.Size()])
	if err := f.enqueue(d, t, r); err != nil {
		f.budget.release(d.reserved)
		return err
	}
	return nil
}

// check validates the batch. Whatever becomes of it, the producer's later ones cannot overtake it afterwards.
func (d *delivery) check(r produce.Request) error {
	records, err := batch.Single(r.Records, &d.header)
	if err != nil {
		return err
	}
	invalid := d.log.Validate(records, &d.header, r.Checker)
	if invalid != nil && !batch.CheckCRC(records) {
		return invalid
	}
	d.storedAt, err = d.log.Expect(&d.header)
	switch {
	case d.storedAt >= 0: // a retry gets the first answer, even if the rules have changed
		return nil
	case err == nil, errors.Is(err, kerr.OutOfOrderSequenceNumber): // the batches before it may be on their way
		return invalid
	}
	return err
}

// refusal returns the reason why the topic does not take the batch, or nil.
func (d *delivery) refusal(t *state.Topic) error {
	reason, stopped := t.Stopped[d.id.Partition]
	switch {
	case d.header.Attributes.Transactional():
		return protocol.Errorf(kerr.PolicyViolation, "Topic %[1]s is copied by mirror %[2]s, which does not forward "+
			"transactions. Write to its source, or run `ottla mirror promote %[2]s %[1]s`.", t.Name, t.Mirror)
	case d.storedAt >= 0:
		return nil
	case stopped:
		return protocol.Errorf(kerr.PolicyViolation, "Mirror %[1]s has stopped partition %[2]s-%[3]d (%[4]s). "+
			"See `ottla mirror status %[1]s`.", t.Mirror, t.Name, d.id.Partition, reason)
	case t.Phase == state.Mirroring:
		return protocol.Errorf(kerr.PolicyViolation, "Topic %[1]s is a read-only copy that mirror %[2]s keeps. Write "+
			"to its source, or run `ottla mirror forward %[2]s %[1]s` or `ottla mirror promote %[2]s %[1]s`.",
			t.Name, t.Mirror)
	}
	return nil
}

// hold returns errPhaseChanged when the promotion has ended, one way or the other.
func (f *Forwarder) hold(t *state.Topic, r produce.Request) error {
	if f.budget.reserve(r.FrameBytes, r.Await) {
		defer f.budget.release(r.FrameBytes)
		if block(r.Await, r.Deadline, func(ctx context.Context) bool { return f.awaitNextPhase(ctx, t) }) {
			return errPhaseChanged
		}
	}
	return retryLater("Mirror %s is still promoting topic %s.", t.Mirror, t.Name)
}

func (f *Forwarder) awaitNextPhase(ctx context.Context, t *state.Topic) bool {
	for {
		current, changed := f.topic(t.ID)
		if current == nil || current.Phase != t.Phase {
			return true
		}
		select {
		case <-changed:
		case <-f.ctx.Done():
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// enqueue starts a delivery at the end of its stream, if the topic is still in the phase of t.
func (f *Forwarder) enqueue(d *delivery, t *state.Topic, r produce.Request) error {
	key := streamKey{partition: d.id, producer: d.header.ProducerID}
	if !d.header.HasProducer() {
		key.connection = r.Connection
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if current, _ := f.topic(t.ID); current == nil || current.Phase != t.Phase {
		return errPhaseChanged
	}
	if f.draining || f.ctx.Err() != nil {
		return retryLater("Mirror %s is stopping on this broker.", f.mirror)
	}
	if f.streams[key] == nil {
		f.streams[key] = &stream{key: key}
	}
	d.stream, d.partition, d.sent = f.streams[key], f.partition(d.id), make(chan struct{})
	d.previous, d.stream.last = d.stream.last, d
	d.stream.unfinished++
	d.partition.sending++
	deadline, done := r.Deadline, r.Done // r would keep the frame alive
	f.running.Go(func() { d.run(deadline, done) })
	return nil
}
