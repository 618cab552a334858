package push

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/meta/lease"
	"ottla/protocol"
)

const (
	// replanInterval is the longest time for which a waiting queue does not look at the metadata.
	replanInterval = time.Second
	// retryInterval is the pause after the broker had no lease or no memory for a queue.
	retryInterval = 200 * time.Millisecond
	// A lease lasts for leaseWait + the request's timeout + changeWait. leaseWait is for storing it. changeWait is
	// for storing the outcome, and for the difference between the clocks of two leaders.
	leaseWait  = 5 * time.Second
	changeWait = 5 * time.Second
)

// queue pushes one group's partitions on this broker.
type queue struct {
	p        *Pusher
	group    string
	health   health
	senders  senders
	leases   atomic.Int64  // of records whose request has not ended
	finished chan struct{} // holds a token after a request has ended
	allowed  atomic.Bool   // the guard has passed the destination, and refused no connection since
	held     int           // bytes of the budget, under its lock

	// These belong to run.
	source source
	ready  bool // a lease is worth trying
	rounds int
}

func (q *queue) run() {
	for q.p.leasing.Err() == nil {
		assigned, active := q.p.assigned(q)
		if !active {
			return
		}
		if pause := q.step(assigned); pause > 0 {
			select {
			case <-time.After(min(pause, replanInterval)):
			case <-q.finished:
			case <-q.p.leasing.Done():
			}
		}
	}
}

// step either waits for something or leases records, so that no lease follows an outdated plan. It returns how
// long to pause before the next step, unless a request ends.
func (q *queue) step(assigned []protocol.TopicIDPartition) time.Duration {
	s, ok := readSettings(q.p.o.Cluster.GroupConfig(q.group))
	if !ok {
		return replanInterval
	}
	if s.source != q.source {
		q.source = s.source
		q.allowed.Store(false)
		q.health.reset()
	}
	pl := q.p.plan(q.group, s, assigned)
	if len(pl.partitions) > 0 && !q.allowed.Load() {
		return q.checkDestination(s)
	}
	q.health.setRefusal(causeDenied, pl.denial)
	free, pause := q.health.admit(q.senders.maxLeases(pl.maxRequests) - int(q.leases.Load()))
	switch {
	case len(pl.partitions) == 0 || free <= 0:
		return cmp.Or(pause, replanInterval)
	case !q.ready:
		return q.awaitRecords(pl)
	}
	return q.dispatch(pl, free)
}

func (q *queue) checkDestination(s *settings) time.Duration {
	if err := q.p.guard(s).check(q.p.leasing, s.url); err != nil {
		q.health.setRefusal(causeRefused, err)
		return replanInterval
	}
	q.allowed.Store(true)
	return 0
}

func (q *queue) awaitRecords(pl *plan) time.Duration {
	ctx, cancel := context.WithTimeout(q.p.leasing, replanInterval)
	defer cancel()
	err := q.p.o.Leases.AwaitReady(ctx, q.group, pl.partitions)
	if q.ready = ctx.Err() == nil; !q.ready {
		q.health.setLeaseError(nil)
	} else if err != nil { // the lease will report it, or serve the other partitions
		return retryInterval
	}
	return 0
}

// dispatch leases up to n records and starts their requests.
func (q *queue) dispatch(pl *plan, n int) time.Duration {
	n, reserved := q.p.budget.reserve(&q.held, n)
	if n == 0 {
		return retryInterval
	}
	defer q.p.budget.add(&q.held, -reserved)

	q.rounds++
	first, leasedBy := q.rounds%len(pl.partitions), time.Now().Add(leaseWait)
	ctx, cancel := context.WithDeadline(q.p.sending, leasedBy)
	defer cancel()
	records, err := q.p.o.Leases.Lease(ctx, lease.Demand{
		Group: q.group, Partitions: slices.Concat(pl.partitions[first:], pl.partitions[:first]), Holder: "push",
		Duration: leaseWait + pl.timeout + changeWait, MaxRecords: n, MaxBytes: leaseBytes,
	})
	q.ready = len(records) == n
	if q.health.setLeaseError(err); err != nil {
		return retryInterval
	}
	for _, r := range records {
		q.start(&delivery{
			Record: r, settings: pl.settings, group: q.group, topic: pl.topics[r.Partition.ID].name, startBy: leasedBy,
		}, pl.maxRequests)
	}
	return 0
}
