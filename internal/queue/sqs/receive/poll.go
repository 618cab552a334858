package receive

import (
	"container/list"
	"context"
	"errors"
	"slices"
	"time"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
)

// shortPoll repeats its sweep only while no leader answers, as during a change of leader.
func (q *queue) shortPoll(ctx context.Context, d lease.Demand) ([]lease.Record, error) {
	sources, limit := q.nextSources(), answerTime
	if slices.ContainsFunc(sources, (*source).slow) {
		limit = slowAnswerTime
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	failure := errNoLeaders
	for pause := newBackoff(); ; sources = q.nextSources() {
		o := q.sweep(ctx, d, sources)
		failure = clearer(failure, o.err)
		switch {
		case len(o.records) > 0:
			return o.records, nil
		case q.ctx.Err() != nil:
			return nil, context.Cause(q.ctx)
		case o.full:
			return nil, lease.ErrTooMany
		case !retriable(o.err) || !pause.Wait(ctx):
			return nil, failure
		}
	}
}

// poll is a long poll. It keeps its place in queue.polls while it sweeps.
type poll struct {
	place  *list.Element
	parked bool        // guarded by queue.mu; a watcher clears it when it sends to wake
	wake   chan wakeUp // has room for one
}

// wakeUp tells a poll to sweep a source. The poll must send one outcome to report, which has room for it.
type wakeUp struct {
	source *source
	report chan<- outcome
}

func (q *queue) longPoll(ctx context.Context, d lease.Demand, wait time.Duration) ([]lease.Record, error) {
	expired := time.After(wait)
	p, first := q.join()
	defer q.leave(p)
	var o outcome // of the latest sweep
	if first {
		if o = q.sweep(ctx, d, q.nextSources()); len(o.records) > 0 || o.err != nil && !retriable(o.err) {
			return q.result(o)
		}
	}
	for {
		q.park(p)
		select {
		case w := <-p.wake:
			o = q.sweep(ctx, d, []*source{w.source})
			w.report <- o
			if len(o.records) > 0 {
				return o.records, nil
			}
		case <-expired:
			if o.err == nil && q.reachable() {
				return nil, nil
			}
			q.leave(p)
			return q.result(q.sweep(ctx, d, q.nextSources())) // finds the cause, or that it is over
		case <-q.ctx.Done():
			return q.result(outcome{})
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// result is the answer of a long poll whose last sweep had this outcome.
func (q *queue) result(o outcome) ([]lease.Record, error) {
	switch {
	case len(o.records) > 0 || q.ctx.Err() == nil:
		return o.records, o.err
	case q.deleted():
		return nil, api.ErrNoQueue
	}
	return nil, nil
}

func (q *queue) deleted() bool { return errors.Is(context.Cause(q.ctx), api.ErrNoQueue) }

// join adds a poll, and reports whether no older one is parked.
func (q *queue) join() (p *poll, first bool) {
	p = &poll{wake: make(chan wakeUp, 1)}
	q.mu.Lock()
	defer q.mu.Unlock()
	p.place = q.polls.PushBack(p)
	return p, q.parked == 0
}

func (q *queue) park(p *poll) {
	q.mu.Lock()
	defer q.mu.Unlock()
	p.parked = true
	q.parked++
	q.startWatchers()
}

// unpark reports whether p was parked. The caller holds mu.
func (q *queue) unpark(p *poll) bool {
	if !p.parked {
		return false
	}
	p.parked = false
	q.parked--
	return true
}

// leave removes a poll, if it is still there.
func (q *queue) leave(p *poll) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.polls.Remove(p.place)
	q.unpark(p)
	for _, s := range q.sources {
		if q.polls.Len() == 0 && s.interrupt != nil {
			s.interrupt(errIdle)
		}
	}
	select {
	case w := <-p.wake:
		w.report <- outcome{}
	default:
	}
}

// reachable reports whether any leader is believed to answer.
func (q *queue) reachable() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, s := range q.sources {
		if !s.failing && s.overdue == 0 {
			return true
		}
	}
	return false
}
