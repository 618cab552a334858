package iceberg

// This file decides when a table's rounds run.

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
	"ottla/protocol"
)

// committer makes the versions of one table. Nothing depends on its being the only one.
type committer struct {
	s      *Service
	id     protocol.TopicID
	topic  string
	logger *slog.Logger
	ctx    context.Context
	stop   context.CancelFunc
	woken  chan struct{}

	hurried atomic.Int64 // counts the calls of hurry

	closingSince protocol.Offset // of the last state.Closing that it has taken on; guarded by Service.mu

	loaded atomic.Pointer[version] // a committed one, or nil
	faults struct{ commit, merge, sweep, check, verify, catalog fault }

	notices       sync.Map    // an external.ErrMisplaced or ErrUnprotected by namespace
	recheckWanted atomic.Bool // by a flush; see recheck
	suspicion     suspicion
	widening      atomic.Pointer[string] // describes the one in progress

	lock      semaphore  // held during a round; it guards the remaining fields
	directory string     // for the table, while that has not been created
	dropping  time.Time  // of the first attempt to purge the table
	hasLegacy bool       // files with legacy names may be left
	retry     *sideRetry // nil unless one is in progress
	told      told
	sweeper   sweeper
}

func newCommitter(s *Service, id protocol.TopicID, topic string) *committer {
	c := &committer{
		s: s, id: id, topic: topic, logger: s.o.Logger.With("topic", topic),
		woken: make(chan struct{}, 1), lock: make(semaphore, 1), suspicion: suspicion{lock: make(semaphore, 1)},
	}
	c.ctx, c.stop = context.WithCancel(s.ctx)
	c.faults.commit.logger = c.logger.With("work", "commit")
	c.faults.merge.logger = c.logger.With("work", "merging files")
	c.faults.merge.urgent = true
	c.faults.sweep.logger = c.logger.With("work", "deleting files")
	c.faults.check.logger = c.logger.With("work", "checking files")
	c.faults.verify.logger = c.logger.With("work", "verifying files")
	c.faults.catalog.logger = c.logger.With("work", "external catalog")
	return c
}

// wake has the committer look at the metadata again.
func (c *committer) wake() {
	async.Signal(c.woken)
}

// hurry has the committer begin a round.
func (c *committer) hurry() {
	c.hurried.Add(1)
	c.wake()
}

func (c *committer) run() {
	defer func() {
		c.lock <- struct{}{} // for good, so that no flush starts another sweep
		c.sweeper.running.Wait()
	}()
	for c.ctx.Err() == nil {
		began, task := time.Now(), c.task()
		if result := c.attempt(c.ctx); !result.again {
			c.rest(began, task)
		}
	}
}

// task is what the operator wants of the table. A change takes effect at once.
type task struct {
	layout
	drop    bool
	hurried int64
}

func (c *committer) task() task {
	img := c.s.image.Load()
	t := img.Table(c.id)
	return task{layoutOf(img, c.id), t != nil && t.Dropped, c.hurried.Load()}
}

// rest waits until the next round is due.
func (c *committer) rest(last time.Time, done task) {
	for c.task() == done {
		select {
		case <-c.woken:
		case <-time.After(time.Until(c.nextRound(last))):
			return
		case <-c.ctx.Done():
			return
		}
	}
}

// nextRound gives each table its own moment within the interval, so that a broker's work is even.
func (c *committer) nextRound(last time.Time) time.Time {
	interval := c.s.interval()
	phase := time.Duration(spread(c.id, int64(interval)))
	next := last.Add(interval - time.Duration(last.Add(phase).UnixNano())%interval)
	if retry := c.faults.commit.retryAt(); !retry.IsZero() {
		// The partitions that work keep their interval, unless that is shorter than a second.
		return last.Add(min(retry.Sub(last), max(interval, time.Second)))
	}
	return next
}

// attempt runs a round when it is the table's turn.
func (c *committer) attempt(ctx context.Context) outcome {
	select {
	case <-c.s.o.Registered:
	case <-ctx.Done():
		return outcome{err: ctx.Err()}
	}
	for _, s := range []semaphore{c.lock, c.s.rounds} {
		if err := s.acquire(ctx); err != nil {
			return outcome{err: err}
		}
		defer s.release()
	}
	result := c.round(ctx)
	c.faults.commit.record(ctx, result.err)
	return result
}
