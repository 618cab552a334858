package replica

// This file recognises a producer's retry across the deletion of its topic. The rule:
//
// A batch is a retry if one of its producer's last five batches in the partition has the same epoch, sequences and
// records, with their timestamps. Every other batch is stored.
//
// Kafka compares only the sequences. They prove nothing here, because librdkafka counts from 0 again in a partition
// that it has seen vanish.

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// RestoredProducerBit is set in the producer ids of batches that come from the backup. No cluster hands out such an
// id. The original producers may still be running, and have written much more since.
const RestoredProducerBit protocol.ProducerID = 1 << 62

// maxInFlight is how many batches of a producer may be unanswered in one partition.
const maxInFlight = 5

// searchBytes is how far a merge searches the log for the last batches of a transaction.
const searchBytes = 16 << 20

// compare takes a stored batch and one that a producer has sent. Either may be a pointer, which has only the header
// and the CRC of its batch. hasRecords is false if that, or compaction, hides a difference.
func compare(stored, sent []byte) (sameTime, sameRecords, hasRecords bool, _ error) {
	var a, b batch.Header
	if err := cmp.Or(batch.ParseHeader(stored, &a), batch.ParseHeader(sent, &b)); err != nil {
		return false, false, false, err
	}
	sameTime = a.BaseTimestamp == b.BaseTimestamp
	switch {
	case a.Attributes.Pointer():
		err := cmp.Or(batch.OriginalHeader(stored, &a), batch.OriginalHeader(sent, &b))
		return sameTime, a.CRC == b.CRC, false, err
	case b.Attributes.Pointer():
		err := batch.OriginalHeader(sent, &b)
		return sameTime, batch.ChecksumUnder(stored, &b) == b.CRC, false, err
	}
	stored, storedErr := batch.Recompress(stored, batch.None, batch.DefaultLevel, batch.MaxDecompressed)
	sent, sentErr := batch.Recompress(sent, batch.None, batch.DefaultLevel, batch.MaxDecompressed)
	if err := cmp.Or(storedErr, sentErr); err != nil {
		return false, false, false, err
	}
	return sameTime, bytes.Equal(stored[batch.HeaderSize:], sent[batch.HeaderSize:]), a.Count > a.LastOffsetDelta, nil
}

func hasSameSequences(a, b *batch.Header) bool {
	return a.ProducerEpoch == b.ProducerEpoch && a.BaseSequence == b.BaseSequence &&
		a.LastOffsetDelta == b.LastOffsetDelta
}

// findOriginal applies the rule. Without an original, mayRepeat says that the batch may still repeat stored records. A
// producer that raises its epoch sends its unanswered ones again, and KafkaJS and sarama give a retry new timestamps.
func (r *Reader) findOriginal(
	latest []batch.Header, h *batch.Header, whole []byte,
) (original *batch.Header, mayRepeat bool, _ error) {
	for _, stored := range latest {
		sameSequences := hasSameSequences(&stored, h)
		beginsEpoch := stored.ProducerEpoch < h.ProducerEpoch && h.BaseSequence == 0 && !h.Attributes.Transactional()
		if !sameSequences && !beginsEpoch {
			continue
		}
		b, err := r.storedBatch(stored.BaseOffset, h.Attributes.Pointer())
		var sameTime, sameRecords, hasRecords bool
		if b != nil {
			sameTime, sameRecords, hasRecords, err = compare(b, whole)
		}
		switch {
		case err != nil:
			return nil, false, err
		case beginsEpoch:
			mayRepeat = mayRepeat || sameTime
		case sameRecords && sameTime:
			return &stored, false, nil
		default:
			mayRepeat = sameRecords || !hasRecords
		}
	}
	return nil, mayRepeat, nil
}

// storedBatch returns the batch at an offset, or nil if it is deleted or aborted. It does not wait for the object
// store. The error is then one that producers retry, and the read goes on meanwhile.
func (r *Reader) storedBatch(at protocol.Offset, keepPointer bool) (stored []byte, _ error) {
	offsets := r.partition.Offsets()
	if at < offsets.LogStart {
		return nil, nil
	}
	s := scan{reader: r, next: at, to: at + 1, stable: offsets.HighWatermark, unresolved: keepPointer}
	s.visit = func(_ batch.Header, whole []byte, visible bool) bool {
		if visible {
			stored = slices.Clone(whole)
		}
		return false
	}
	var err error = kerr.OffsetNotAvailable
	if at < offsets.HighWatermark {
		err = s.read()
	}
	if err != nil {
		return nil, protocol.Errorf(kerr.NotLeaderForPartition, "cannot tell yet whether the batch repeats the one at "+
			"offset %d of %s: %v", at, r.partition.log.TopicPartition(), err)
	}
	return stored, nil
}

// latestBatches is log.Log.LatestBatches, with those that have come from the backup. They count until the producer
// has written five more, or has gone back in its sequence.
func (p *Partition) latestBatches(
	id protocol.ProducerID, below protocol.Offset,
) (protocol.ProducerEpoch, []batch.Header, error) {
	restoredEpoch, restored, err := p.log.LatestBatches(id|RestoredProducerBit, math.MaxInt64)
	if err != nil || len(restored) == 0 {
		epoch, latest, ownErr := p.log.LatestBatches(id, below)
		return epoch, latest, cmp.Or(err, ownErr)
	}
	epoch, own, err := p.log.LatestBatches(id, math.MaxInt64)
	if epoch == protocol.NoProducerEpoch {
		return restoredEpoch, restored, err
	}
	goesOn := epoch == restoredEpoch && len(own) > 0 && own[0].BaseSequence > restored[len(restored)-1].LastSequence()
	if goesOn && len(own) < maxInFlight {
		return epoch, append(restored, own...), nil
	}
	return p.log.LatestBatches(id, below)
}

// appendRestored is appendIn for a topic that shares its name with another. A producer from before a restore may have
// counted from 0 again, or gone on in that other topic.
func (p *Partition) appendRestored(
	u *undo, epoch protocol.LeaderEpoch, records []byte, acks int16, o log.AppendOptions, info *log.AppendInfo,
) error {
	if time.Now().UnixMilli() < u.heldUntilMs {
		return protocol.Errorf(kerr.NotLeaderForPartition, "a restored topic is taking the place of %s", p.name)
	}
	var h batch.Header
	whole, err := batch.Single(records, &h)
	if err != nil || !h.HasProducer() {
		return p.appendIn(epoch, records, acks, o, info)
	}
	below := u.restoredEnd(p)
	producerEpoch, latest, err := p.latestBatches(h.ProducerID, below)
	if err != nil {
		return err
	}
	if producerEpoch == protocol.NoProducerEpoch && p.mayOvertake(&h) {
		return log.ErrMayOvertake
	}
	if len(latest) == 0 || !batch.CheckCRC(whole) {
		return p.appendIn(epoch, records, acks, o, info)
	}
	last := latest[len(latest)-1]
	isLater := func(b batch.Header) bool { return b.ProducerID == h.ProducerID && b.BaseOffset >= below }
	latest = slices.DeleteFunc(latest, isLater)
	original, mayRepeat, err := (&Reader{p, epoch}).findOriginal(latest, &h, whole)
	if err != nil {
		return err
	}
	if original != nil {
		*info = log.AppendInfo{
			Duplicate: true, BaseOffset: original.BaseOffset, NextOffset: original.NextOffset(),
			LogAppendTime: original.MaxTimestamp, LogStartOffset: p.log.LogStartOffset(),
		}
		return nil
	}
	looksStored := slices.ContainsFunc(latest, func(b batch.Header) bool { return hasSameSequences(&b, &h) })
	isAhead := h.ProducerEpoch > last.ProducerEpoch || h.BaseSequence > last.LastSequence()
	if looksStored || (last.BaseOffset < below && (isAhead || h.BaseSequence == 0)) {
		o.RestartsAt = last.NextOffset()
	}
	takesAnySequence := o.RestartsAt > 0 || last.ProducerID&RestoredProducerBit != 0
	isNext := h.ProducerEpoch == last.ProducerEpoch && h.BaseSequence == last.LastSequence()+1
	if takesAnySequence && !isNext && p.mayOvertake(&h) {
		return log.ErrMayOvertake
	}
	err = p.appendIn(epoch, records, acks, o, info)
	if err == nil && mayRepeat && !info.Duplicate {
		p.reportPossibleDouble(h.ProducerID, info.BaseOffset)
	}
	return err
}

// mayOvertake takes a batch whose predecessor the partition lacks. That may have gone to another topic of the name, or
// to none, and still be unanswered. Its retry would then be out of order. So the batch is refused until its producer
// repeats one, which it does from the oldest on.
func (p *Partition) mayOvertake(h *batch.Header) bool {
	return h.BaseSequence > 0 && p.log.PostponeFirst(h)
}

// IsRetry reports whether a batch of another topic repeats one of this partition. If not, the caller must append it at
// the offset at.
func (r *Reader) IsRetry(ctx context.Context, h *batch.Header, whole []byte, at protocol.Offset) (bool, error) {
	epoch, latest, err := r.partition.latestBatches(h.ProducerID, math.MaxInt64)
	if err == nil && h.ProducerEpoch < epoch { // the marker of its transaction has emptied the window
		latest, err = r.searchSequence(ctx, h)
	}
	if err != nil {
		return false, err
	}
	original, mayRepeat, err := r.findOriginal(latest, h, whole)
	if mayRepeat {
		r.partition.reportPossibleDouble(h.ProducerID, at)
	}
	return original != nil, cmp.Or(err, r.check())
}

// searchSequence looks backwards for the batch that has the producer and sequences of h. If that may lie beyond
// searchBytes, it returns one that cannot be read.
func (r *Reader) searchSequence(ctx context.Context, h *batch.Header) (found []batch.Header, err error) {
	offsets, isOver, read := r.partition.Offsets(), false, 0
	for end, step := offsets.LastStable, protocol.Offset(8); end > offsets.LogStart && !isOver; step *= 2 {
		from := max(offsets.LogStart, end-step)
		err = r.Scan(ctx, from, end, func(b batch.Header, _ []byte, _ bool) bool {
			read += b.Size()
			if b.ProducerID&^RestoredProducerBit == h.ProducerID && !b.Attributes.Control() {
				isOver = isOver || b.ProducerEpoch < h.ProducerEpoch || b.BaseSequence <= h.BaseSequence
				if hasSameSequences(&b, h) {
					found = []batch.Header{b}
				}
			}
			return read <= searchBytes
		})
		if err != nil || found != nil {
			break
		}
		if read > searchBytes {
			unseen := *h
			unseen.BaseOffset = protocol.NoOffset
			return []batch.Header{unseen}, nil
		}
		end = from
	}
	return found, err
}
