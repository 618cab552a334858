package log

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/base/retry"
	"ottla/log/compact"
)

// CleanerOptions is what of compaction may change while it runs.
type CleanerOptions struct {
	Backoff        time.Duration // log.cleaner.backoff.ms; 0: 15 seconds
	Buffer         int64         // log.cleaner.dedupe.buffer.size, in bytes: what the keys of one log may take; 0: 128 MiB
	BytesPerSecond float64       // log.cleaner.io.max.bytes.per.second, read and written; 0: no limit
	Paused         bool          // log.cleaner.threads is 0
}

// SetCleaner changes how logs are compacted: the limit of bytes at once, the rest from the next log on.
func (s *Store) SetCleaner(o CleanerOptions) {
	if o.Backoff <= 0 {
		o.Backoff = 15 * time.Second
	}
	if o.Buffer <= 0 {
		o.Buffer = 128 << 20
	}
	s.pace.Limit(o.BytesPerSecond)
	s.cleaning.Store(&o)
}

// cleaner compacts the logs of a store, the dirtiest first, one at a time. It belongs to the goroutine of run.
type cleaner struct {
	store       *Store
	quarantined map[*Log]quarantine
}

// cleanerState is what the cleaner keeps in each log.
type cleanerState struct {
	offset    atomic.Int64                // compaction has seen every record below it: see cleaned.go
	failure   atomic.Pointer[Uncompacted] // nil unless the log is quarantined
	paused    atomic.Bool                 // see Log.PauseCleaning
	inspected bool                        // the cleaner has looked at the files of the log before it was loaded
	// nextSearchMs is when the cleaner next looks for tombstones that are due. It is 0 after a start.
	nextSearchMs int64
}

// quarantine is a log that could not be cleaned. Its records stay as they are, and readers notice nothing.
type quarantine struct {
	failures int
	until    time.Time
}

// Uncompacted is why a log could not be compacted, for operators.
type Uncompacted struct {
	Since, Next time.Time // when it failed first, and when it is tried again
	Err         error     // of the last attempt
}

// The first pause after a failed cleaning, which doubles, and the longest.
const (
	firstPause = time.Minute
	lastPause  = time.Hour
)

func newCleaner(s *Store) *cleaner {
	return &cleaner{store: s, quarantined: map[*Log]quarantine{}}
}

// run cleans until ctx ends.
func (c *cleaner) run(ctx context.Context) {
	for retry.Sleep(ctx, c.backoff()) {
		c.cleanAll(ctx)
	}
}

func (c *cleaner) backoff() time.Duration { return c.store.cleaning.Load().Backoff }

// cleanAll cleans until no log is worth it.
func (c *cleaner) cleanAll(ctx context.Context) {
	running := func() bool { return ctx.Err() == nil && !c.store.cleaning.Load().Paused }
	for worked := true; worked && running(); {
		l, d := c.dirtiest()
		if l != nil {
			c.clean(ctx, l, d)
			continue
		}
		worked = false
		for _, l := range c.compacted() {
			if running() && c.removeTombstones(ctx, l) {
				worked = true
			}
		}
	}
}

func (c *cleaner) isQuarantined(l *Log, now time.Time) bool {
	return now.Before(c.quarantined[l].until)
}

// dirtiest is the log with the largest share of new bytes; nil if none is worth a cleaning.
func (c *cleaner) dirtiest() (best *Log, most dirty) {
	now := time.Now()
	for _, l := range c.compacted() {
		if c.isQuarantined(l, now) {
			continue
		}
		config := l.config.Load()
		job := compaction{l, config}
		rollErr := job.rollIfDue(now.UnixMilli())
		d, err := job.cleanable(now.UnixMilli())
		if err := errors.Join(rollErr, err); err != nil {
			c.failed(l, err)
			continue
		}
		if d.worthwhile(config) && (best == nil || d.ratio > most.ratio) {
			best, most = l, d
		}
	}
	return best, most
}

// compacted lists the open logs that are compacted, and forgets the quarantine of all others.
func (c *cleaner) compacted() []*Log {
	s := c.store
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*Log
	for _, l := range s.logs {
		if l.config.Load().cleanedLocally() {
			out = append(out, l)
		}
	}
	slices.SortFunc(out, compareLogs) // of equally dirty ones always the same is next
	for l := range c.quarantined {
		if s.logs[l.tp] != l || !l.config.Load().cleanedLocally() {
			c.endQuarantine(l)
		}
	}
	s.metrics.setAside(len(c.quarantined))
	return out
}

func (c *cleaner) clean(ctx context.Context, l *Log, d dirty) (_ cleanStats, ok bool) {
	began := time.Now()
	stats, err := compaction{log: l}.clean(ctx, d, c.store.cleaning.Load().Buffer, c.store.pace)
	c.store.metrics.cleaned(stats)
	if err != nil {
		if ctx.Err() == nil {
			c.failed(l, err)
		}
		return stats, false
	}
	c.endQuarantine(l)
	l.cleaning.nextSearchMs = compact.Horizon(nowMs(), l.config.Load().DeleteRetentionMs)
	level := slog.LevelInfo
	if stats.Keyless > 0 {
		level = slog.LevelWarn // the topic was not compacted when they came
	}
	c.store.logger.Log(ctx, level, "log compacted", slog.String("partition", l.tp.String()), slog.Int64("offset", int64(d.end)), slog.Int("passes", stats.passes),
		slog.Int64("records_kept", stats.Kept), slog.Int64("records_dropped", stats.Dropped), slog.Int64("records_without_key_dropped", stats.Keyless),
		slog.Int64("bytes_read", stats.BytesRead), slog.Int64("bytes_written", stats.BytesWritten), slog.Duration("took", time.Since(began)))
	return stats, true
}

func (c *cleaner) endQuarantine(l *Log) {
	delete(c.quarantined, l)
	l.cleaning.failure.Store(nil)
}

// failed sets a log aside for a while. Segments that went away are no failure.
func (c *cleaner) failed(l *Log, err error) {
	q := c.quarantined[l]
	if errors.Is(err, errCleaningOvertaken) {
		q.until = time.Now().Add(c.backoff())
		c.quarantined[l] = q
		return
	}
	l.corruption.suspectIn(err)
	pause := min(lastPause, firstPause<<min(q.failures, 10))
	now := time.Now()
	q.failures, q.until = q.failures+1, now.Add(pause)
	c.quarantined[l] = q
	shown := &Uncompacted{Since: now, Next: q.until, Err: err}
	if before := l.cleaning.failure.Load(); before != nil {
		shown.Since = before.Since
	}
	l.cleaning.failure.Store(shown)
	c.store.metrics.cleanFailed()
	c.store.logger.Warn("log compaction failed; retrying later", slog.String("partition", l.tp.String()),
		slog.Int("failures", q.failures), slog.Duration("next_try_in", pause), slog.Any("error", err))
}
