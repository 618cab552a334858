package receive

import (
	"cmp"
	"context"
	"errors"
	"time"

	"ottla/internal/meta/lease"
)

const (
	// watchTime is the length of one AwaitReady. A watcher notices a silent broker answerTime later.
	watchTime = 5 * time.Second
	// maxEmptyPause slows a watcher whose leader keeps announcing records that its polls do not get.
	maxEmptyPause = 8 * time.Millisecond
)

// errIdle says that a leader had no record for watchTime, or while any poll waited.
var errIdle = errors.New("no record is ready")

// awaitReady runs on the leader's broker, so that a caller can tell an idle queue from a silent broker.
func awaitReady(ctx context.Context, l lease.Leader, d lease.Demand) error {
	if _, remote := l.(Remote); !remote {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, watchTime, errIdle)
		defer cancel()
	}
	if err := l.AwaitReady(ctx, d.Group, d.Partitions); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// startWatchers gives each source a watcher if a poll is parked. The caller holds mu.
func (q *queue) startWatchers() {
	for _, s := range q.sources {
		if q.parked > 0 && !s.watched {
			s.watched = true
			q.r.running.Go(func() { q.watch(s) })
		}
	}
}

func (q *queue) watch(s *source) {
	for pause := newBackoff(); ; {
		served := false
		err := q.awaitSource(s)
		if err == nil {
			served, err = q.serve(s)
		}
		idle := errors.Is(err, errIdle)
		switch {
		case !q.keepWatching(s, err != nil && !idle && !errors.Is(err, lease.ErrTooMany)):
			return
		case served || idle:
			pause.Reset()
		case err == nil:
			pause.Max = maxEmptyPause
			pause.Wait(s.ctx)
		default:
			pause.Max = maxRetryPause
			pause.Wait(s.ctx)
		}
	}
}

// awaitSource ends with the last poll. A leader offers a record to one watcher at a time, so a watcher without
// polls would delay those of other nodes.
func (q *queue) awaitSource(s *source) error {
	ctx, interrupt := context.WithCancelCause(s.ctx)
	defer interrupt(nil)
	q.mu.Lock()
	s.interrupt = interrupt
	wanted := q.parked > 0
	q.mu.Unlock()
	if !wanted {
		return errIdle
	}
	return awaitReady(ctx, q.r.o.Leader(s.broker), lease.Demand{Group: q.group, Partitions: s.partitions})
}

// keepWatching records the state of a source, and reports whether its watcher must go on.
func (q *queue) keepWatching(s *source, failing bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	s.failing, s.watched = failing, q.parked > 0 && s.ctx.Err() == nil
	return s.watched
}

// serve wakes polls until one gets no record or none is parked. It reports whether any got records.
func (q *queue) serve(s *source) (served bool, err error) {
	for n, more := 1, true; more && s.ctx.Err() == nil; n = min(2*n, maxLeases) {
		reports := make(chan outcome, n)
		woken := q.wakeOldest(n, wakeUp{s, reports})
		more = woken > 0
		for range woken {
			o := <-reports
			served, more = served || len(o.records) > 0, more && len(o.records) > 0
			if err = o.err; o.full {
				err = lease.ErrTooMany
			}
		}
	}
	return served, err
}

func (q *queue) wakeOldest(n int, w wakeUp) (woken int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for e := q.polls.Front(); woken < n && q.parked > 0; e = e.Next() {
		if p := e.Value.(*poll); q.unpark(p) {
			p.wake <- w
			woken++
		}
	}
	return woken
}
