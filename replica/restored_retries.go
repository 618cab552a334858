package replica

// This file compares a producer's batches with those that it wrote before its topic was deleted. See package lookalike.

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/meta/lookalike"
	"ottla/internal/meta/topicrestore"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// originalsTimeout bounds how long a Produce request waits for tiered storage.
const originalsTimeout = 10 * time.Second

// latestRestore returns nil for a topic that was never restored. A topic from the backup needs no epochs, because its
// producers have other ids in the log.
func latestRestore(img *image.Image, t *image.Topic) *topicrestore.Return {
	back := img.Return(t.ID)
	if back.Epochs == nil && img.RestoreOrigin(t.ID) == nil {
		return nil
	}
	return new(back)
}

// appendRestored is appendIn for a restored topic. A batch that may or may not be a retry is stored and reported,
// because leaving it out could lose records.
func (p *Partition) appendRestored(
	epoch protocol.LeaderEpoch, records []byte, acks int16, o log.AppendOptions, info *log.AppendInfo,
) error {
	var h batch.Header
	whole, err := batch.Single(records, &h)
	if err != nil || !h.HasProducer() || !p.mayHaveOriginals(h.ProducerID) || !batch.CheckCRC(whole) {
		return p.appendIn(epoch, records, acks, o, info)
	}
	leader := &TableLeader{partition: p, epoch: epoch}
	_, latest, err := leader.window(h.ProducerID)
	if err != nil {
		return err
	}
	fromBackup := len(latest) > 0 && latest[0].ProducerID != h.ProducerID
	if len(latest) == 0 || !(fromBackup || p.mayHaveOriginals(h.ProducerID)) { // another attempt may have been appended
		return p.appendIn(epoch, records, acks, o, info)
	}
	end := latest[len(latest)-1].NextOffset()
	likeness, matches, err := leader.compare(latest, &h, whole)
	switch {
	case err != nil:
		return err
	case likeness == lookalike.Identical: // the log would not know it by an id from the backup
		*info = log.AppendInfo{
			Duplicate: true, BaseOffset: matches[0].BaseOffset, NextOffset: matches[0].NextOffset(),
			LogAppendTime: matches[0].MaxTimestamp, LogStartOffset: p.log.LogStartOffset(),
		}
		return nil
	case likeness == lookalike.Unrelated && h.BaseSequence > 0 && len(matches) > 0 && !fromBackup:
		return protocol.Errorf(kerr.OutOfOrderSequenceNumber, "producer %d has written other records with sequence %d "+
			"before %s was restored", h.ProducerID, h.BaseSequence, p.log.TopicPartition())
	}
	o.RestartsAt = end
	err = p.appendIn(epoch, records, acks, o, info)
	if err == nil && likeness != lookalike.Unrelated && !info.Duplicate {
		p.reportPossibleDouble(h.ProducerID, info.BaseOffset)
	}
	return err
}

// mayHaveOriginals reports whether a producer is unknown, or has batches from before the restore among its latest.
// The leader epochs tell. The log forgets those of deleted records, so the time of the append decides for these.
func (p *Partition) mayHaveOriginals(id protocol.ProducerID) bool {
	oldest, byMs := p.log.OldestKnownBatch(id)
	restore := p.log.Config().Restore
	switch {
	case oldest == protocol.NoOffset:
		return true
	case restore.Ms == 0:
		return false
	case oldest < p.log.LogStartOffset():
		return byMs <= restore.Ms
	}
	_, end := p.log.EpochEnd(restore.Epoch - 1)
	return end == protocol.NoOffset || oldest < end // NoOffset: no later epoch has begun
}

// compare returns how like a client's batch is to its producer's latest, and those of them that may be its original.
func (t *TableLeader) compare(
	latest []batch.Header, h *batch.Header, whole []byte,
) (likeness lookalike.Likeness, matches []batch.Header, _ error) {
	matches = slices.DeleteFunc(latest, func(b batch.Header) bool { return !lookalike.MayBeOriginal(&b, h) })
	if len(matches) == 0 {
		return lookalike.Unrelated, nil, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), originalsTimeout)
	defer cancel()
	originals, err := t.originals(ctx, matches)
	if err != nil {
		return likeness, nil, protocol.Errorf(kerr.NotLeaderForPartition, "cannot tell yet whether %s has this "+
			"batch of producer %d: %v", t.partition.log.TopicPartition(), h.ProducerID, err)
	}
	if len(originals) == 0 { // all are aborted
		return lookalike.Unrelated, nil, nil
	}
	likeness, err = lookalike.Closest(originals, h, whole)
	if err != nil {
		err = protocol.Errorf(kerr.InvalidRecord, "cannot read the batch of producer %d: %v", h.ProducerID, err)
	}
	return likeness, matches, err
}
