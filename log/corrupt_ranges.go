package log

import (
	"errors"
	"fmt"
	"slices"

	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

// ranges are a log's corrupt records. The list ascends without overlaps, and is immutable. A read inside a range fails,
// and reads before and after it go on.
type ranges []checkpoint.CorruptRange

// limit shortens a read of [from, limit) to end before the first corrupt range. A read that begins inside one fails.
func (r ranges) limit(from, limit protocol.Offset) (protocol.Offset, error) {
	for _, bad := range r {
		if from >= bad.From && from < bad.To {
			return 0, storageError(fmt.Errorf("offsets %d to %d: %w", bad.From, bad.To-1, ErrCorrupt))
		}
		if bad.From >= from {
			return min(limit, bad.From), nil
		}
	}
	return limit, nil
}

// position returns where in s the corrupt range lies that begins at offset o.
func (r ranges) position(s *segment.Segment, o protocol.Offset) (int64, bool) {
	for _, bad := range r {
		if bad.From == o && bad.Base == s.Base() {
			return bad.Position, true
		}
	}
	return 0, false
}

// past returns the end of the last corrupt range of s before offset o. A search for o must not begin earlier.
func (r ranges) past(s *segment.Segment, o protocol.Offset) (position int64) {
	for _, bad := range r {
		if bad.Base == s.Base() && bad.To <= o {
			position = bad.End
		}
	}
	return position
}

// among returns an error if one of segs has a corrupt range. It must not be rewritten, because ranges name file
// positions.
func (r ranges) among(segs []*segment.Segment) error {
	for _, bad := range r {
		if slices.ContainsFunc(segs, func(s *segment.Segment) bool { return s.Base() == bad.Base }) {
			return fmt.Errorf("offsets %d to %d: %w", bad.From, bad.To-1, ErrCorrupt)
		}
	}
	return nil
}

// Corruption returns why the replica needs a repair: the log is offline, or does not serve some of its records. It
// returns nil if no corruption is known, and also if the log directory is offline, where nothing can be repaired.
func (l *Log) Corruption() error {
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
			return fmt.Errorf("offsets %d to %d: %w", bad.From, bad.To-1, ErrCorrupt)
		}
	}
	if p := l.corruption.readError.Load(); p != nil {
		return *p
	}
	return l.corruption.producerStateError()
}

// MarkSuspect has the scrubber check the records around an offset at once, because a reader could not use them.
func (l *Log) MarkSuspect(at protocol.Offset) {
	l.corruption.suspect.Store(int64(at) + 1)
	l.dir().store.scrubber.wakeUp()
}
