package handlers

// This file is the part of ListOffsets that waits for tiered storage (KIP-1075).

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/purgatory"
)

// lookupCost is about the memory of a goroutine that follows one pending lookup, in bytes.
const lookupCost = 4 << 10

// tieredLookup is the lookup of one partition that was pending when the request arrived.
type tieredLookup struct {
	lookUp func() (log.TimestampOffset, error)
	ready  <-chan struct{}
	done   purgatory.List // reaches offset 1 when found and err are the outcome
	found  log.TimestampOffset
	err    error
}

// startLookup starts to load what a query needs, and notes the query if it is pending.
func (p *parkedOffsets) startLookup(part Partition, q *offsetQuery, hasPointers bool) {
	searches := q.Timestamp >= 0 || q.Timestamp == maxTimestamp
	at := part.Offsets()
	if !searches || at.LocalStart <= at.LogStart && !hasPointers || !p.knowsTimestamp(q.Timestamp) {
		return
	}
	isolation := p.req.IsolationLevel
	if p.req.ReplicaID == debuggingReplica {
		isolation = 0
	}
	l := &tieredLookup{lookUp: func() (log.TimestampOffset, error) { return lookUp(part, isolation, q) }}
	_, l.err = l.lookUp()
	if l.ready = pendingUntil(l.err); l.ready == nil || len(p.lookups) >= waitForFree && !p.call.Hold(lookupCost) {
		return
	}
	if p.lookups == nil {
		p.lookups = map[*offsetQuery]*tieredLookup{}
	}
	p.lookups[q] = l
}

// lookupTimeout is how long the request waits for tiered storage.
func (p *parkedOffsets) lookupTimeout() time.Duration {
	timeout := p.limitsOf(p.Controller.Image()).remoteListOffsetsTimeout
	if p.version() >= 10 && p.req.TimeoutMillis > 0 {
		timeout = time.Duration(p.req.TimeoutMillis) * time.Millisecond
	}
	return min(timeout, maxWait)
}

// lookupWait is the wait of a request with pending lookups. The wait for its promises is one of its
// conditions, and keeps its own, shorter timeout.
type lookupWait struct {
	waiter   purgatory.Waiter
	watch    *loadWatch
	promises purgatory.List // reaches offset 1 when that wait is over
	leaders  purgatory.List // reaches offset 1 when the forwarded queries are answered
}

// Wake ends the wait for the promises.
func (w *lookupWait) Wake() { w.promises.Advance(1, 0) }

// followLookups wakes the parked call when every pending lookup has an outcome and the result is woken.
func (p *parkedOffsets) followLookups() purgatory.Waker {
	deadline := p.call.Received.Add(p.lookupTimeout())
	w := &lookupWait{watch: newLoadWatch(deadline)}
	p.tiered = w
	p.Purgatory.Start(&w.waiter, p.call, deadline)
	w.waiter.Offset(&w.promises, 1)
	for _, l := range p.lookups {
		w.waiter.Offset(&l.done, 1)
		w.watch.running.Go(func() {
			if w.watch.repeat(l.ready, func() error { l.found, l.err = l.lookUp(); return l.err }) {
				l.done.Advance(1, 0)
			}
		})
	}
	if p.forwarding != nil {
		var wait time.Duration
		if p.forwardsSearch {
			wait = time.Until(deadline) * 9 / 10 // so that a slow search does not fail the leader's other answers
		}
		w.waiter.Offset(&w.leaders, 1)
		p.sendForwarded(p.forwarding, wait, func() { w.leaders.Advance(1, 0) })
	}
	w.waiter.Arm(0)
	return w
}

// repeat calls read each time a load is over, until it is no longer pending. It returns false if the
// watch ends first.
func (w *loadWatch) repeat(ready <-chan struct{}, read func() error) bool {
	for ready != nil && w.ctx.Err() == nil {
		select {
		case <-ready:
			ready = pendingUntil(read())
		case <-w.ctx.Done():
		}
	}
	return ready == nil
}

// outcome answers a query whose final lookup is pending. The cache may have dropped what the wait has
// loaded, and then the result of the wait counts. The watch has been stopped.
func (p *parkedOffsets) outcome(q *offsetQuery) (log.TimestampOffset, error) {
	if l := p.lookups[q]; l != nil && pendingUntil(l.err) == nil {
		return l.found, l.err
	}
	return noTimestampOffset, kerr.RequestTimedOut
}
