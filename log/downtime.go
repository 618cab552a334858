package log

// This file keeps a node's downtime from ageing records. The node cannot tell downtime from a clock that was set
// forward meanwhile, and in either case no consumer has had that time to read.

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"ottla/internal/base/retry"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

const (
	// uptimeInterval is how often a node notes that it runs.
	uptimeInterval = 10 * time.Minute
	// countedDowntime is how long after the last note the node is still taken to have run.
	countedDowntime = 3 * uptimeInterval
)

// Downtime has the gaps before this start of the node, oldest first. steppedMs covers the time since.
type Downtime []checkpoint.Gap

// Downtime returns the gaps that the store has found when it was opened.
func (s *Store) Downtime() Downtime { return s.clock.Gaps }

// ExpiredBeforeMs returns the Unix time since which the node has run for periodMs.
func (d Downtime) ExpiredBeforeMs(nowMs, periodMs int64) int64 {
	before := nowMs - periodMs - steppedMs(periodMs)
	for _, gap := range slices.Backward(d) {
		isCorrected := gap.ToMs > nowMs // the clock has been set back since
		if !isCorrected && gap.ToMs > before {
			before -= gap.ToMs - gap.FromMs
		}
	}
	return before
}

// Downtime is Store.Downtime, but a gap ends at the first record that has certainly arrived during it. That record came
// from another leader, so the partition was not down. A span that began earlier may be an estimate after a crash.
func (l *Log) Downtime() Downtime { return l.dir().store.Downtime().without(&l.arrivals) }

func (d Downtime) without(t *arrivals) Downtime {
	gaps := slices.Clone(d)
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, gap := range gaps {
		next := slices.IndexFunc(t.spans, func(s arrivalSpan) bool { return s.FirstMs > gap.FromMs })
		if next >= 0 {
			gaps[i].ToMs = min(gap.ToMs, t.spans[next].FirstMs)
		}
	}
	return gaps
}

// Age is a.Age without this node's downtime, which the receiver of an age does not know.
func (l *Log) Age(a Arrival) protocol.Age {
	if d := l.dir().store.Downtime(); len(d) > 0 && a != (Arrival{}) && a.FirstMs < d[len(d)-1].ToMs {
		d = d.without(&l.arrivals)
		a.FirstMs, a.LastMs = a.FirstMs+d.msSince(a.FirstMs), a.LastMs+d.msSince(a.LastMs)
	}
	return a.Age()
}

// msSince returns the downtime after a Unix time.
func (d Downtime) msSince(ms int64) (sum int64) {
	now := nowMs()
	for _, gap := range d {
		if gap.ToMs <= now {
			sum += max(0, gap.ToMs-max(gap.FromMs, ms))
		}
	}
	return sum
}

// runningAt returns c with the note that the node runs at a Unix time.
func runningAt(c checkpoint.Clock, nowMs int64) checkpoint.Clock {
	gaps := slices.DeleteFunc(slices.Clone(c.Gaps), func(g checkpoint.Gap) bool { return g.ToMs > nowMs })
	if from := c.RunningMs + countedDowntime.Milliseconds(); c.RunningMs > 0 && from < nowMs {
		gaps = append(gaps, checkpoint.Gap{FromMs: from, ToMs: nowMs})
	}
	return checkpoint.Clock{RunningMs: nowMs, Gaps: gaps[max(0, len(gaps)-maxClockSteps):]}
}

// readClock returns the latest note of all directories. Without one, all time counts.
func (s *Store) readClock() (latest checkpoint.Clock) {
	for _, d := range s.dirs {
		if d.err() != nil {
			continue
		}
		c, err := checkpoint.ReadClock(d.fs, d.path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.logger.Warn("cannot read when the node last ran", slog.String("directory", d.path), slog.Any("error", err))
		}
		if c.RunningMs > latest.RunningMs {
			latest = c
		}
	}
	return latest
}

// NoteUptime writes down that the node runs. It returns the task that repeats that until its context ends.
func (s *Store) NoteUptime() (repeat func(context.Context) error) {
	c := s.writeClock(s.clock)
	return func(ctx context.Context) error {
		for retry.Sleep(ctx, uptimeInterval) {
			c = s.writeClock(c)
		}
		return nil
	}
}

// writeClock returns the note that follows the previous one.
func (s *Store) writeClock(previous checkpoint.Clock) checkpoint.Clock {
	c := runningAt(previous, nowMs())
	for _, d := range s.dirs {
		if d.err() != nil {
			continue
		}
		if err := checkpoint.WriteClock(d.fs, d.path, c); err != nil {
			s.logger.Warn("cannot note that the node runs", slog.String("directory", d.path), slog.Any("error", err))
		}
	}
	return c
}
