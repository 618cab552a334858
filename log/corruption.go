package log

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

// corruption is what is known about the corrupt records of one log. It reports them to the log's owner and
// to the scrubber, and repairs nothing.
type corruption struct {
	log        *Log
	known      atomic.Pointer[ranges] // replaced by the holder of Log.ioLock
	suspect    atomic.Int64           // one more than an offset that the scrubber is to check at once; 0: none
	readError  atomic.Pointer[error]  // why records could not be read; nil: all could
	scrubbedMs atomic.Int64           // when the scrubber last finished the log; 0: not since the start

	lostProducersMs atomic.Int64 // when producer state was lost, which no scrub can disprove; 0: never
}

func (c *corruption) ranges() ranges {
	if p := c.known.Load(); p != nil {
		return *p
	}
	return nil
}

// load reads the ranges that an earlier run has found. If the file cannot be read, the scrubber finds
// them again.
func (c *corruption) load() {
	l := c.log
	all, err := checkpoint.ReadCorruptRanges(l.dir().fs, l.path())
	if err != nil {
		l.dir().logger().Warn("cannot read the list of corrupt ranges; the scrubber will find them again",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
	}
	all = slices.DeleteFunc(all, func(d checkpoint.CorruptRange) bool {
		return d.From >= protocol.Offset(l.end.Load()) || d.From >= d.To
	})
	slices.SortFunc(all, func(a, b checkpoint.CorruptRange) int { return int(min(1, max(-1, a.From-b.From))) })
	c.known.Store((*ranges)(&all))
	if len(all) > 0 || c.producerStateError() != nil {
		c.log.observer.Corrupted(c.log)
	}
}

// checkFirstSegment records a corrupt range if the first segment begins after start, the checkpointed
// local start offset. Retention checkpoints that offset or leaves a startNote before it deletes, so the
// files were removed by something else.
func (c *corruption) checkFirstSegment(logStart, start protocol.Offset) error {
	l := c.log
	base, all := (*l.segments.Load())[0].Base(), c.ranges()
	if start >= base {
		return nil
	}
	note, _, err := readStartNote(l.dir().fs, l.path())
	if err != nil {
		return err
	}
	logStart, start = max(logStart, min(note.log, base)), max(start, min(note.local, base))
	if !l.config.Load().Tiering.Enabled {
		logStart = start
	}
	l.start.set(logStart, start) // followers delete what lies below their leader's, and may have all of it
	if start == base {
		l.dir().checkpoints.markDirty()
		return nil
	}
	if len(all) > 0 && all[0].From == start {
		c.log.observer.Corrupted(c.log) // load took it for deleted
		return nil
	}
	l.dir().metrics().foundBadRange()
	l.dir().logger().Error("records are missing: the first segments of the log were removed from disk",
		slog.String("partition", l.tp.String()), slog.Int64("from", int64(start)), slog.Int64("to", int64(base)))
	all = slices.Insert(slices.Clone(all), 0, checkpoint.CorruptRange{Base: start, From: start, To: base})
	c.known.Store(&all)
	c.log.observer.Corrupted(c.log)
	return checkpoint.WriteCorruptRanges(l.dir().fs, l.path(), all)
}

// unreadable notes that records could not be read when they were to be sent. Others are served as
// before.
func (c *corruption) unreadable(err error) {
	if c.readError.CompareAndSwap(nil, &err) {
		c.log.dir().logger().Error("cannot read records from disk", slog.String("partition", c.log.tp.String()),
			slog.Any("error", err))
		c.log.observer.Corrupted(c.log)
	}
}

// setRanges durably replaces the corrupt ranges of one segment. The caller holds Log.ioLock.
func (c *corruption) setRanges(s *segment.Segment, found []segment.Extent) error {
	l := c.log
	before := c.ranges()
	all := slices.DeleteFunc(slices.Clone(before), func(d checkpoint.CorruptRange) bool { return d.Base == s.Base() })
	for _, e := range found {
		if e.To <= e.From {
			continue // nothing but bytes
		}
		all = append(all, checkpoint.CorruptRange{
			Base: s.Base(), From: e.From, To: e.To, Position: e.Position, End: e.End,
		})
		known := slices.ContainsFunc(before, func(d checkpoint.CorruptRange) bool {
			return d.Base == s.Base() && d.From <= e.From && e.From < d.To
		})
		if !known {
			l.dir().metrics().foundBadRange()
			l.dir().logger().Error("found corrupt records; fetches of these offsets will fail",
				append([]any{slog.String("partition", l.tp.String()), slog.Int64("from", int64(e.From)),
					slog.Int64("to", int64(e.To)), slog.Int64("bytes", e.End-e.Position)}, corruptionAttrs(e.Corruption)...)...)
		}
	}
	slices.SortFunc(all, func(a, b checkpoint.CorruptRange) int { return int(min(1, max(-1, a.From-b.From))) })
	if unread := c.readError.Load(); unread != nil && len(found) > 0 && len(all) > 0 && errors.Is(*unread, ErrCorrupt) {
		// The ranges take the place of a reader's report: they end when their records are deleted.
		defer c.readError.CompareAndSwap(unread, nil)
	}
	if slices.Equal(all, before) {
		return nil
	}
	c.known.Store(&all)
	l.recent.drop()
	if len(all) > 0 {
		c.log.observer.Corrupted(c.log)
	}
	return checkpoint.WriteCorruptRanges(l.dir().fs, l.path(), all)
}

// keepRanges forgets the ranges outside [start, end), whose records are gone. The caller holds
// Log.ioLock.
func (c *corruption) keepRanges(start, end protocol.Offset) error {
	before := c.ranges()
	all := slices.DeleteFunc(slices.Clone(before), func(d checkpoint.CorruptRange) bool {
		return d.To <= start || d.From >= end
	})
	if len(all) == len(before) {
		return nil
	}
	c.known.Store(&all)
	return checkpoint.WriteCorruptRanges(c.log.dir().fs, c.log.path(), all)
}

// readFailed turns the error of a read into one for clients. A file that cannot be read any more takes
// the log offline. A lack of descriptors and corruption in one place do not.
func (c *corruption) readFailed(err error) error {
	var (
		wire    *kerr.Error
		corrupt *segment.CorruptionError
	)
	switch {
	case errors.As(err, &corrupt): // first: why the bytes are no batch would be an answer to a producer
		if fatal := c.fatal(err); fatal != nil {
			c.log.fail(fatal)
		}
		return storageError(fmt.Errorf("%w: %s", ErrCorrupt, corrupt))
	case errors.As(err, &wire):
		return err
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
	default:
		c.log.fail(err)
	}
	return storageError(err)
}

// fatal returns the error that takes the log offline if err is corruption in the active segment, or a
// file that has shrunk. In another segment it has the scrubber find the corrupt range, and returns nil.
func (c *corruption) fatal(err error) error {
	var d *segment.CorruptionError
	if !errors.As(err, &d) {
		return err
	}
	segs := *c.log.segments.Load()
	i := slices.IndexFunc(segs, func(s *segment.Segment) bool { return s.Name() == d.Name })
	if i < 0 {
		return nil // the log has dropped the segment since it was looked at
	}
	if d.Short() || i == len(segs)-1 {
		return asCorrupt(err)
	}
	c.log.MarkSuspect(segs[i].Base())
	return nil
}

// corruptIn starts the repair if err is corruption in s, and returns the error for the reader. The log
// stays online: its owner replaces it if it can, and the scrubber excludes the corrupt range. Other
// errors are returned as they are. s is nil if it has left the log.
func (c *corruption) corruptIn(s *segment.Segment, err error) error {
	l := c.log
	var corrupt *segment.CorruptionError
	if !errors.As(err, &corrupt) {
		return err
	}
	l.mu.Lock()
	truncating, current := l.appending.paused, s != nil && l.has(s)
	l.mu.Unlock()
	// What the reader knew about the segment's offsets may be out of date.
	switch {
	case truncating:
		return storageError(errors.New("the log is being truncated"))
	case !current:
		return segment.ErrGone
	}
	l.recent.drop() // it may have a boundary from the corrupt header
	// corruption is not wrapped, because its cause may be an error code that is meant for producers.
	err = fmt.Errorf("%w: %s", ErrCorrupt, corrupt)
	if !slices.ContainsFunc(c.ranges(), func(bad checkpoint.CorruptRange) bool {
		return bad.Base == s.Base() && bad.Position <= corrupt.Position && corrupt.Position <= bad.End
	}) {
		c.unreadable(err)
		l.MarkSuspect(s.Base())
	}
	return storageError(err)
}

// segmentOf returns the segment in which err is corruption, or nil.
func (c *corruption) segmentOf(err error) *segment.Segment {
	var corrupt *segment.CorruptionError
	if !errors.As(err, &corrupt) {
		return nil
	}
	for _, s := range *c.log.segments.Load() {
		if s.Name() == corrupt.Name {
			return s
		}
	}
	return nil
}

// suspectIn has the scrubber look at the segment in which err is corruption, if it is. The scrubber
// decides: a batch that is intact and cannot be decoded is the same on every replica.
func (c *corruption) suspectIn(err error) {
	if s := c.segmentOf(err); s != nil {
		c.log.MarkSuspect(s.Base())
	}
}
