package ingest

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/produce"
	"ottla/log/batch"
	"ottla/protocol"
)

// forwardTime is the longest that a forwarded batch is on its way.
const forwardTime = 30 * time.Second

// AdmitTransactional comes before a partition is added to a transaction. A mirror refuses or holds a transactional
// batch, and never takes it.
func (r *Request) AdmitTransactional(b *Batch) (err error) {
	if b.Topic.FromMirror {
		_, err = r.offerToMirror(b)
	}
	return err
}

// offerToMirror takes a batch for a topic that a mirror has created, and waits while the topic is being promoted.
// It returns nil, nil if the batch is to be written in this cluster.
func (r *Request) offerToMirror(b *Batch) (*Pending, error) {
	t := &b.Topic
	if b.Parsed {
		if err := t.img.CheckProducerID(t.ID, b.Header.ProducerID); err != nil {
			return nil, err
		}
	}
	if r.Router.Mirror == nil || !t.img.MirroredTopic(t.ID).Mirrored() {
		return nil, nil
	}
	pending := &Pending{topic: t.ID, done: make(chan struct{})}
	offer := produce.Request{
		Partition: b.ID(), Records: b.Records, Deadline: r.Deadline, Connection: r.Conn,
		Unacknowledged: r.Acks == AcksNone, Await: r.Writer.Hold, FrameBytes: r.FrameBytes, Done: pending.finish,
	}
	if r.Conn == nil {
		offer.Connection = pending // the broker's own writers have one batch under way
	}
	if offer.Unacknowledged && !r.pinned {
		offer.PinnedBytes = r.FrameBytes // during Await
	}
	err := r.withChecker(t, func(c batch.Checker) error {
		offer.Checker = c
		if offer.Unacknowledged || r.Deadline.IsZero() {
			offer.Deadline = time.Now().Add(forwardTime)
		}
		return r.Router.Mirror(offer)
	})
	if rejected, ok := errors.AsType[*batch.RecordErrors](err); ok {
		b.Info.RecordErrors = append(b.Info.RecordErrors, rejected.Records...)
	}
	switch err {
	case nil:
		r.pinned = true
		return pending, nil
	case produce.ErrPromoted:
		return nil, nil
	}
	return nil, DeletedMeanwhile(err)
}

// afterPromotion makes the refusal of a sequence retriable while the producer may have yet to retry the batches that
// were forwarded before a promotion.
func (r *Request) afterPromotion(topic protocol.TopicID, err error) error {
	if r.Transactional || !errors.Is(err, kerr.OutOfOrderSequenceNumber) {
		return err
	}
	t := r.Router.Image().MirroredTopic(topic) // which may show the promotion later than the log
	if t != nil && (t.Mirrored() || time.Since(time.UnixMilli(t.SinceMs)).Abs() < forwardTime) {
		return produce.ErrEarlierBatch
	}
	return err
}
