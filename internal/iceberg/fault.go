package iceberg

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"ottla/internal/iceberg/table"
	"ottla/internal/storage/status"
)

const (
	shortestBackoff, longestBackoff = 250 * time.Millisecond, time.Minute
	// A fault is logged once it has outlasted a leader change.
	quietFault = 10 * time.Second
)

// fault remembers that one kind of a committer's work fails.
type fault struct {
	logger *slog.Logger
	urgent bool // log at once, because the next attempt may pass over the cause

	mu          sync.Mutex
	err         error
	first, last time.Time
	logged      bool
}

// record takes the outcome of an attempt, unless its caller has given up.
func (f *fault) record(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.last = time.Now(); f.err == nil {
		f.first = f.last
	}
	switch f.err = err; {
	case err == nil && f.logged:
		f.logged = false
		f.logger.Info("work on an Iceberg table succeeds again")
	case err != nil && !f.logged && (f.urgent || f.last.Sub(f.first) >= quietFault):
		f.logged = true
		f.logger.Warn("work on an Iceberg table fails, and is retried", "cause", err)
	}
}

// retryAt returns the time of the next attempt, which is zero unless the work fails.
func (f *fault) retryAt() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		return time.Time{}
	}
	return f.last.Add(min(max(f.last.Sub(f.first)/2, shortestBackoff), longestBackoff))
}

func (f *fault) failing() bool { return !f.retryAt().IsZero() }

func (f *fault) backingOff() bool { return time.Now().Before(f.retryAt()) }

func (f *fault) status() status.Failure {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		return status.Failure{}
	}
	return status.Failure{
		Error: f.err.Error(), FailingMs: time.Since(f.first).Milliseconds(), Damaged: table.Damaged(f.err),
	}
}
