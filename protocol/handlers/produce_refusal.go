package handlers

// A schema check's verdict can change while a diskless batch is on its way to the log. If its retry were refused for
// good, the producer would take stored records for lost, and might give their sequence to other records.
//
// The leader appends such a batch only in the leader epoch in which a broker has received it. Within an epoch, a client
// writes to its zone's replica or to the leader, so those two know whether an attempt can still succeed.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/ingest/produce"
	"ottla/protocol"
)

// confirmRefusal returns the error of the batch whose header is p.header, or a retriable one in its place.
func (p *produceCall) confirmRefusal(topic *image.Topic, index int32, part Partition, refusal error) error {
	if len(p.info.RecordErrors) == 0 || !p.header.HasProducer() || p.scanner.Acks == acksNone {
		return refusal
	}
	if err := p.askAboutAttempts(topic, index, part); err != nil {
		p.info.RecordErrors = p.info.RecordErrors[:0]
		if protocol.ErrorCode(err) == protocol.ErrorCode(produce.ErrEarlierBatch) {
			return produce.ErrEarlierBatch
		}
		return kerr.NotLeaderForPartition // producers do not expect the errors about leader epochs
	}
	return refusal
}

// askAboutAttempts is checkNoAttempt for the leader and for a zone's replica.
func (p *produceCall) askAboutAttempts(topic *image.Topic, index int32, part Partition) error {
	q := leaderQuery{
		API: kmsg.Produce, Partition: protocol.TopicIDPartition{ID: topic.ID, Partition: index},
		CurrentEpoch: topic.Partitions[index].LeaderEpoch, Batch: p.header.Identity(),
	}
	var toLeader forwarding
	forwarded := p.h.forwardIfZoned(&toLeader, p.c, p.img, topic, index, q)
	if forwarded == nil {
		return p.h.checkNoAttempt(part, &q)
	}
	if p.h.Diskless.Holds(q.Partition, q.Batch) {
		return produce.ErrEarlierBatch
	}
	p.h.sendForwarded(toLeader, 0, func() {})
	if err := p.holdConnection(forwarded.ready); err != nil {
		return err
	}
	_, err := forwarded.result()
	return err
}

// checkNoAttempt returns nil if the leader is in the query's epoch, and has neither appended nor accepted its batch.
func (h *Handlers) checkNoAttempt(leader Partition, q *leaderQuery) error {
	if _, _, err := leader.EpochEnd(q.CurrentEpoch, q.CurrentEpoch); err != nil {
		return err
	}
	if h.Diskless.Holds(q.Partition, q.Batch) || leader.(preparer).HasBatch(q.Batch) { // in the order of a batch's way
		return produce.ErrEarlierBatch
	}
	return nil
}
