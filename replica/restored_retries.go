package replica

// This file compares a producer's batches with those that it wrote before its topic was deleted. See package lookalike.

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/meta/lookalike"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// originalsTimeout bounds how long a Produce request waits for tiered storage.
const originalsTimeout = 10 * time.Second

// PossibleDouble is a batch in a restored topic that was stored although it may be a retry.
type PossibleDouble struct {
	Partition   protocol.TopicPartition
	First, Last protocol.Offset
	At          time.Time
}

// PossibleDouble returns the latest one that this process has appended, or nil.
func (m *Manager) PossibleDouble() *PossibleDouble { return m.possibleDouble.Load() }

// restoredEpochs returns each partition's first leader epoch since the topic's latest restore, or nil for a topic that
// was never restored. A topic from the backup needs no epochs, because its producers have other ids in the log.
func restoredEpochs(img *image.Image, t *image.Topic) *[]protocol.LeaderEpoch {
	epochs := img.Return(t.ID).Epochs
	if epochs == nil && img.RestoreOrigin(t.ID) == nil {
		return nil
	}
	return new(epochs)
}

// appendRestored is appendIn for a restored topic. A batch that may or may not be a retry is stored and reported,
// because leaving it out could lose records.
func (p *Partition) appendRestored(
	epoch protocol.LeaderEpoch, records []byte, acks int16, o log.AppendOptions, info *log.AppendInfo,
) error {
	var h batch.Header
	isIdempotent := batch.ParseHeader(records, &h) == nil && h.HasProducer()
	if !isIdempotent || (h.BaseSequence != 0 && p.log.KnowsProducer(h.ProducerID)) {
		return p.appendIn(epoch, records, acks, o, info)
	}
	leader := &TableLeader{partition: p, epoch: epoch}
	latest, err := leader.latestBatches(h.ProducerID)
	if err != nil {
		return err
	}
	if len(latest) == 0 || !p.predatesRestore(&latest[len(latest)-1]) {
		return p.appendIn(epoch, records, acks, o, info)
	}
	ctx, cancel := context.WithTimeout(context.Background(), originalsTimeout)
	defer cancel()
	originals, err := leader.originals(ctx, latest, &h)
	if err != nil {
		return protocol.Errorf(kerr.NotLeaderForPartition,
			"cannot tell yet whether %s has this batch of producer %d: %v", p.log.TopicPartition(), h.ProducerID, err)
	}
	likeness, err := lookalike.Closest(originals, &h, records)
	if err != nil {
		return protocol.Errorf(kerr.CorruptMessage, "cannot read the batch of producer %d: %v", h.ProducerID, err)
	}
	if likeness == lookalike.Identical { // the log would not know it by an id from the backup
		stored := latest[slices.IndexFunc(latest, func(b batch.Header) bool { return lookalike.MayBeOriginal(&b, &h) })]
		*info = log.AppendInfo{
			Duplicate: true, BaseOffset: stored.BaseOffset, NextOffset: stored.NextOffset(),
			LogAppendTime: stored.MaxTimestamp, LogStartOffset: p.log.LogStartOffset(),
		}
		return nil
	}
	o.RestartsAt = latest[len(latest)-1].NextOffset()
	err = p.appendIn(epoch, records, acks, o, info)
	if err == nil && likeness != lookalike.Unrelated && !info.Duplicate {
		p.reportPossibleDouble(h.ProducerID, info)
	}
	return err
}

func (p *Partition) predatesRestore(stored *batch.Header) bool {
	if stored.ProducerID&lookalike.RestoredProducerBit != 0 {
		return true
	}
	epochs, n := p.restoredEpochs.Load(), int(p.log.TopicPartition().Partition)
	if epochs == nil || n >= len(*epochs) {
		return false
	}
	_, end := p.log.EpochEnd((*epochs)[n] - 1)
	return end == protocol.NoOffset || stored.BaseOffset < end // NoOffset: no later epoch has begun
}

func (p *Partition) reportPossibleDouble(id protocol.ProducerID, info *log.AppendInfo) {
	d := &PossibleDouble{p.log.TopicPartition(), info.BaseOffset, info.NextOffset - 1, time.Now()}
	p.manager.possibleDouble.Store(d)
	p.manager.logger.Warn("stored a batch that may repeat records from before the topic was restored",
		slog.String("partition", d.Partition.String()), slog.Int64("first_offset", int64(d.First)),
		slog.Int64("last_offset", int64(d.Last)), slog.Int64("producer_id", int64(id)))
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
	for len(latest) > 0 && latest[len(latest)-1].BaseOffset >= below {
		latest = latest[:len(latest)-1]
	}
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

// printOf reads one of a producer's latest batches, also in an open transaction. It finds none that is deleted or
// aborted, because a copy of that doubles nothing.
func (t *TableLeader) printOf(ctx context.Context, stub *batch.Header) (p lookalike.Print, found bool, _ error) {
	offsets, err := t.Offsets()
	last := stub.LastOffset()
	if err != nil || last < offsets.LogStart {
		return p, false, err
	}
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
