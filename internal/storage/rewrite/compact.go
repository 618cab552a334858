package rewrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"ottla/internal/storage/object"
	"ottla/internal/storage/sabotage"
	"ottla/log/batch"
	"ottla/log/compact"
	"ottla/log/segment"
	"ottla/protocol"
)

const (
	defaultMapBytes = 128 << 20
	// postponeMs is how long tombstones wait that a pass could not remove although they were due.
	postponeMs = 24 * 60 * 60 * 1000
)

// compaction is one pass over a partition's objects.
type compaction struct {
	*job
	scratch *scratch
	options compact.Options
	keys    *compact.OffsetMap
	// keys has the last offset of each key from the cleaned offset up to covered.
	covered protocol.Offset
	// committed is the cleaned offset in the catalog.
	committed protocol.Offset
}

func (j *job) compact(ctx context.Context) (err error) {
	c := compaction{job: j, committed: j.cleaned, keys: compact.NewOffsetMap(cmp.Or(j.MapBytes, defaultMapBytes))}
	if c.scratch, err = newScratch(j.FS, j.ScratchDir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.scratch.remove()) }()
	// Producers stays empty: the footers have their state, so no batch has to stay for its sake.
	nowMs := max(j.nowMs, time.Now().UnixMilli())
	c.options = compact.Options{
		Now: nowMs, DeleteRetention: min(j.deleteRetentionMs, math.MaxInt64/2), MaxDecompressed: batch.MaxDecompressed,
		End: math.MaxInt64, HorizonLag: j.horizonLagMs,
	}
	if err := c.mapKeys(ctx); err != nil {
		return err
	}
	ranges := c.Ranges
	for len(ranges) > 0 && ranges[len(ranges)-1].Base >= c.covered {
		ranges = ranges[:len(ranges)-1]
	}
	if err := c.survey(ctx, ranges); err != nil {
		return err
	}
	// Oldest first: a tombstone goes only when the values before it are gone for good.
	pass := compact.NewPass(c.keys, c.covered, c.options)
	for _, r := range ranges {
		if r.DataSize == 0 || r.Next <= j.cleaned && r.TombstonesDueMs == 0 && sabotage.On(sabotage.SkipCleanObjects) {
			continue
		}
		if err := c.clean(ctx, pass, r); err != nil {
			return err
		}
	}
	if c.covered > c.committed {
		return c.Commit(nil, nil, c.covered)
	}
	return nil
}

// mapKeys reads the dirty records into the key map, as far as they fit, and sets covered.
func (c *compaction) mapKeys(ctx context.Context) error {
	from := max(c.cleaned, c.Ranges[0].Base)
	for _, r := range c.Ranges {
		if r.Next <= from || r.DataSize == 0 {
			continue
		}
		f, err := c.readFooter(ctx, r)
		if err != nil {
			return err
		}
		o, full := c.options, false
		o.Aborted = f.Aborted
		err = c.eachSegment(ctx, f, from, func(s *segment.Segment, end protocol.Offset) (more bool, err error) {
			c.covered, full, err = compact.Build(ctx, c.keys, []*segment.Segment{s}, max(from, s.Base()), end, o)
			return !full, err
		})
		switch {
		case err != nil:
			return err
		case full && c.covered == from:
			return fmt.Errorf("the key map of %d bytes is too small for the record at offset %d", c.keys.Bytes(), from)
		case full:
			// A batch has one delete horizon. If that were set now, it would begin too early for the
			// batch's tombstones that the map does not cover.
			if base := batchBase(c.block, c.covered); base > from {
				c.covered = base
			}
			return nil
		}
	}
	c.covered = c.Ranges[len(c.Ranges)-1].Next
	return nil
}

// batchBase returns the base offset of the batch of a checked block that contains offset, or else offset.
func batchBase(block []byte, offset protocol.Offset) protocol.Offset {
	var h batch.Header
	for ; len(block) > 0 && batch.ParseHeader(block, &h) == nil; block = block[h.Size():] {
		if h.NextOffset() > offset {
			return min(h.BaseOffset, offset)
		}
	}
	return offset
}

// survey collects the aborted transactions of the objects, and finds the plan's last batch. That one stays,
// without records if need be, so that a consumer can reach the end of the partition.
func (c *compaction) survey(ctx context.Context, ranges []object.Range) error {
	for i, r := range ranges {
		if r.DataSize == 0 {
			continue
		}
		f, err := c.readFooter(ctx, r)
		if err != nil {
			return err
		}
		for _, a := range f.Aborted {
			// A footer speaks only for its object: a later marker may have been lost and written again.
			a.Last = min(a.Last, r.Next)
			c.options.Aborted = append(c.options.Aborted, a)
		}
		if !slices.ContainsFunc(c.Ranges[i+1:], func(r object.Range) bool { return r.DataSize > 0 }) {
			c.options.End = f.Blocks[len(f.Blocks)-1].Next
		}
	}
	slices.SortStableFunc(c.options.Aborted, func(a, b segment.Aborted) int { return cmp.Compare(a.First, b.First) })
	return nil
}

// clean replaces the object r by what stays of it, unless that is all of it.
func (c *compaction) clean(ctx context.Context, pass *compact.Pass, r object.Range) error {
	f, err := c.readFooter(ctx, r)
	if err != nil {
		return err
	}
	w := object.NewReplacement(c.Partition, r.Base)
	defer w.Close()
	changed := false
	err = c.eachSegment(ctx, f, r.Base, func(s *segment.Segment, end protocol.Offset) (bool, error) {
		kept, differs, err := c.scratch.clean(ctx, pass, s, end)
		if err != nil {
			return false, err
		}
		changed = changed || differs
		return true, w.Append(kept)
	})
	if err != nil {
		return err
	}
	f.UploadedMs, f.ArrivedMs, f.LateMs, f.TombstonesDueMs = r.UploadedMs, r.ArrivedMs, r.LateMs, 0
	if !changed {
		if r.TombstonesDueMs == 0 || r.TombstonesDueMs > c.options.Now-c.horizonLagMs || r.Next > c.covered {
			return nil
		}
		// An earlier batch is too large to be compacted, and may have values of these tombstones. Without
		// a new time the same pass would be due again at once.
		f.TombstonesDueMs = c.options.Now + postponeMs
	}
	// The records up to here are compacted against all that the map covers.
	c.committed = max(c.committed, min(r.Next, c.covered))
	if sabotage.On(sabotage.CleanedTooEarly) {
		c.committed = c.covered
	}
	return c.replace(ctx, []object.Range{r}, w, *f, c.committed)
}

// eachSegment downloads the blocks of f that end after offset from, one at a time, and calls visit with
// their batches as scratch segments until it returns false.
func (c *compaction) eachSegment(ctx context.Context, f *object.Footer, from protocol.Offset, visit visitor) error {
	for i, k := range f.Blocks {
		if k.Next <= from {
			continue
		}
		data, err := c.readBlock(ctx, f, i)
		if err != nil {
			return err
		}
		more, err := c.scratch.eachSegment(data, from, visit)
		if err != nil {
			return fmt.Errorf("%s: %w", object.Key(f.Partition, f.ID, f.Base), err)
		}
		if !more {
			break
		}
	}
	return nil
}
