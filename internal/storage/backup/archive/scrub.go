package archive

// This file removes erased records from packs whose other records stay.

import (
	"context"
	"slices"
	"time"

	"ottla/log/batch"
	"ottla/protocol"
)

// scrubsPerRetention bounds both how long an expired record stays, and how often it makes a pack be rewritten.
const scrubsPerRetention = 2

// baseAdvance returns the clocks of the previous pass's base, which is the oldest moment, and of this one's.
func (p *pass) baseAdvance() (from, to time.Duration) {
	oldest := slices.IndexFunc(p.view.steps, func(s stepInfo) bool { return s.isMoment })
	if oldest < 0 {
		return 0, 0
	}
	steps := p.view.upTo(p.baseID)
	return p.view.steps[oldest].clock, steps[len(steps)-1].clock
}

// isScrubDue is true once in each period through which the base advances. The packs are spread over the period by
// their steps. It needs no memory, so a new coordinator neither repeats a scrub nor skips one.
func (p *pass) isScrubDue(pack Pack) bool {
	const scatter = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	period := p.policy.Retention / scrubsPerRetention
	phase := time.Duration(uint64(pack.Step) * scatter % uint64(period))
	return p.isInBase(pack) && (p.baseFrom+phase)/period != (p.baseTo+phase)/period
}

// hasErased reports whether a pack has records that have left their topic in all moments.
func (p *pass) hasErased(ctx context.Context, pack Pack, runs []storedRun) (bool, error) {
	counts := func(r Run) bool { return !slices.Contains(p.policy.Unscrubbed, r.Partition.ID) }
	if slices.ContainsFunc(runs, func(r storedRun) bool { return counts(r.Run) && p.hasExpired(pack, r.Run) }) {
		return true, nil
	}
	// A run that begins at the log start offset may do so inside a batch.
	atStart := func(r Run) bool {
		start := p.base[r.Partition].Start
		return counts(r) && start > 0 && r.From <= start
	}
	if !slices.ContainsFunc(runs, func(r storedRun) bool { return atStart(r.Run) }) {
		return false, nil
	}
	first, err := pack.read(ctx, p.o.Bucket, atStart)
	return slices.ContainsFunc(first, func(r storedRun) bool {
		_, changed := WithoutRecordsBelow(r.batches, p.base[r.Partition].Start)
		return changed
	}), err
}

// WithoutRecordsBelow returns whole batches without their records below an offset, and whether they had any. As after
// compaction, a batch that loses some keeps its offsets. One that cannot be decoded stays whole.
func WithoutRecordsBelow(batches []byte, start protocol.Offset) (_ []byte, changed bool) {
	var h batch.Header
	for batch.ParseHeader(batches, &h) == nil && h.BaseOffset < start && h.Size() <= len(batches) {
		if h.NextOffset() <= start {
			batches, changed = batches[h.Size():], true
			continue
		}
		dropped := false
		thinned, err := batch.Thin(nil, batches[:h.Size()], batch.MaxDecompressed, func(r *batch.Record) (this, later bool) {
			dropped = dropped || r.Offset < start
			return r.Offset >= start, true
		})
		if err != nil || !dropped {
			break
		}
		return append(thinned, batches[h.Size():]...), true
	}
	return batches, changed
}
