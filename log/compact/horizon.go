package compact

import (
	"context"
	"math"

	"ottla/log/batch"
	"ottla/log/segment"
)

// Horizon returns the delete horizon that a cleaning at nowMs gives to tombstones and markers. The
// limit keeps a delete.retention.ms of "for ever" from overflowing into the past.
func Horizon(nowMs, deleteRetentionMs int64) int64 {
	return nowMs + min(deleteRetentionMs, math.MaxInt64/2)
}

// NextHorizon returns the earliest delete horizon of a tombstone or marker in segs, which end at
// o.End, or math.MaxInt64 if there is none. It stops at the first one that has passed.
//
// Errors: those of Build.
func NextHorizon(ctx context.Context, segs []*segment.Segment, o Options) (int64, error) {
	scan, next := scanner{o: o}, int64(math.MaxInt64)
	visit := func(h *batch.Header, b []byte) (bool, error) {
		if !o.hasHorizon(h) || h.BaseTimestamp >= next {
			return true, nil
		}
		// A batch keeps its horizon after it has lost its tombstones.
		err := batch.Visit(b, o.MaxDecompressed, func(r *batch.Record) bool {
			if r.Value == nil || h.Attributes.Control() {
				next = h.BaseTimestamp
			}
			return next != h.BaseTimestamp
		})
		if err != nil && !tooLarge(err) {
			return false, scan.corrupt(err)
		}
		return next > o.Now, nil
	}
	for i := 0; i < len(segs) && next > o.Now; i++ {
		if err := scan.batches(ctx, segs[i], segs[i].Base(), endOf(segs, i, o.End), visit); err != nil {
			return 0, err
		}
	}
	return next, nil
}
