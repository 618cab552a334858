package ingest

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// Local serves the broker's own writers at the partitions that it leads. They write with acks=all and wait for each
// batch, so they need none of the rules that keep a connection's batches in order.
type Local struct {
	Router
	Leader func(protocol.TopicIDPartition) (Leader, error)
	// Upload puts a prepared batch into a shared object, and returns its pointer.
	Upload func(ctx context.Context, to protocol.TopicIDPartition, batch []byte) ([]byte, error)
	Waits  *purgatory.Purgatory
}

// Leader is a Replica that leads its partition.
type Leader interface {
	Replica
	Waiters() *purgatory.List
}

// Partition is an admitted partition, for one request of a writer that takes the steps of Local.Write itself. The log
// refuses its batches while the topic is mirrored.
type Partition struct {
	local  *Local
	id     protocol.TopicIDPartition
	topic  Topic
	leader Leader
}

// Open admits a partition.
func (l *Local) Open(id protocol.TopicIDPartition) (p *Partition, err error) {
	img := l.Image().Live()
	t := img.TopicByID(id.ID)
	if t == nil {
		return nil, kerr.UnknownTopicID
	}
	p = &Partition{local: l, id: id}
	p.topic, err = l.Admit(img, t, false)
	if err == kerr.InvalidTopicException {
		return nil, protocol.Errorf(kerr.InvalidTopicException, "clients cannot write to the internal topic %s", t.Name)
	} else if err != nil {
		return nil, err
	}
	p.leader, err = l.Leader(id)
	return p, err
}

// Write sends a batch on its topic's route, and returns when it is committed.
func (l *Local) Write(ctx context.Context, id protocol.TopicIDPartition, records []byte) error {
	p, err := l.Open(id)
	if err != nil {
		return err
	}
	r, b := p.request(ctx), &Batch{Topic: p.topic}
	b.Reset(id.Partition, records)
	if p.topic.FromMirror {
		if pending, err := r.offerToMirror(b); err != nil {
			return err
		} else if pending != nil {
			return r.Await(pending)
		}
	}
	build := func() []byte { return records }
	pointer, err := p.Upload(ctx, build)
	if err != nil {
		return err
	}
	since := p.leader.Offsets().FirstEpoch
	base, err := p.Append(ctx, pointer, build)
	if err != nil {
		return err
	}
	return p.Await(ctx, since, base+protocol.Offset(b.Header.LastOffsetDelta))
}

// ownWriter implements Writer.
type ownWriter struct{ context.Context }

func (ownWriter) AskLeader(*Batch) (asked bool, _ error) { return false, nil }

func (w ownWriter) Hold(done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-w.Done():
		return w.Err()
	}
}

func (p *Partition) request(ctx context.Context) *Request {
	deadline, _ := ctx.Deadline()
	return &Request{Router: &p.local.Router, Writer: ownWriter{ctx}, Acks: AcksAll, Deadline: deadline}
}

// Upload checks a batch, stores it and returns its pointer, if the topic's route is the store. Otherwise it returns
// nil. It calls build just before each attempt.
func (p *Partition) Upload(ctx context.Context, build func() []byte) (pointer []byte, err error) {
	if p.topic.route != toStore {
		return nil, nil
	}
	var prepared []byte
	err = p.request(ctx).withChecker(&p.topic, func(c batch.Checker) (err error) {
		prepared, err = p.leader.Prepare(build(), new(batch.Header), c, new(log.AppendInfo))
		return err
	})
	if err != nil {
		return nil, err
	}
	pointer, err = p.local.Upload(ctx, p.id, prepared)
	if ctx.Err() != nil {
		return nil, protocol.Errorf(kerr.KafkaStorageError, "the object store has not taken the message in time")
	}
	return pointer, err
}

// Append appends a pointer from Upload. Without one, it checks and appends the batch that build returns.
func (p *Partition) Append(ctx context.Context, pointer []byte, build func() []byte) (base protocol.Offset, err error) {
	var info log.AppendInfo
	if pointer != nil {
		err = p.leader.Append(pointer, AcksAll, log.AppendOptions{Origin: log.Pointer}, &info)
		return info.BaseOffset, err
	}
	err = p.request(ctx).withChecker(&p.topic, func(c batch.Checker) error {
		return p.leader.Append(build(), AcksAll, log.AppendOptions{Origin: log.Client, Checker: c}, &info)
	})
	return info.BaseOffset, err
}

// Await returns nil when the record at an offset may be acknowledged. since is Offsets.FirstEpoch from before its
// append.
func (p *Partition) Await(ctx context.Context, since protocol.LeaderEpoch, offset protocol.Offset) error {
	if err := AwaitCommit(ctx, p.local.Waits, p.leader, since, offset); err != nil {
		return err
	}
	return p.local.CheckNotSuperseded(p.id.ID)
}

var (
	errLeaderChanged = protocol.Errorf(kerr.RequestTimedOut,
		"the partition's leader changed before the message was acknowledged; it may still be delivered")
	errUnacknowledged = protocol.Errorf(kerr.RequestTimedOut,
		"the in-sync replicas have not acknowledged the message in time; it may still be delivered")
)

type committer interface {
	Offsets() log.Offsets
	Waiters() *purgatory.List
}

type signal chan struct{}

func (s signal) Wake() { close(s) }

// AwaitCommit waits until the high watermark passes an offset within one leadership.
func AwaitCommit(
	ctx context.Context, waits *purgatory.Purgatory, l committer, since protocol.LeaderEpoch, offset protocol.Offset,
) error {
	var waiter purgatory.Waiter
	woken := make(signal)
	waits.Start(&waiter, woken, time.Time{})
	waiter.Offset(l.Waiters(), offset+1)
	// In another leadership the offset may be another record's. A change from here on fails the waiter.
	if since == protocol.NoLeaderEpoch || l.Offsets().FirstEpoch != since {
		waiter.Finish()
		return errLeaderChanged
	}
	waiter.Arm(0)
	select {
	case <-woken:
	case <-ctx.Done():
	}
	waiter.Finish()
	switch waiter.Outcome(0) {
	case purgatory.Reached:
		return nil
	case purgatory.Failed:
		return errLeaderChanged
	}
	return errUnacknowledged
}
