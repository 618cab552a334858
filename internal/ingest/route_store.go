package ingest

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/intake"
	"ottla/internal/ingest/produce"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// Preparer is the part of a Replica that checks a batch for the object store. log.Log documents the methods.
type Preparer interface {
	AdmitStrictly(*batch.Header) error
	Prepare(records []byte, h *batch.Header, c batch.Checker, info *log.AppendInfo) ([]byte, error)
	KnowsProducer(protocol.ProducerID) bool
	HasBatch(batch.Identity) bool
}

func (r *Request) describe(b *Batch) intake.Batch {
	d := intake.Batch{Connection: r.Conn.ID(), Partition: b.ID(), Header: b.Header}
	d.Header.LeaderEpoch = b.Topic.Partitions[b.Partition].LeaderEpoch
	if d.Header.Attributes.Transactional() {
		d.TransactionalID, d.AddsPartition = string(r.TransactionalID), r.AddsPartitions
	}
	return d
}

// store validates a batch and hands it to the uploader. With acks=0 there is nothing to wait for.
func (r *Request) store(b *Batch) (pending *Pending, err error) {
	if b.Options.StrictProducerLimit {
		if err := b.Replica.AdmitStrictly(&b.Header); err != nil {
			return nil, err
		}
	}
	var prepared []byte
	err = r.withChecker(&b.Topic, func(c batch.Checker) (err error) {
		prepared, err = b.Replica.Prepare(b.Records, &b.Header, c, &b.Info)
		return err
	})
	if err != nil {
		return nil, err
	}
	d := r.describe(b)
	d.Records, d.Unacknowledged = prepared, r.Acks == AcksNone
	if conn := r.Conn; d.Unacknowledged {
		d.Done = func(result produce.Result) {
			if result.Err != nil {
				conn.Abort(result.Err)
			}
		}
	} else {
		pending = &Pending{topic: b.Topic.ID}
		d.Done = pending.finish
	}
	if err := r.offer(r.Router.Diskless.Submit, b.Replica, d); err != nil {
		return nil, err
	}
	return pending, nil
}

// awaitStored returns when a batch can be appended without overtaking the diskless ones of its connection.
func (r *Request) awaitStored(b *Batch) error {
	if !b.Parsed {
		return nil
	}
	return r.offer(r.Router.Diskless.Bypass, b.Replica, r.describe(b))
}

// offer calls a method of intake.Writer until that has decided.
func (r *Request) offer(method func(intake.Batch) (<-chan struct{}, error), replica Replica, d intake.Batch) error {
	continues := d.Header.HasProducer() && d.Header.BaseSequence > 0 && r.Acks != AcksNone
	for {
		d.UnknownProducer = continues && !replica.KnowsProducer(d.Header.ProducerID)
		wait, err := method(d)
		if wait == nil {
			return err
		}
		if r.Writer.Hold(wait) != nil {
			return kerr.NotLeaderForPartition // the client has gone, or the broker is stopping
		}
	}
}

// Refused keeps a producer's later batches from overtaking one that it will retry.
func (r *Request) Refused(b *Batch, err error) {
	if b.Topic.route != toLog && b.Parsed && b.Partition >= 0 && int(b.Partition) < len(b.Topic.Partitions) {
		r.Router.Diskless.Refused(r.describe(b), err)
	}
}

// confirmRefusal returns a check's refusal, or a retriable error while an earlier attempt of the batch may succeed.
//
// A verdict can change while a diskless batch is on its way to the log. If its retry were refused for good, the
// producer would take stored records for lost, and might give their sequence to other records. The leader appends a
// batch only in the leader epoch in which a broker has received it. Within an epoch, a client writes to its zone's
// replica or to the leader, so those two know of every attempt.
func (r *Request) confirmRefusal(b *Batch, refusal error) error {
	if len(b.Info.RecordErrors) == 0 || !b.Header.HasProducer() || r.Acks == AcksNone {
		return refusal
	}
	err := r.findAttempt(b)
	if err == nil {
		return refusal
	}
	b.Info.RecordErrors = b.Info.RecordErrors[:0]
	if protocol.ErrorCode(err) == protocol.ErrorCode(produce.ErrEarlierBatch) {
		return produce.ErrEarlierBatch
	}
	return kerr.NotLeaderForPartition // producers do not expect the errors about leader epochs
}

func (r *Request) findAttempt(b *Batch) error {
	if r.Router.Diskless.Holds(b.ID(), b.Header.Identity()) {
		return produce.ErrEarlierBatch
	}
	if asked, err := r.Writer.AskLeader(b); asked {
		return err
	}
	return r.Router.CheckNoAttempt(b.Replica, b.ID(), b.Topic.Partitions[b.Partition].LeaderEpoch, b.Header.Identity())
}

// CheckNoAttempt returns nil if the leader is in the epoch, and has neither accepted nor appended the batch.
func (r *Router) CheckNoAttempt(
	leader Replica, id protocol.TopicIDPartition, epoch protocol.LeaderEpoch, b batch.Identity,
) error {
	if _, _, err := leader.EpochEnd(epoch, epoch); err != nil {
		return err
	}
	if r.Diskless.Holds(id, b) || leader.HasBatch(b) { // in the order of a batch's way
		return produce.ErrEarlierBatch
	}
	return nil
}
