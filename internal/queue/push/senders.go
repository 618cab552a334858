package push

// This file runs a queue's requests, and stores their outcomes.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/meta/lease"
	"ottla/protocol"
)

const (
	// quickRequest is the time within which an endpoint answers if storing a lease would hold it up noticeably.
	quickRequest = 10 * time.Millisecond
	// stallTime is how long records that were leased ahead wait for any request to end.
	stallTime = 100 * time.Millisecond
)

// senders is the goroutines that make a queue's requests.
type senders struct {
	mu      sync.Mutex
	waiting []*delivery
	running int
	stall   *time.Timer // calls stalled; nil before the first record is leased ahead
	limit   int         // of running, by the latest plan
	isQuick bool        // the last request was accepted within quickRequest
	// outcomes has an entry for each partition whose outcomes a goroutine is storing, with those that come next.
	outcomes map[protocol.TopicIDPartition][]outcome
}

// outcome is how to end the lease of a delivery.
type outcome struct {
	*delivery
	action lease.Action
}

// maxLeases is how many records may be leased for so many requests. A quick endpoint has its next ones ready.
func (s *senders) maxLeases(maxRequests int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isQuick {
		return 4 * maxRequests
	}
	return maxRequests
}

func (s *senders) inFlight() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running
}

// start has a leased record sent.
func (q *queue) start(d *delivery, maxRequests int) {
	q.p.budget.add(&q.held, costOf(&d.Record))
	d.isAhead = int(q.leases.Add(1)) > maxRequests
	q.health.started(d)
	s := &q.senders
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting, s.limit = append(s.waiting, d), maxRequests
	if s.running < s.limit {
		s.running++
		q.p.running.Go(q.send)
	}
	if d.isAhead && s.stall == nil {
		s.stall = time.AfterFunc(stallTime, q.stalled)
	} else if d.isAhead {
		s.stall.Reset(stallTime)
	}
}

func (q *queue) send() {
	for d := q.next(); d != nil; d = q.next() {
		began := time.Now()
		action, isKnown := q.deliver(d, began)
		s := &q.senders
		s.mu.Lock()
		s.isQuick = isKnown && action == lease.Accept && time.Since(began) < quickRequest
		if isKnown {
			q.end(outcome{d, action})
		} else {
			q.p.budget.add(&q.held, -costOf(&d.Record))
			q.leases.Add(-1)
		}
		s.mu.Unlock()
	}
}

// next returns nil if the calling sender has to end.
func (q *queue) next() *delivery {
	s := &q.senders
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isQuick {
		q.giveUpAhead()
	}
	if len(s.waiting) == 0 || s.running > s.limit {
		s.running--
		return nil
	}
	d := s.waiting[0]
	s.waiting[0], s.waiting = nil, s.waiting[1:]
	if d.isAhead {
		s.stall.Reset(stallTime)
	}
	return d
}

func (q *queue) stalled() {
	s := &q.senders
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isQuick = false
	q.giveUpAhead()
}

// giveUpAhead returns the records that were leased ahead, so that they neither follow an old plan, nor spend an attempt
// in an outage, nor stay locked. The caller holds senders.mu.
func (q *queue) giveUpAhead() {
	q.senders.waiting = slices.DeleteFunc(q.senders.waiting, func(d *delivery) bool {
		if d.isAhead {
			q.end(outcome{d, lease.Return})
		}
		return d.isAhead
	})
}

// end has an outcome stored. The next lease need not wait for that. The caller holds senders.mu.
func (q *queue) end(o outcome) {
	s := &q.senders
	earlier, isStoring := s.outcomes[o.Partition]
	s.outcomes[o.Partition] = append(earlier, o)
	q.leases.Add(-1)
	async.Signal(q.finished)
	if isStoring {
		return
	}
	q.p.running.Go(func() {
		for some := s.takeOutcomes(o.Partition); len(some) > 0; some = s.takeOutcomes(o.Partition) {
			q.store(some)
		}
	})
}

func (s *senders) takeOutcomes(id protocol.TopicIDPartition) []outcome {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.outcomes[id]
	s.outcomes[id] = nil
	if len(taken) == 0 {
		delete(s.outcomes, id)
	}
	return taken
}

// store ends leases of one partition. If that fails, they expire and the records are pushed again.
func (q *queue) store(outcomes []outcome) {
	changes, cost := make([]lease.Change, len(outcomes)), 0
	var deadline time.Time
	for i, o := range outcomes {
		changes[i] = lease.Change{Receipt: o.Receipt, Action: o.action}
		cost += costOf(&o.Record)
		if expiry := o.startBy.Add(o.timeout + changeWait); expiry.After(deadline) {
			deadline = expiry
		}
	}
	ctx, cancel := context.WithDeadline(q.p.sending, deadline)
	defer cancel()
	for _, err := range q.p.o.Leases.ChangeLeases(ctx, q.group, changes) {
		if err != nil && !errors.Is(err, lease.ErrFinished) && !errors.Is(err, lease.ErrStale) { // purged or reset
			q.health.setLeaseError(err)
		}
	}
	q.p.budget.add(&q.held, -cost)
	async.Signal(q.finished) // the next lease may have lacked this memory
}
