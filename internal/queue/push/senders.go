package push

// This file runs a queue's requests, and stores their outcomes.

import (
	"context"
	"errors"
	"sync"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/meta/lease"
	"ottla/protocol"
)

// quickRequest is the time within which an endpoint answers if storing a lease would hold it up noticeably.
const quickRequest = 10 * time.Millisecond

// senders is the goroutines that make a queue's requests.
type senders struct {
	mu      sync.Mutex
	waiting []*delivery
	running int
	isQuick bool // the last request was accepted within quickRequest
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
func (q *queue) start(d *delivery) {
	q.p.budget.add(&q.held, costOf(&d.Record))
	d.isAhead = int(q.leases.Add(1)) > d.maxRequests
	q.health.started(d)
	s := &q.senders
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = append(s.waiting, d)
	if s.running < d.maxRequests {
		s.running++
		q.p.running.Go(q.send)
	}
}

// next returns nil if the caller has to end. It gives up a record that was leased ahead if the endpoint has become
// slow or has failed, so that the record neither follows an old plan nor spends an attempt in an outage.
func (s *senders) next() (_ *delivery, isWanted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) == 0 || s.running > s.waiting[0].maxRequests {
		s.running--
		return nil, false
	}
	d := s.waiting[0]
	s.waiting[0], s.waiting = nil, s.waiting[1:]
	return d, s.isQuick || !d.isAhead
}

func (q *queue) send() {
	for d, isWanted := q.senders.next(); d != nil; d, isWanted = q.senders.next() {
		action, isKnown := lease.Return, true
		if isWanted {
			began := time.Now()
			action, isKnown = q.deliver(d, began)
			q.senders.mu.Lock()
			q.senders.isQuick = action == lease.Accept && time.Since(began) < quickRequest
			q.senders.mu.Unlock()
		}
		if isKnown {
			q.addOutcome(outcome{d, action})
		} else {
			q.p.budget.add(&q.held, -costOf(&d.Record))
		}
		q.leases.Add(-1) // the next lease is then stored together with this outcome
		async.Signal(q.finished)
	}
}

func (q *queue) addOutcome(o outcome) {
	s := &q.senders
	s.mu.Lock()
	defer s.mu.Unlock()
	earlier, isStoring := s.outcomes[o.Partition]
	s.outcomes[o.Partition] = append(earlier, o)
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
