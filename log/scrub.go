package log

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// Scrub is how the CRCs of old data are checked again.
type Scrub struct {
	BytesPerSecond int64         // ottla.scrub.bytes.per.second, of all directories together; 0: only where damage was met
	Period         time.Duration // ottla.scrub.period.ms: each log once; 0: a week
}

const (
	scrubDelay = time.Minute // before the first round: a start has better things to do
	scrubPause = time.Hour   // between two looks for what is due
	scrubBreak = time.Second // the least of both: a period may be a millisecond
	// suspectRate is the least rate at which a segment is read where damage was met: somebody waits.
	suspectRate = 64 << 20
	unpaced     = 0
)

// within shortens a wait to the period: every log is to be read once in each.
func (o *Scrub) within(d time.Duration) time.Duration { return min(d, max(o.Period, scrubBreak)) }

// stirScrub has the scrub look at logs where a read has met damage.
func (s *Store) stirScrub() {
	select {
	case s.scrubWake <- struct{}{}:
	default:
	}
}

// scrub goes through the logs, one after the other, until ctx ends. Data that is not read is checked as well: that is when a second copy may still be good.
func (s *Store) scrub(ctx context.Context) {
	timer := time.NewTimer(s.options.Scrub.within(scrubDelay))
	defer timer.Stop()
	if s.options.Scrub.BytesPerSecond <= 0 {
		timer.Stop()
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			s.scrubDue(ctx)
			timer.Reset(s.options.Scrub.within(scrubPause))
		case <-s.scrubWake:
			s.scrubSuspects(ctx)
		}
	}
}

// scrubDue looks whether the logs in use have their files, and reads those that are due.
func (s *Store) scrubDue(ctx context.Context) {
	for _, l := range s.all() {
		if ctx.Err() != nil {
			return
		}
		if l.loaded.Load() && l.Err() == nil {
			l.checkFiles()
		}
		if nowMs()-l.scrubbed.Load() < s.options.Scrub.Period.Milliseconds() || l.Err() != nil {
			continue
		}
		s.tellScrub(ctx, l, l.scrub(ctx, s.options.Scrub.BytesPerSecond))
		select {
		case <-s.scrubWake: // they do not wait for the end of the round
			s.scrubSuspects(ctx)
		default:
		}
	}
}

// scrubSuspects reads the segments where damage was met.
func (s *Store) scrubSuspects(ctx context.Context) {
	for _, l := range s.all() {
		if at := l.suspect.Swap(0); at > 0 && l.Err() == nil && ctx.Err() == nil {
			s.tellScrub(ctx, l, l.scrubAt(ctx, protocol.Offset(at-1), max(suspectRate, s.options.Scrub.BytesPerSecond)))
		}
	}
}

func (s *Store) tellScrub(ctx context.Context, l *Log, err error) {
	if err != nil && ctx.Err() == nil {
		s.logger.Warn("cannot finish scrubbing the partition", slog.String("partition", l.tp.String()),
			slog.Any("error", err))
	}
}

// scrub checks all of the log, at rate bytes a second.
func (l *Log) scrub(ctx context.Context, rate int64) error {
	if err := l.ensure(); err != nil {
		return err
	}
	for _, s := range *l.segments.Load() {
		if err := l.scrubAt(ctx, s.Base(), rate); err != nil {
			return err
		}
	}
	l.unread.Store(nil) // all of it was read now
	l.scrubbed.Store(nowMs())
	return nil
}

// scrubAt checks the segment that holds an offset.
func (l *Log) scrubAt(ctx context.Context, at protocol.Offset, rate int64) error {
	segs := *l.segments.Load()
	i := max(0, segmentAt(segs, at))
	switch {
	case i >= len(segs):
		return nil
	case i == len(segs)-1:
		return l.scrubActive(ctx, segs[i], rate)
	case int64(segs[i+1].Base()) > l.durable.Load():
		return nil // what a crash may still take is not known to be damaged
	}
	return l.scrubSegment(ctx, segs[i], segs[i+1].Base(), rate)
}

// scrubActive checks the segment that is written to, up to where it ends now. If there is damage in it, another one is begun: then it is a segment like the others, and what is sound in it is served on.
func (l *Log) scrubActive(ctx context.Context, s *segment.Segment, rate int64) error {
	l.mu.Lock()
	size, end := s.Size(), protocol.Offset(l.end.Load())
	current := l.active() == s
	l.mu.Unlock()
	if !current || size == 0 {
		return nil
	}
	found, err := l.badOf(ctx, s, size, end, rate)
	if err != nil || len(found) == 0 {
		return err
	}
	l.mu.Lock()
	end = protocol.Offset(l.end.Load())
	if err = l.writable(-1); err == nil && l.active() == s {
		_, err = l.roll(end, l.config.Load(), nowMs())
	}
	l.mu.Unlock()
	l.dir().report()
	if err == nil {
		err = l.Flush()
	}
	if err != nil {
		return err
	}
	return l.scrubAt(ctx, s.Base(), rate)
}

// scrubSegment checks one segment, which ends before the offset next.
func (l *Log) scrubSegment(ctx context.Context, s *segment.Segment, next protocol.Offset, rate int64) error {
	found, err := l.badOf(ctx, s, s.Size(), next, rate)
	if err != nil {
		return err
	}
	l.takeTurn()
	defer l.endTurn()
	if l.Err() != nil || !l.has(s) {
		return nil
	}
	return l.setRanges(s, found)
}

// badOf finds what is damaged in the first size bytes of a segment, which end before the offset next, and what is missing between the two. One that has left the log meanwhile does not matter.
func (l *Log) badOf(ctx context.Context, s *segment.Segment, size int64, next protocol.Offset, rate int64) (found []segment.Extent, err error) {
	pace := func(bytes int) error {
		l.dir().metrics().scrubbed(int64(bytes))
		if rate == unpaced {
			return nil
		}
		return wait(ctx, time.Duration(int64(bytes)*int64(time.Second)/rate))
	}
	l.mu.Lock()
	epochs := slices.Clone(l.epochs.entries)
	l.mu.Unlock()
	reached := s.Base()
	visit := func(position int64, h *batch.Header) error {
		reached = h.NextOffset()
		if err := l.checkEpoch(epochs, h); err != nil {
			found = append(found, segment.Extent{From: h.BaseOffset, To: h.NextOffset(), Position: position, End: position + int64(h.Size()),
				Damage: &segment.DamageError{Name: s.Name(), Position: position, Offset: h.BaseOffset, Err: err}})
		}
		return nil
	}
	err = s.Scrub(segment.ScrubOptions{End: size, Next: next, Pace: pace, Visit: visit, Bad: func(e segment.Extent) { found = append(found, e) }, Again: func() { found, reached = nil, s.Base() }})
	if len(found) > 0 {
		reached = max(reached, found[len(found)-1].To)
	}
	if err == nil && reached < next && l.gapFree() { // somebody has taken a segment while the log was not in use
		found = append(found, segment.Extent{From: reached, To: next, Position: size, End: size, Damage: &segment.DamageError{Name: s.Name(), Position: size, Offset: reached, Err: fmt.Errorf("records up to offset %d are missing", next)}})
	}
	if err == nil || !l.has(s) || errors.Is(err, segment.ErrGone) {
		return found, nil
	}
	if ctx.Err() == nil && !noDescriptor(err) {
		l.unreadable(err)
	}
	return nil, err
}

func wait(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}
