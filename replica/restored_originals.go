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

const (
	// maxInFlight is how many batches of a producer can be unanswered.
	maxInFlight = 5
	// tailBytes is how far a search goes back for them.
	tailBytes = 16 << 20
)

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
		known.ProducerEpoch = h.ProducerEpoch
		latest, err = t.batchesBefore(ctx, known, min(below, t.partition.Offsets().HighWatermark), h)
	}
	if err == nil {
		latest, err = t.candidates(ctx, latest, h)
	}
	if err != nil {
		return nil, err
	}
	start := t.partition.log.LogStartOffset() // a merge must not leave out the only copy
	return t.originals(ctx, slices.DeleteFunc(latest, func(b batch.Header) bool {
		return b.BaseOffset >= below || (b.BaseOffset != protocol.NoOffset && b.LastOffset() < start)
	}))
}

// candidates returns the batches that may be h's original, of a producer's latest. A window that stems from a
// snapshot has only the last one, so it looks for the others in the log.
func (t *TableLeader) candidates(ctx context.Context, latest []batch.Header, h *batch.Header) ([]batch.Header, error) {
	isShort := len(latest) > 0 && len(latest) < maxInFlight && latest[0].BaseOffset != protocol.NoOffset
	if isShort && latest[0].BaseSequence > 0 {
		first := &latest[0]
		precedes := h.ProducerEpoch == first.ProducerEpoch && h.BaseSequence < first.BaseSequence
		if precedes || (h.ProducerEpoch > first.ProducerEpoch && lookalike.MayBeOriginal(first, h)) {
			earlier, err := t.batchesBefore(ctx, first.Identity(), first.BaseOffset, h)
			if err != nil {
				return nil, err
			}
			latest = append(earlier, latest...)
		}
	}
	return slices.DeleteFunc(latest, func(b batch.Header) bool { return !lookalike.MayBeOriginal(&b, h) }), nil
}

// batchesBefore returns stubs for the last batches of a producer's epoch in the local log below an offset. If
// retry's original may lie beyond the search, a stub without offset and timestamp stands for it.
func (t *TableLeader) batchesBefore(
	ctx context.Context, of batch.Identity, end protocol.Offset, retry *batch.Header,
) (found []batch.Header, _ error) {
	offsets := t.partition.Offsets()
	start := max(offsets.LogStart, t.partition.log.LocalStartOffset())
	isWhole := func() bool { return len(found) >= maxInFlight || (len(found) > 0 && found[0].BaseSequence == 0) }
	for step, read := protocol.Offset(8), 0; end > start && read < tailBytes && !isWhole(); step *= 2 {
		var some []batch.Header
		from := max(start, end-step)
		err := t.scan(ctx, from, end, offsets.HighWatermark, func(h batch.Header, _ []byte, _ bool) bool {
			from, read = min(from, h.BaseOffset), read+h.Size()
			if h.ProducerID == of.ProducerID && h.ProducerEpoch == of.ProducerEpoch && !h.Attributes.Control() {
				h.Count, h.BaseTimestamp = 0, protocol.NoTimestamp
				some = append(some[max(0, len(some)+1-maxInFlight):], h)
			}
			return true
		})
		if err != nil {
			return nil, err
		}
		found, end = append(some, found...), from
	}
	mayPrecede := len(found) == 0 || retry.BaseSequence < found[0].BaseSequence
	if retry.ProducerEpoch == of.ProducerEpoch && mayPrecede && end > offsets.LogStart && !isWhole() {
		unseen := *retry
		unseen.BaseOffset, unseen.Count = protocol.NoOffset, 0
		unseen.BaseTimestamp, unseen.MaxTimestamp = protocol.NoTimestamp, math.MinInt64 // equal to no batch's
		return append([]batch.Header{unseen}, found...), nil
	}
	return found[max(0, len(found)-maxInFlight):], nil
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
