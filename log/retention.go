package log

import (
	"errors"
	"log/slog"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/segment"
	"ottla/protocol"
)

// AdvanceLogStart makes to the first offset that may be read (DeleteRecords, KIP-107); one that is not above the present start changes nothing. Files go with the next
// retention check; the new start is durable within five seconds.
// Errors: OFFSET_OUT_OF_RANGE beyond the log's end.
func (l *Log) AdvanceLogStart(to protocol.Offset) error {
	if err := l.ensure(); err != nil {
		return err
	}
	l.mu.Lock()
	start, end := protocol.Offset(l.start.Load()), protocol.Offset(l.end.Load())
	if to > start && to <= end {
		l.start.Store(int64(to))
		l.epochs.cutStart(to)
	}
	l.mu.Unlock()
	if to > end {
		return protocol.Errorf(kerr.OffsetOutOfRange, "log start offset of %s cannot move to %d: the log ends at %d", l.tp, to, end)
	}
	if to > start {
		l.dir().changed()
	}
	return nil
}

// retain finds what the log may no longer keep, by Kafka's rules: whole segments from the oldest on that are too old, too much, or below the log start offset; and
// only what is durable, or written for a log that is not. The log starts behind them from now on. The caller makes that durable before it drops them.
func (l *Log) retain() ([]*segment.Segment, error) {
	if err := l.ensure(); err != nil {
		return nil, err
	}
	end, segs := l.end.Load(), *l.segments.Load()
	n, err := l.expired(segs)
	if err != nil || n == 0 {
		return nil, err
	}
	l.takeTurn()
	defer l.endTurn()
	if l.Err() != nil {
		return nil, nil
	}
	old, err := l.startBehind(segs, n, end)
	l.dir().report()
	if len(old) > 0 {
		l.dir().dirty.Store(true)
	}
	return old, err
}

// expired counts the segments, from the oldest on, that may go.
func (l *Log) expired(segs []*segment.Segment) (n int, err error) {
	c, now := l.config.Load(), nowMs()
	start, limit := protocol.Offset(l.start.Load()), protocol.Offset(l.durable.Load())
	if !c.Durable {
		limit = protocol.Offset(l.end.Load())
	}
	excess := -c.RetentionBytes // what is left to drop by size
	for _, s := range segs {
		excess += s.Size()
	}
	for i, s := range segs {
		next := protocol.Offset(l.end.Load())
		if i+1 < len(segs) {
			next = segs[i+1].Base()
		} else if s.Size() == 0 {
			return n, nil
		}
		if next > limit {
			return n, nil
		}
		drop := next <= start && i+1 < len(segs)
		if !drop && c.Delete && c.RetentionMs >= 0 {
			newest, err := s.Newest()
			if l.segmentOf(err) == s {
				// Corruption must not stop retention, or the disk would fill up.
				if l.ranges().among(segs[i:i+1]) == nil {
					l.Doubt(s.Base())
				}
				newest, err = s.ModifiedMs(), nil
			}
			if err != nil {
				return 0, err
			}
			drop = now-newest > c.RetentionMs
		}
		if !drop && c.Delete && c.RetentionBytes >= 0 {
			drop = excess >= s.Size()
		}
		if !drop {
			return n, nil
		}
		excess -= s.Size()
		n++
	}
	return n, nil
}

// startBehind moves the log's start behind the first n of the segments that were looked at, when the log ended at end, and returns them. If that is all there are, a new one is made first, so that the log's end stays known.
func (l *Log) startBehind(looked []*segment.Segment, n int, end int64) ([]*segment.Segment, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n == len(looked) && l.end.Load() != end {
		n-- // what came since the look is new, and keeps its segment, which may be full by now
	}
	segs := *l.segments.Load()
	if n == 0 || n > len(segs) || segs[n-1] != looked[n-1] {
		return nil, nil // reshaped meanwhile; the next check looks again
	}
	if n == len(segs) {
		if _, err := l.roll(protocol.Offset(l.end.Load()), l.config.Load(), nowMs()); err != nil {
			return nil, err
		}
		segs = *l.segments.Load()
	}
	start := segs[n].Base()
	if int64(start) > l.start.Load() {
		l.start.Store(int64(start))
		l.epochs.cutStart(start)
	}
	return segs[:n], nil
}

// drop takes the oldest segments, which are those given, out of the log and removes their files. Until then they are synced like others: a crash may have brought the old start back.
func (l *Log) drop(old []*segment.Segment) {
	l.takeTurn()
	defer l.endTurn()
	l.mu.Lock()
	segs, n := *l.segments.Load(), len(old)
	if l.Err() != nil || n >= len(segs) || segs[n-1] != old[n-1] {
		l.mu.Unlock()
		return // deleted, and the names are another log's, or reshaped meanwhile; the next check looks again
	}
	segs = slices.Clone(segs[n:])
	l.publish(segs)
	l.pending.sealed = slices.DeleteFunc(l.pending.sealed, func(s *segment.Segment) bool { return s.Base() < segs[0].Base() })
	l.mu.Unlock()
	err := l.cutRanges(segs[0].Base(), math.MaxInt64)
	if err != nil && passing(err) {
		err = nil // they do no harm
	}
	for _, s := range old {
		err = errors.Join(err, l.remove(s), l.removeIndex(s))
	}
	if err != nil {
		l.dir().fail(err)
		return
	}
	l.dir().logger().Info("segments deleted", slog.String("partition", l.tp.String()), slog.Int("count", n), slog.Int64("log_start_offset", l.start.Load()))
}

// remove renames a segment's files, and the producer snapshot at its base, and has them deleted after file.delete.delay.ms.
func (l *Log) remove(s *segment.Segment) error {
	renamed, err := s.Delete()
	if err != nil {
		return err
	}
	if name, ok, err := l.retireSnapshot(s.Base()); err != nil {
		return err
	} else if ok {
		renamed = append(renamed, name)
	}
	l.dir().removeLater(l.config.Load().FileDeleteDelayMs, renamed...)
	return nil
}
