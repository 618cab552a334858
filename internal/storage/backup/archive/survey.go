package archive

// This file examines moments without reading their batches.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

// Predates reports whether a moment is from before a generation of the store.
func (a *Archive) Predates(g prefix.Generation) bool {
	return slices.ContainsFunc(a.ledger.steps, func(s stepInfo) bool { return s.isMoment && s.generation < g })
}

// Size estimates the bytes that Replay passes on. It reads only the indexes of packs, and fails if they have a gap.
func (m *Moment) Size(ctx context.Context, from map[protocol.TopicIDPartition]protocol.Offset) (int64, error) {
	r := replay{Moment: m}
	err := r.complete(ctx, from)
	return r.size, err
}

// count is deliver for Size. It takes the bytes to be spread evenly over the offsets from base up to upTo.
func (r *replay) count(p protocol.TopicIDPartition, bytes int64, base, upTo protocol.Offset) {
	if next, wanted := r.next[p]; wanted && next < upTo {
		r.size += int64(float64(bytes) * float64(min(upTo, r.Positions[p].End)-next) / float64(upTo-base))
		r.reach(p, upTo)
	}
}

// gapError says that a chain lacks an offset.
type gapError struct {
	error
	partition protocol.TopicIDPartition
	chain     StepID
	offset    protocol.Offset
}

func (e *gapError) Unwrap() error { return e.error }

// LostRanges are range objects that are missing or corrupt.
type LostRanges map[protocol.TopicIDPartition][]object.Range

// mayNeed reports whether a moment's entry lists an object, or its tail may have given way to it.
func (p Position) mayNeed(r object.Range) bool {
	e := cmp.Or(p.Entry, &catalog.Entry{})
	isListed := slices.ContainsFunc(e.Ranges, func(listed object.Range) bool { return listed.ID == r.ID })
	return isListed || max(e.End, p.Start, r.Base) < min(p.End, r.Next)
}

// IntactBefore returns the time of a moment before that of t which lacks no pack, and needs neither the lost objects
// nor the batches that cause reports as lost. It bisects, so that is the newest one unless the backup was damaged
// twice. It returns the zero time if it finds none.
func (a *Archive) IntactBefore(ctx context.Context, t time.Time, cause error, lost LostRanges) (
	found time.Time, _ error,
) {
	steps := slices.DeleteFunc(slices.Clone(a.ledger.steps), func(s stepInfo) bool {
		return !s.isMoment || s.time().After(t)
	})
	for low, high := 0, len(steps)-1; low < high; {
		middle := (low + high) / 2
		switch err := a.survey(ctx, steps[middle].id, cause, lost); {
		case err == nil:
			found, low = steps[middle].time(), middle+1
		case isDamage(err):
			high = middle
		default:
			return time.Time{}, err
		}
	}
	return found, nil
}

func (a *Archive) survey(ctx context.Context, id StepID, cause error, lost LostRanges) error {
	m, err := a.ByID(ctx, id)
	if err != nil {
		return err
	}
	gap, isGap := errors.AsType[*gapError](cause)
	from := map[protocol.TopicIDPartition]protocol.Offset{}
	for p, position := range m.Positions {
		hasGap := isGap && gap.partition == p && gap.chain == position.Chain && gap.offset < position.End
		if hasGap || slices.ContainsFunc(lost[p], position.mayNeed) {
			return cause
		}
		from[p] = position.Start
	}
	if _, err := m.Metadata(ctx); err != nil {
		return err
	}
	_, err = m.Size(ctx, from)
	return err
}
