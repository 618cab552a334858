package log

// This file tells where a log has pointer batches, what they stand for, and how long their segments stay.

import (
	"errors"
	"fmt"
	"slices"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// pointers is the pointer batches of one log. All that is known about them is kept by their segments.
type pointers struct {
	log *Log
}

// expected reports whether the metadata says that the log may hold pointers. A recovery may have lost that, so
// nothing that keeps a pointer from a client or from the cleaner depends on it.
func (p pointers) expected() bool { return p.log.config.Load().Diskless.Pointers }

// in reports whether s may hold pointers. If its first batch is unreadable, the others must still be served.
func (p pointers) in(s *segment.Segment) (bool, error) {
	holds, err := s.HoldsPointers()
	if segment.Unreadable(err) {
		return p.expected(), nil
	}
	return holds, err
}

// first returns the index of the first segment that may hold pointers, or len(segs).
func (p pointers) first(segs []*segment.Segment) (int, error) {
	for i, s := range segs {
		if holds, err := p.in(s); holds || err != nil {
			return i, err
		}
	}
	return len(segs), nil
}

// originalSize returns the size of a span of s, with each pointer counted as the batch that it stands for.
func (p pointers) originalSize(s *segment.Segment, span segment.Span) (int64, error) {
	if !p.expected() {
		return span.Size(), nil
	}
	if holds, err := p.in(s); !holds {
		return span.Size(), err
	}
	return s.OriginalSize(span)
}

// retainedSize returns what segments count for retention.bytes.
func (p pointers) retainedSize(segs ...*segment.Segment) (total int64, err error) {
	for _, s := range segs {
		size, err := p.originalSize(s, segment.Span{To: s.Size()})
		if err != nil {
			return 0, err
		}
		total += size
	}
	return total, nil
}

// PointerEnd returns an offset at and above which the log has no pointer batch, or 0 if it has none at all. It goes
// by the segments, whatever the configuration says.
//
// Errors: KAFKA_STORAGE_ERROR.
func (l *Log) PointerEnd() (protocol.Offset, error) {
	if err := l.ensureLoaded(); err != nil {
		return 0, err
	}
	for try := 1; ; try++ {
		end, err := pointers{l}.end()
		if err == nil {
			return end, nil
		}
		if try == maxReadAttempts || !gone(err) {
			return 0, storageError(err)
		}
	}
}

func (p pointers) end() (protocol.Offset, error) {
	limit := protocol.Offset(p.log.end.Load())
	for _, s := range slices.Backward(*p.log.segments.Load()) {
		if holds, err := p.in(s); err != nil {
			return 0, err
		} else if holds {
			end, err := s.PointerEnd()
			return min(end.Offset, limit), err
		}
		limit = min(limit, s.Base())
	}
	return 0, nil
}

// OldestPointer returns the oldest storage epoch that the log refers to from the tiered end on, or NoPointer. A
// leader's pointer that it does not see is checked against pointerOwner.AcceptedEpoch after the call has begun.
//
// Pointers below the log start offset count too, because a crash or another leader may lower that. The tiered end
// follows it once it is committed.
//
// Errors: KAFKA_STORAGE_ERROR, also for corruption and during a truncation.
func (l *Log) OldestPointer() (batch.StorageEpoch, error) {
	if err := l.ensureLoaded(); err != nil {
		return 0, err
	}
	l.mu.Lock()
	v := segmentView{segs: *l.segments.Load(), end: protocol.Offset(l.end.Load())}
	from, truncating := l.start.tierState().End, l.appending.paused
	l.mu.Unlock()
	if truncating { // a crash would bring the records back
		return 0, storageError(errors.New("the log is being truncated"))
	}
	for _, bad := range l.corruption.ranges() {
		if bad.To > from {
			return 0, storageError(fmt.Errorf("offsets %d to %d: %w", bad.From, bad.To-1, ErrCorrupt))
		}
	}
	oldest := NoPointer
	for i := max(0, segmentAt(v.segs, from)); i < len(v.segs) && from < v.end; i++ {
		epoch, err := pointers{l}.oldestIn(v.segs[i], from, v.limits(i, l.gapFree()))
		if err != nil {
			return 0, storageError(l.corruption.corruptIn(v.segs[i], err))
		}
		oldest = min(oldest, epoch)
	}
	return oldest, nil
}

// oldestIn checks every batch that it passes, because objects are deleted on its word.
func (p pointers) oldestIn(s *segment.Segment, from protocol.Offset, limits segment.Limits) (batch.StorageEpoch, error) {
	oldest := NoPointer
	if holds, err := p.in(s); !holds {
		return oldest, err
	}
	var invalid error
	_, _, err := walkUntil(s, p.log.corruption.ranges(), from, limits, func(c *segment.CheckedCursor) bool {
		if c.Header.Attributes.Pointer() {
			var pointer batch.Pointer
			pointer, invalid = batch.ParsePointer(c.Bytes)
			oldest = min(oldest, pointer.Object.Epoch)
		}
		return invalid != nil
	})
	return oldest, errors.Join(err, invalid)
}

// deletable shortens old, the segments below the local start offset, to those that OldestPointer does not need: a
// follower may be about to append their pointers.
func (p pointers) deletable(old []*segment.Segment) ([]*segment.Segment, error) {
	l := p.log
	if !p.expected() {
		return old, nil
	}
	tiered := min(len(old), max(0, segmentAt(*l.segments.Load(), l.start.tierState().End)))
	n, err := p.first(old[tiered:])
	return old[:tiered+n], err
}

// pointerRetentionMs is the age at which a segment of tiered pointers is rolled, and then deleted. They serve
// only consumers near the log end, whose shared objects are still cached.
const pointerRetentionMs = 10 * 60 * 1000

// outlived reports whether s holds pointers, and ageMs is beyond their retention.
func (p pointers) outlived(s *segment.Segment, ageMs int64) (bool, error) {
	if !p.expected() || ageMs <= pointerRetentionMs {
		return false, nil
	}
	return p.in(s)
}

// retainedFrom returns the end of the last closed segment that is tiered and outlived, or 0.
func (p pointers) retainedFrom(segs []*segment.Segment, nowMs int64) (protocol.Offset, error) {
	for i := segmentAt(segs, p.log.start.tierState().End); i > 0 && p.expected(); i-- {
		if outlived, err := p.outlived(segs[i-1], nowMs-segs[i-1].ModifiedMs()); outlived || err != nil {
			return segs[i].Base(), err
		}
	}
	return 0, nil
}
