package replica

// This file finds the stored batches of which another may be a retry.

import (
	"cmp"
	"context"
	"math"
	"slices"

	"ottla/internal/meta/lookalike"
	"ottla/log/batch"
	"ottla/protocol"
)

// tailBytes is how far a search goes back for a transaction's last batches.
const tailBytes = 16 << 20

// window is log.Log.LatestBatches, also for a producer whose batches have come from the backup.
func (t *TableLeader) window(id protocol.ProducerID) (known batch.Identity, latest []batch.Header, err error) {
	for _, known.ProducerID = range [...]protocol.ProducerID{id, id | lookalike.RestoredProducerBit} {
		known.ProducerEpoch, latest, err = t.partition.log.LatestBatches(known.ProducerID)
		if err != nil || known.ProducerEpoch != protocol.NoProducerEpoch {
			break
		}
	}
	return known, latest, cmp.Or(err, t.check())
}

// Originals returns the latest batches of a producer below an offset of which h, from another log, may be a retry. It
// may wait for tiered storage.
func (t *TableLeader) Originals(
	ctx context.Context, h *batch.Header, below protocol.Offset,
) ([]lookalike.Print, error) {
	known, latest, err := t.window(h.ProducerID)
	if err == nil && h.Attributes.Transactional() && h.ProducerEpoch < known.ProducerEpoch {
		// The marker of h's transaction has raised the epoch, and so emptied the window.
		latest, err = t.searchTransaction(ctx, known.ProducerID, h, below)
	}
	if err != nil {
		return nil, err
	}
	start := t.partition.log.LogStartOffset() // a merge must not leave out the only copy
	return t.originals(ctx, slices.DeleteFunc(latest, func(b batch.Header) bool {
		isDeleted := b.BaseOffset != protocol.NoOffset && b.LastOffset() < start
		return isDeleted || b.BaseOffset >= below || !lookalike.MayBeOriginal(&b, h)
	}))
}

// searchTransaction looks backwards through the local log for the batch of a producer with retry's sequences, and
// returns its stub. If that may lie beyond the search, the stub has neither offset nor timestamp.
func (t *TableLeader) searchTransaction(
	ctx context.Context, id protocol.ProducerID, retry *batch.Header, below protocol.Offset,
) (found []batch.Header, _ error) {
	offsets := t.partition.Offsets()
	start, end := max(offsets.LogStart, t.partition.log.LocalStartOffset()), min(below, offsets.HighWatermark)
	isOver, read := false, 0
	for step := protocol.Offset(8); end > start && read <= tailBytes && !isOver; step *= 2 {
		from := max(start, end-step)
		err := t.scan(ctx, from, end, offsets.HighWatermark, func(h batch.Header, _ []byte, _ bool) bool {
			from, read = min(from, h.BaseOffset), read+h.Size()
			if h.ProducerID == id && h.ProducerEpoch == retry.ProducerEpoch && !h.Attributes.Control() {
				isOver = isOver || h.BaseSequence <= retry.BaseSequence
				if h.BaseSequence == retry.BaseSequence {
					h.Count, h.BaseTimestamp = 0, protocol.NoTimestamp
					found = append(found, h)
				}
			}
			return read <= tailBytes
		})
		if err != nil {
			return nil, err
		}
		end = from
	}
	if len(found) == 0 && (read > tailBytes || (!isOver && end > offsets.LogStart)) {
		unseen := *retry
		unseen.BaseOffset, unseen.Count = protocol.NoOffset, 0
		unseen.BaseTimestamp, unseen.MaxTimestamp = protocol.NoTimestamp, math.MinInt64 // equal to no batch's
		found = append(found, unseen)
	}
	return found, nil
}

func (t *TableLeader) originals(ctx context.Context, stubs []batch.Header) (prints []lookalike.Print, _ error) {
	for i := range stubs {
		stored, found, err := t.printOf(ctx, &stubs[i])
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
	if err != nil || last < offsets.LogStart || stub.BaseOffset == protocol.NoOffset {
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
