package replica

// This file compares a producer's batches with those that it wrote before its topic was deleted. See package lookalike.

import (
	"cmp"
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
	latest, err := leader.latestBatches(h.ProducerID)
	if err != nil {
		return err
	}
	fromBackup := len(latest) > 0 && latest[0].ProducerID != h.ProducerID
	if len(latest) == 0 || !(fromBackup || p.mayHaveOriginals(h.ProducerID)) { // another attempt may have been appended
		return p.appendIn(epoch, records, acks, o, info)
	}
	end := latest[len(latest)-1].NextOffset()
	latest = slices.DeleteFunc(latest, func(b batch.Header) bool { return !lookalike.MayBeOriginal(&b, &h) })
	likeness, found, err := leader.compare(latest, &h, whole)
	switch {
	case err != nil:
		return err
	case likeness == lookalike.Identical && fromBackup: // the log does not know it by that id
		*info = log.AppendInfo{
			Duplicate: true, BaseOffset: latest[0].BaseOffset, NextOffset: latest[0].NextOffset(),
			LogAppendTime: latest[0].MaxTimestamp, LogStartOffset: p.log.LogStartOffset(),
		}
		return nil
	case likeness == lookalike.Unrelated && h.BaseSequence > 0 && found && !fromBackup:
		return protocol.Errorf(kerr.OutOfOrderSequenceNumber, "producer %d has written other records with sequence %d "+
			"before %s was restored", h.ProducerID, h.BaseSequence, p.log.TopicPartition())
	case likeness != lookalike.Identical:
		o.RestartsAt = end
	}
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

// compare returns how like a client's batch is to some of its producer's latest. found is false if all are aborted.
func (t *TableLeader) compare(
	latest []batch.Header, h *batch.Header, whole []byte,
) (likeness lookalike.Likeness, found bool, _ error) {
	if len(latest) == 0 {
		return lookalike.Unrelated, false, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), originalsTimeout)
	defer cancel()
	originals, err := t.originals(ctx, latest, h)
	if err != nil {
		return likeness, false, protocol.Errorf(kerr.NotLeaderForPartition, "cannot tell yet whether %s has this "+
			"batch of producer %d: %v", t.partition.log.TopicPartition(), h.ProducerID, err)
	}
	likeness, err = lookalike.Closest(originals, h, whole)
	if err != nil {
		err = protocol.Errorf(kerr.InvalidRecord, "cannot read the batch of producer %d: %v", h.ProducerID, err)
	}
	return likeness, len(originals) > 0, err
}

// latestBatches is log.Log.LatestBatches, also for a producer whose batches have come from the backup.
func (t *TableLeader) latestBatches(id protocol.ProducerID) ([]batch.Header, error) {
	latest, err := t.partition.log.LatestBatches(id)
	if err == nil && len(latest) == 0 {
		latest, err = t.partition.log.LatestBatches(id | lookalike.RestoredProducerBit)
	}
	return latest, cmp.Or(err, t.check())
}

// Originals returns the latest batches of a producer below an offset of which h, from another log, may be a retry. It
// may wait for tiered storage.
func (t *TableLeader) Originals(
	ctx context.Context, h *batch.Header, below protocol.Offset,
) ([]lookalike.Print, error) {
	latest, err := t.latestBatches(h.ProducerID)
	if err != nil {
		return nil, err
	}
	start := t.partition.log.LogStartOffset() // a merge must not leave out the only copy
	latest = slices.DeleteFunc(latest, func(b batch.Header) bool {
		return b.BaseOffset >= below || b.LastOffset() < start
	})
	return t.originals(ctx, latest, h)
}

func (t *TableLeader) originals(
	ctx context.Context, latest []batch.Header, h *batch.Header,
) (prints []lookalike.Print, _ error) {
	for i := range latest {
		if !lookalike.MayBeOriginal(&latest[i], h) {
			continue
		}
		stored, found, err := t.printOf(ctx, &latest[i])
		if err != nil {
			return nil, err
		}
		if found {
			prints = append(prints, stored)
		}
	}
	return prints, nil
}

// printOf reads one of a producer's latest batches, also in an open transaction. It finds none that is aborted,
// because a copy of that doubles nothing. Of a deleted or compacted one it knows only the stub.
func (t *TableLeader) printOf(ctx context.Context, stub *batch.Header) (p lookalike.Print, found bool, _ error) {
	offsets, err := t.Offsets()
	last := stub.LastOffset()
	if err != nil {
		return p, false, err
	}
	p, err = lookalike.Of(stub, nil)
	if err != nil || last < offsets.LogStart {
		return p, true, err
	}
	found = true
	var decodeErr error
	err = t.scan(ctx, last, last+1, offsets.HighWatermark, func(h batch.Header, whole []byte, visible bool) bool {
		if found = visible; found {
			p, decodeErr = lookalike.Of(&h, whole)
		}
		return false
	})
	return p, found, cmp.Or(err, decodeErr)
}

// ProducerStubs is log.Log.ProducerStubs. The stub of a first batch that may still be retried gets the original's
// lookalike.Print. Clients are waiting, so tiered storage is not asked.
func (t *TableLeader) ProducerStubs(ctx context.Context) ([]batch.Header, error) {
	stubs, err := t.partition.log.ProducerStubs()
	if err != nil {
		return nil, err
	}
	for i := range stubs {
		stub := &stubs[i]
		isReadable := stub.BaseOffset >= t.partition.log.LocalStartOffset() && !t.partition.HasPointers()
		if stub.BaseSequence != 0 || !isReadable || stub.NextOffset() > t.partition.Offsets().HighWatermark {
			continue
		}
		original, found, err := t.printOf(ctx, stub)
		if err != nil {
			return nil, err
		}
		if found {
			original.Mark(stub)
		}
	}
	return stubs, t.check()
}
