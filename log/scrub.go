package log

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// Scrub is how the CRCs of old data are checked again.
type Scrub struct {
	// BytesPerSecond is ottla.scrub.bytes.per.second, for all directories together. With 0, the scrubber checks only
	// where a read has met corruption.
	BytesPerSecond int64
	Period         time.Duration // ottla.scrub.period.ms: each log once; 0: a week
}

const (
	scrubDelay = time.Minute // before the first round: a start has better things to do
	scrubPause = time.Hour   // between two looks for what is due
	scrubBreak = time.Second // the least of both: a period may be a millisecond
	// A round rests for scrubRest after every scrubBatch logs, because even an empty log costs system calls.
	scrubBatch = 50
	scrubRest  = time.Second
	// suspectRate is the lowest rate for a segment in which a read has met corruption, because the reader waits.
	suspectRate = 64 << 20
	unpaced     = 0
)

// within shortens a wait to the period: every log is to be read once in each.
func (o *Scrub) within(d time.Duration) time.Duration { return min(d, max(o.Period, scrubBreak)) }

// scrubber rereads the records of a store's logs, so that corruption is found while another replica may
// still have a good copy.
type scrubber struct {
	store *Store
	wake  chan struct{} // capacity one: a log has a suspect offset
}

// wakeUp has the scrubber check the suspect offsets.
func (s *scrubber) wakeUp() { async.Signal(s.wake) }

// run checks the logs, one at a time, until ctx ends.
func (s *scrubber) run(ctx context.Context) {
	timer := time.NewTimer(s.store.options.Scrub.within(scrubDelay))
	defer timer.Stop()
	if s.store.options.Scrub.BytesPerSecond <= 0 {
		timer.Stop()
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			rested := s.checkDue(ctx)
			timer.Reset(s.store.options.Scrub.within(scrubPause) - rested)
		case <-s.wake:
			s.checkSuspects(ctx)
		}
	}
}

// checkDue checks that the loaded logs have their files, and reads the logs that are due.
// Its rests take at most half of the pause between two rounds.
func (s *scrubber) checkDue(ctx context.Context) (rested time.Duration) {
	logs := s.store.all()
	batches := time.Duration(len(logs)/scrubBatch + 1)
	rest := min(scrubRest, s.store.options.Scrub.within(scrubPause)/2/batches)
	for i, l := range logs {
		if i > 0 && i%scrubBatch == 0 {
			rested += rest
			select {
			case <-ctx.Done():
			case <-time.After(rest):
			case <-s.wake:
				s.checkSuspects(ctx)
			}
		}
		if ctx.Err() != nil {
			break
		}
		if l.status.loaded.Load() && l.Err() == nil {
			logScrub{log: l}.checkFiles()
		}
		if nowMs()-l.corruption.scrubbedMs.Load() < s.store.options.Scrub.Period.Milliseconds() || l.Err() != nil {
			continue
		}
		s.report(ctx, l, logScrub{l, s.store.options.Scrub.BytesPerSecond}.run(ctx))
		select {
		case <-s.wake: // they do not wait for the end of the round
			s.checkSuspects(ctx)
		default:
		}
	}
	return rested
}

// checkSuspects reads the segments in which readers have met corruption.
func (s *scrubber) checkSuspects(ctx context.Context) {
	for _, l := range s.store.all() {
		if at := l.corruption.suspect.Swap(0); at > 0 && l.Err() == nil && ctx.Err() == nil {
			scrub := logScrub{l, max(suspectRate, s.store.options.Scrub.BytesPerSecond)}
			s.report(ctx, l, scrub.checkSuspect(ctx, protocol.Offset(at-1)))
		}
	}
}

func (s *scrubber) report(ctx context.Context, l *Log, err error) {
	if err != nil && ctx.Err() == nil && !errors.Is(err, errJustRolled) {
		s.store.logger.Warn("cannot finish scrubbing the partition", slog.String("partition", l.tp.String()),
			slog.Any("error", err))
	}
}

// errJustRolled postpones the check of a segment to the next round.
var errJustRolled = errors.New("the segment is not durable yet")

// logScrub checks the records of one log.
type logScrub struct {
	log  *Log
	rate int64 // bytes a second, or unpaced
}

// run checks the whole log. A segment that cannot be checked keeps the log due, and does not stop the others.
func (c logScrub) run(ctx context.Context) error {
	l := c.log
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	var failed error
	for _, s := range *l.segments.Load() {
		if err := c.checkAt(ctx, s.Base()); err != nil && (failed == nil || errors.Is(failed, errJustRolled)) {
			failed = err
		}
		if failed != nil && (ctx.Err() != nil || l.Err() != nil) {
			break
		}
	}
	if failed != nil {
		return failed
	}
	if len(l.corruption.ranges()) == 0 && !slices.ContainsFunc(*l.segments.Load(), (*segment.Segment).HasAborted) {
		l.transactions.unconfirmed.reset(offsetSpan{}) // nothing was aborted
	}
	l.corruption.readError.Store(nil) // all of it was read now
	l.corruption.scrubbedMs.Store(nowMs())
	return nil
}

// checkSuspect is checkAt for an offset that cannot wait for the next round.
func (c logScrub) checkSuspect(ctx context.Context, at protocol.Offset) error {
	if err := c.checkAt(ctx, at); !errors.Is(err, errJustRolled) {
		return err
	}
	if err := c.log.Flush(); err != nil {
		return err
	}
	return c.checkAt(ctx, at)
}

// checkAt checks the segment that holds an offset, and any that replaces it meanwhile.
func (c logScrub) checkAt(ctx context.Context, at protocol.Offset) error {
	for range maxReadAttempts {
		segs := *c.log.segments.Load()
		if len(segs) == 0 {
			return nil
		}
		i := max(0, segmentAt(segs, at))
		if err := c.checkOneOf(ctx, segs, i); err != nil {
			return err
		}
		now := *c.log.segments.Load() // compaction, a truncation or a move may have replaced the segment
		if j := segmentAt(now, segs[i].Base()); j < 0 || now[j] == segs[i] {
			return nil
		}
	}
	return errJustRolled
}

func (c logScrub) checkOneOf(ctx context.Context, segs []*segment.Segment, i int) error {
	switch {
	case i == len(segs)-1:
		return c.checkActive(ctx, segs[i])
	case int64(segs[i+1].Base()) > c.log.durable.Load():
		return errJustRolled // what a crash may still take is not known to be corrupt
	}
	return c.checkSegment(ctx, segs[i], segs[i+1].Base())
}

// checkActive checks the active segment up to its present end. If it finds corruption it rolls the log,
// so that the range can be excluded like any other.
func (c logScrub) checkActive(ctx context.Context, s *segment.Segment) error {
	l := c.log
	l.mu.Lock()
	size, end := s.Size(), protocol.Offset(l.end.Load())
	current := l.active() == s
	l.mu.Unlock()
	if !current {
		return errJustRolled
	}
	if size == 0 {
		return nil
	}
	found, err := c.findCorrupt(ctx, s, size, end)
	if err != nil || len(found) == 0 {
		return err
	}
	l.mu.Lock()
	end = protocol.Offset(l.end.Load())
	if err = l.checkWritable(-1); err == nil && l.active() == s {
		_, err = l.roll(end, l.config.Load(), nowMs())
	}
	l.mu.Unlock()
	l.dir().reportFailure()
	if err == nil {
		err = l.Flush()
	}
	if err != nil {
		return err
	}
	return c.checkAt(ctx, s.Base())
}

// checkSegment checks one segment, which ends before the offset next.
func (c logScrub) checkSegment(ctx context.Context, s *segment.Segment, next protocol.Offset) error {
	l := c.log
	found, err := c.findCorrupt(ctx, s, s.Size(), next)
	if err != nil {
		return err
	}
	l.lockIO()
	defer l.unlockIO()
	if l.Err() != nil || !l.has(s) {
		return nil
	}
	return l.corruption.setRanges(s, found)
}

// findCorrupt returns the corrupt and missing ranges in the first size bytes of s, which end before the
// offset next. It ignores the errors of a segment that has left the log meanwhile. If the records are
// intact, it checks the transaction index against them.
func (c logScrub) findCorrupt(
	ctx context.Context, s *segment.Segment, size int64, next protocol.Offset,
) (found []segment.Extent, err error) {
	l := c.log
	pace := func(bytes int) error {
		l.dir().metrics().scrubbed(int64(bytes))
		if c.rate == unpaced {
			return nil
		}
		retry.Sleep(ctx, time.Duration(int64(bytes)*int64(time.Second)/c.rate))
		return ctx.Err()
	}
	l.mu.Lock()
	epochs := slices.Clone(l.epochs.entries)
	l.mu.Unlock()
	reached := s.Base()
	visit := func(position int64, h *batch.Header) error {
		reached = h.NextOffset()
		if err := l.checkEpoch(epochs, h); err != nil {
			found = append(found, segment.Extent{
				From: h.BaseOffset, To: h.NextOffset(), Position: position, End: position + int64(h.Size()),
				Corruption: &segment.CorruptionError{Name: s.Name(), Position: position, Offset: h.BaseOffset, Err: err},
			})
		}
		return nil
	}
	var markers abortSum
	err = s.Scrub(segment.ScrubOptions{
		End: size, Next: next, Pace: pace, Visit: visit, Control: markers.addMarker,
		Read:  func(b []byte, at int64) (int, error) { return l.dir().disk.readOnce(s, b, at) },
		Bad:   func(e segment.Extent) { found = append(found, e) },
		Again: func() { found, reached, markers = nil, s.Base(), 0 },
	})
	if len(found) > 0 {
		reached = max(reached, found[len(found)-1].To)
	}
	if err == nil && reached < next && l.gapFree() { // a segment was removed while the log was not loaded
		missing := fmt.Errorf("records up to offset %d are missing", next)
		found = append(found, segment.Extent{
			From: reached, To: next, Position: size, End: size,
			Corruption: &segment.CorruptionError{Name: s.Name(), Position: size, Offset: reached, Err: missing},
		})
	}
	if err == nil && len(found) == 0 {
		err = c.checkAbortedIndex(s, next, markers)
	}
	if errors.Is(err, errIndexUnchecked) && l.has(s) {
		return nil, err
	}
	if err == nil || !l.has(s) || errors.Is(err, segment.ErrGone) {
		return found, nil
	}
	if ctx.Err() == nil && !noDescriptor(err) {
		l.corruption.unreadable(err)
	}
	return nil, err
}
