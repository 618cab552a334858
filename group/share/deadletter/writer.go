// Package deadletter writes the records that a share group gives up on to the group's dead-letter
// topic (KIP-1191). A letter is written at least once: a write whose outcome is unknown is repeated.
package deadletter

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ottla/group/share/state"
	"ottla/internal/base/retry"
	"ottla/log"
	"ottla/protocol"
)

const (
	// maxBatches are composed or under way at a time, which bounds the writer's memory.
	maxBatches = 8
	// attemptTimeout bounds the wait for the controller or for the replicas of one batch.
	attemptTimeout = 30 * time.Second
	minBackoff     = 50 * time.Millisecond
	maxBackoff     = 2 * time.Second
	// alarmAfter failures in a row raise the alarm. Fewer are normal when a leader changes.
	alarmAfter = 4
	// repeatAlarm is how often a lasting alarm is logged.
	repeatAlarm = time.Minute
)

// Letters asks for one dead letter for each offset of some ranges of a share partition that this
// broker leads.
type Letters struct {
	Key state.Key
	// Ranges ascend. The writer uses First, Last, DeliveryCount and Cause.
	Ranges []state.Range
}

// Options configure a Writer. All but Authorizer are required.
type Options struct {
	Cluster    Cluster
	Logs       Logs
	Logger     *slog.Logger
	Metrics    *Metrics
	Authorizer Authorizer
}

// Authorizer is asked before each batch of dead letters.
type Authorizer interface {
	// CheckDeadLetters returns why the ACLs forbid a group's letters to go from one topic to another, with
	// the next step for an operator. The letters then wait.
	CheckDeadLetters(group, from, to string, copies bool) error
}

// Writer writes dead letters. It reads the group's errors.deadletterqueue.* configs and the source
// records itself. It has one goroutine for each share partition with unwritten letters, and is safe
// for concurrent use.
type Writer struct {
	o        Options
	slots    chan struct{} // a semaphore of maxBatches
	lifetime context.Context
	stop     context.CancelFunc
	running  sync.WaitGroup

	mu     sync.Mutex
	queues map[state.Key]*queue
	large  chan struct{} // not nil while a large letter is under way
}

// queue holds the requests of one share partition. Writer.mu guards it.
type queue struct {
	waiting      []request
	stalled      string
	stalledTopic string // the dead-letter topic that stalled may name
}

type request struct {
	ctx    context.Context
	ranges []state.Range
	done   func(error)
}

// NewWriter returns a writer. Close must follow.
func NewWriter(o Options) *Writer {
	w := &Writer{o: o, slots: make(chan struct{}, maxBatches), queues: map[state.Key]*queue{}}
	w.lifetime, w.stop = context.WithCancel(context.Background())
	return w
}

// Write calls done once, on another goroutine: with nil when all in-sync replicas have the letters,
// or when the group no longer has a dead-letter topic. The caller then stores the ranges as Archived.
// Failures are retried until ctx ends, which the caller arranges when it stops leading the share
// partition; only then, or when the writer closes, does done get an error. Write does not block and
// does not keep l.Ranges. done must not block.
func (w *Writer) Write(ctx context.Context, l Letters, done func(error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.lifetime.Err(); err != nil {
		go done(err)
		return
	}
	q := w.queues[l.Key]
	if q == nil {
		q = &queue{}
		w.queues[l.Key] = q
		w.running.Go(func() { w.drain(l.Key, q) })
	}
	q.waiting = append(q.waiting, request{ctx: ctx, ranges: slices.Clone(l.Ranges), done: done})
}

// Stalled returns why the dead letters of a share partition cannot be written, with the next step
// for an operator. It returns "" if none is failing.
func (w *Writer) Stalled(key state.Key) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if q := w.queues[key]; q != nil {
		return q.stalled
	}
	return ""
}

// Close fails the unwritten letters and waits for the goroutines. The next leader writes them.
func (w *Writer) Close() {
	w.mu.Lock()
	w.stop()
	w.mu.Unlock()
	w.running.Wait()
}

func (w *Writer) drain(key state.Key, q *queue) {
	for requests := w.take(key, q); len(requests) > 0; requests = w.take(key, q) {
		ctx, cancel := context.WithCancel(requests[0].ctx)
		release := context.AfterFunc(w.lifetime, cancel)
		err := w.writeAll(ctx, q, &job{key: key, rest: rangesOf(requests)})
		release()
		cancel()
		for _, r := range requests {
			r.done(err)
		}
	}
}

// take returns the first waiting requests that have one context. It removes an empty queue.
func (w *Writer) take(key state.Key, q *queue) []request {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for n < len(q.waiting) && q.waiting[n].ctx == q.waiting[0].ctx {
		n++
	}
	if n == 0 {
		delete(w.queues, key)
	}
	taken := slices.Clone(q.waiting[:n])
	q.waiting = slices.Delete(q.waiting, 0, n)
	return taken
}

// rangesOf returns the ranges of some requests in ascending order, with each offset once.
func rangesOf(requests []request) []state.Range {
	var all []state.Range
	for _, r := range requests {
		all = append(all, r.ranges...)
	}
	slices.SortFunc(all, func(a, b state.Range) int { return cmp.Compare(a.First, b.First) })
	kept, next := all[:0], protocol.Offset(0)
	for _, r := range all {
		if r.First = max(r.First, next); r.First <= r.Last {
			kept, next = append(kept, r), r.Last+1
		}
	}
	return kept
}

// writeAll retries until a job is finished or ctx ends.
func (w *Writer) writeAll(ctx context.Context, q *queue, j *job) error {
	defer w.setStalled(q, "", "")
	logger := w.o.Logger.With(slog.String("group", protocol.Printable(j.key.Group)),
		slog.String("topic", w.sourceName(j.key)), slog.Int("partition", int(j.key.Partition)))
	var logged time.Time
	backoff := retry.Backoff{First: minBackoff, Max: maxBackoff}
	for failures := 0; len(j.rest) > 0; {
		topic := w.configuredTopic(j.key)
		err := w.attempt(ctx, j, logger)
		if err == nil {
			if failures >= alarmAfter {
				w.setStalled(q, "", "")
				logger.Info("dead letters are no longer stalled")
			}
			failures, logged = 0, time.Time{}
			backoff.Reset()
			continue
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if ready := pendingUntil(err); ready != nil { // no failure, and the wait takes no slot
			select {
			case <-ready:
			case <-ctx.Done():
			}
			continue
		}
		w.o.Metrics.failures.Inc()
		if failures++; failures >= alarmAfter {
			w.setStalled(q, topic, err.Error())
			if now := time.Now(); now.Sub(logged) >= repeatAlarm {
				logged = now
				logger.Error("cannot write dead letters: the records are kept and the write is retried",
					slog.Int64("offset", int64(j.rest[0].First)), slog.Any("error", err))
			}
		}
		if !backoff.Wait(ctx) {
			return ctx.Err()
		}
	}
	return nil
}

// pendingUntil returns the channel that a read of tiered storage or a large letter waits for, or else nil.
func pendingUntil(err error) <-chan struct{} {
	if pending, ok := errors.AsType[*log.PendingError](err); ok {
		return pending.Ready
	}
	return nil
}

func (w *Writer) setStalled(q *queue, topic, reason string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case q.stalled == "" && reason != "":
		w.o.Metrics.failing.Inc()
	case q.stalled != "" && reason == "":
		w.o.Metrics.failing.Dec()
	}
	q.stalled, q.stalledTopic = reason, topic
}

// attempt writes the next batch of a job.
func (w *Writer) attempt(ctx context.Context, j *job, logger *slog.Logger) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	to, err := w.destination(ctx, j.key)
	if errors.Is(err, errNoTopicConfigured) {
		logger.Warn("archiving records without dead letters: the group no longer has a dead-letter topic",
			slog.Int64("offset", int64(j.rest[0].First)))
		j.rest = nil
		return nil
	}
	if err != nil {
		return err
	}
	select {
	case w.slots <- struct{}{}:
		defer func() { <-w.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	return w.writeBatch(ctx, j, to, logger)
}
