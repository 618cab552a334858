package log

import (
	"errors"
	"fmt"
	"log/slog"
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

func (l *Log) ranges() ranges {
	if p := l.bad.Load(); p != nil {
		return *p
	}
	return nil
}

// loadRanges reads what an earlier run has found. A file that cannot be read is as good as none: the scrub comes again.
func (l *Log) loadRanges() {
	all, err := checkpoint.ReadDamage(l.dir().fs, l.path())
	if err != nil {
		l.dir().logger().Warn("cannot read the list of corrupt ranges; the scrubber will find them again",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
	}
	all = slices.DeleteFunc(all, func(d checkpoint.Damage) bool { return d.From >= protocol.Offset(l.end.Load()) || d.From >= d.To })
	slices.SortFunc(all, func(a, b checkpoint.Damage) int { return int(min(1, max(-1, a.From-b.From))) })
	l.bad.Store((*ranges)(&all))
	if len(all) > 0 {
		l.tellDamage()
	}
}

// missBeginning notes, beyond this run, that somebody has taken the log's first segments: retention makes the new log start durable before it deletes any. What is left is served. Of folders from Apache Kafka
// nobody knows where they began.
func (l *Log) missBeginning() error {
	base, all := (*l.segments.Load())[0].Base(), l.ranges()
	l.dir().mu.Lock()
	start, known := l.dir().starts[l.tp]
	l.dir().mu.Unlock()
	if !known || start >= base {
		return nil
	}
	l.start.Store(int64(start)) // followers delete what lies below their leader's, and may have all of it
	if len(all) > 0 && all[0].From == start {
		l.tellDamage() // loadRanges took it for deleted
		return nil
	}
	l.dir().metrics().foundBadRange()
	l.dir().logger().Error("records are missing: the first segments of the log were removed from disk",
		slog.String("partition", l.tp.String()), slog.Int64("from", int64(start)), slog.Int64("to", int64(base)))
	all = slices.Insert(slices.Clone(all), 0, checkpoint.Damage{Base: start, From: start, To: base})
	l.bad.Store(&all)
	l.tellDamage()
	return checkpoint.WriteDamage(l.dir().fs, l.path(), all)
}

// Damage is why the log is not as it was written: it is offline, or some of its records are not served. Nil if it is whole, if nobody knows better, and if all of its directory is offline: there nothing can be mended.
func (l *Log) Damage() error {
	if l.dir().err() != nil {
		return nil
	}
	if p := l.offline.Load(); p != nil {
		if errors.Is(*p, ErrClosed) {
			return nil
		}
		return *p
	}
	for _, bad := range l.ranges() {
		if int64(bad.To) > l.start.Load() { // else it was deleted
			return fmt.Errorf("offsets %d to %d: %w", bad.From, bad.To-1, ErrDamaged)
		}
	}
	if p := l.unread.Load(); p != nil {
		return *p
	}
	return nil
}

func (l *Log) tellDamage() {
	if m, ok := l.observer.(Mender); ok {
		m.Damaged(l)
	}
}

// Doubt has the scrub look at once at the records around an offset: somebody could not use them.
func (l *Log) Doubt(at protocol.Offset) {
	l.suspect.Store(int64(at) + 1)
	l.dir().store.stirScrub()
}

// unreadable notes that a file could not be read when its records were to be sent. Others are served as before.
func (l *Log) unreadable(err error) {
	if l.unread.CompareAndSwap(nil, &err) {
		l.dir().logger().Error("cannot read records from disk", slog.String("partition", l.tp.String()),
			slog.Any("error", err))
		l.tellDamage()
	}
}

// setRanges makes found the bad ranges of one segment, and keeps them beyond this run. The log's token is taken.
func (l *Log) setRanges(s *segment.Segment, found []segment.Extent) error {
	before := l.ranges()
	all := slices.DeleteFunc(slices.Clone(before), func(d checkpoint.Damage) bool { return d.Base == s.Base() })
	for _, e := range found {
		if e.To <= e.From {
			continue // nothing but bytes
		}
		all = append(all, checkpoint.Damage{Base: s.Base(), From: e.From, To: e.To, Position: e.Position, End: e.End})
		known := slices.ContainsFunc(before, func(d checkpoint.Damage) bool { return d.Base == s.Base() && d.From <= e.From && e.From < d.To })
		if !known {
			l.dir().metrics().foundBadRange()
			l.dir().logger().Error("found corrupt records; fetches of these offsets will fail",
				append([]any{slog.String("partition", l.tp.String()), slog.Int64("from", int64(e.From)),
					slog.Int64("to", int64(e.To)), slog.Int64("bytes", e.End-e.Position)}, damagePlace(e.Damage)...)...)
		}
	}
	slices.SortFunc(all, func(a, b checkpoint.Damage) int { return int(min(1, max(-1, a.From-b.From))) })
	if unread := l.unread.Load(); unread != nil && len(found) > 0 && len(all) > 0 && errors.Is(*unread, ErrDamaged) {
		// The ranges take the place of a reader's report: they end when their records are deleted.
		defer l.unread.CompareAndSwap(unread, nil)
	}
	if slices.Equal(all, before) {
		return nil
	}
	l.bad.Store(&all)
	l.recent.drop()
	if len(all) > 0 {
		l.tellDamage()
	}
	return checkpoint.WriteDamage(l.dir().fs, l.path(), all)
}

// cutRanges forgets what lies outside [start, end): those records are gone. The log's token is taken.
func (l *Log) cutRanges(start, end protocol.Offset) error {
	before := l.ranges()
	all := slices.DeleteFunc(slices.Clone(before), func(d checkpoint.Damage) bool { return d.To <= start || d.From >= end })
	if len(all) == len(before) {
		return nil
	}
	l.bad.Store(&all)
	return checkpoint.WriteDamage(l.dir().fs, l.path(), all)
}

// met is what follows when bytes that were read are no batches. In a segment that is written to no more the scrub finds out how far the damage goes, at once: the rest of the log
// is served on. A file that has become shorter, or the active segment, is the end of the log.
func (l *Log) met(err error) error {
	var d *segment.DamageError
	if !errors.As(err, &d) {
		return err
	}
	segs := *l.segments.Load()
	i := slices.IndexFunc(segs, func(s *segment.Segment) bool { return s.Name() == d.Name })
	if i < 0 {
		return nil // the log has dropped the segment since it was looked at
	}
	if d.Short() || i == len(segs)-1 {
		return damaged(err)
	}
	l.Doubt(segs[i].Base())
	return nil
}
