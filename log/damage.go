package log

import (
	"errors"
	"fmt"
	"slices"

	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

// ranges are the log's damaged records, ascending and apart from each other; immutable. A read that meets one fails, reads before and behind go on.
type ranges []checkpoint.Damage

// limit shortens a read of [from, limit) so that it ends before the first bad range. A read that begins in one is an error.
func (r ranges) limit(from, limit protocol.Offset) (protocol.Offset, error) {
	for _, bad := range r {
		if from >= bad.From && from < bad.To {
			return 0, storageError(fmt.Errorf("offsets %d to %d: %w", bad.From, bad.To-1, ErrDamaged))
		}
		if bad.From >= from {
			return min(limit, bad.From), nil
		}
	}
	return limit, nil
}

// position is where the bad range that begins with o lies in the segment.
func (r ranges) position(s *segment.Segment, o protocol.Offset) (int64, bool) {
	for _, bad := range r {
		if bad.From == o && bad.Base == s.Base() {
			return bad.Position, true
		}
	}
	return 0, false
}

// past is the end of the last bad range in the segment that lies before offset o: a walk towards o may not begin earlier.
func (r ranges) past(s *segment.Segment, o protocol.Offset) (position int64) {
	for _, bad := range r {
		if bad.Base == s.Base() && bad.To <= o {
			position = bad.End
		}
	}
	return position
}

// among is why segs must not be rewritten: a bad range lies in one of them, at bytes of the file as it is. nil if there is none.
func (r ranges) among(segs []*segment.Segment) error {
	for _, bad := range r {
		if slices.ContainsFunc(segs, func(s *segment.Segment) bool { return s.Base() == bad.Base }) {
			return fmt.Errorf("offsets %d to %d: %w", bad.From, bad.To-1, ErrDamaged)
		}
	}
	return nil
}

// Damage is why the log is not as it was written: it is offline, or some of its records are not served. Nil if it is whole, if nobody knows better, and if all of its directory is offline: there nothing can be mended.
func (l *Log) Damage() error {
	if l.dir().err() != nil {
		return nil
	}
	if p := l.status.offline.Load(); p != nil {
		if errors.Is(*p, ErrClosed) {
			return nil
		}
		return *p
	}
	for _, bad := range l.corruption.ranges() {
		if bad.To > l.start.local() { // else it was deleted
			return fmt.Errorf("offsets %d to %d: %w", bad.From, bad.To-1, ErrDamaged)
		}
	}
	if p := l.corruption.readError.Load(); p != nil {
		return *p
	}
	return l.corruption.producerStateError()
}

// Doubt has the scrub look at once at the records around an offset: somebody could not use them.
func (l *Log) Doubt(at protocol.Offset) {
	l.corruption.suspect.Store(int64(at) + 1)
	l.dir().store.scrubber.wakeUp()
}
