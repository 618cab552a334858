package queue

// This file keeps any number of failing records from filling the scheduler. In a queue without a delivery limit,
// the retry that was delivered longest ago goes to rest: its node, its span and its stored state are dropped, and one
// bit remembers its offset. The scanner wakes resting records in rounds.

import (
	"ottla/group/share/state"
	"ottla/internal/meta/lease"
	"ottla/protocol"
)

// round is a set of resting records. It may still hold records that have been woken or finished since.
type round struct {
	offsets state.OffsetSet
	dueMs   int64 // the latest end of their backoffs
	count   int16 // the lowest of their delivery counts
}

func (r *round) add(o protocol.Offset, dueMs int64, count int16) {
	if r.offsets.Len() == 0 {
		r.dueMs, r.count = dueMs, count
	}
	r.offsets.Add(o, o)
	r.dueMs, r.count = max(r.dueMs, dueMs), min(r.count, count)
}

// resting holds the records at rest. Their pages cover them too, but only for their expiry and their keys.
type resting struct {
	waking, next round
	// woken holds the retries that have rested. They go before the other retries, and are not sent to rest.
	woken heap
	// inheritedEnd bounds the records that may have been at rest before this scheduler was made.
	inheritedEnd protocol.Offset
}

// find returns the latest round that holds o, or nil.
func (r *resting) find(o protocol.Offset) *round {
	switch {
	case r.next.offsets.Contains(o):
		return &r.next
	case r.waking.offsets.Contains(o):
		return &r.waking
	}
	return nil
}

// counts returns about how many resting records are due at now, and how many are not.
func (r *resting) counts(now int64) (due, delayed int64) {
	for _, round := range [...]*round{&r.waking, &r.next} {
		if round.dueMs <= now {
			due += round.offsets.Len()
		} else {
			delayed += round.offsets.Len()
		}
	}
	return due, delayed
}

func (s *scheduler) wokenLimit() int { return max(1, s.pinnedLimit()/4) }

// inheritResting decides whether records without state below the highest delivered offset count as resting. Otherwise
// they would all be delivered before any new record. With priority, most of them have never been delivered.
func (s *scheduler) inheritResting() {
	if !s.m.settings.Rests || s.m.settings.Priority {
		return
	}
	delivered := 0
	for sp := range s.m.spans.allFrom(0) {
		delivered += sp.size()
	}
	if delivered >= s.pinnedLimit()/4 {
		s.resting.inheritedEnd = s.m.end
	}
}

// restRetries makes room for first deliveries.
func (s *scheduler) restRetries() {
	for s.m.settings.Rests && s.pinned() > s.pinnedLimit()*7/8 {
		n := s.turns.top()
		if n == nil {
			n = s.backoffs.top()
		}
		if n == nil {
			return
		}
		s.rest(n)
	}
}

// rest takes a retry out of memory, and with it the records of its key that wait behind it.
func (s *scheduler) rest(head *node) {
	s.resting.next.add(head.offset, head.due, s.m.spans.at(head.offset).count)
	s.cold.summaryFor(&head.record)
	for n := head; n != nil; n = n.next {
		s.m.forgetDeliveries(n.offset)
	}
	if head.key != nil {
		s.spill(head.key)
	} else {
		s.drop(head)
	}
}

// forgetDeliveries drops the state of a record if it is idle.
func (m *Machine) forgetDeliveries(o protocol.Offset) {
	sp := m.spans.at(o)
	if sp == nil || !sp.idle() {
		return
	}
	revision := max(sp.revision+1, m.now)
	m.forgottenRevision = max(m.forgottenRevision, revision)
	m.spans.remove(o, o)
	if o < m.end-1 { // the last one's stored state tells the next leader how far deliveries had come
		m.note(state.Range{First: o, Last: o, Lease: state.Forgotten, Revision: revision}, lazyWriteMs)
	}
}

// mayWake leaves room for the woken records whose keys are still being searched.
func (s *scheduler) mayWake() bool {
	return s.resting.woken.len()+s.keys.searching < s.wokenLimit() && s.keys.searching < max(1, s.searchLimit()/2)
}

// restingScan continues the round under way, or begins the next one.
func (s *scheduler) restingScan() Scan {
	r := &s.resting
	r.waking.offsets.RemoveBelow(s.m.start)
	r.next.offsets.RemoveBelow(s.m.start)
	if r.waking.offsets.Len() == 0 {
		r.waking, r.next = r.next, round{}
	}
	from, found := r.waking.offsets.NextPresent(s.m.start)
	if !found || r.waking.dueMs > s.m.now || r.woken.len() > s.wokenLimit()/2 || !s.mayWake() {
		return Scan{}
	}
	return Scan{From: from, To: s.scanned}
}

// staysAtRest reports whether the scan passes over a record without a span. If it wakes the record instead, it
// gives it a span.
func (s *scheduler) staysAtRest(e *Entry, r *record) bool {
	if s.isExpired(r, nil) {
		return false
	}
	ordered := s.m.settings.KeyOrder && e.Flags&HasKey != 0
	keyInMemory := ordered && s.keys.byHash[e.Key] != nil
	switch round := s.resting.find(r.offset); {
	case round != nil && (s.source == fromResting || keyInMemory):
		sp := newSpan(r.offset, r.offset)
		sp.count, sp.untilMs, sp.revision, sp.woken = round.count, round.dueMs, s.m.forgottenRevision, true
		s.m.spans.insert(sp)
		return false
	case round != nil:
	case s.source != fromTail || r.offset >= s.resting.inheritedEnd || r.due > s.m.now:
		return false
	case keyInMemory || ordered && s.keys.spilled.mayHave(e.Key):
		return false
	default:
		s.resting.next.add(r.offset, 0, 0)
		if ordered {
			s.keys.spilled.add(e.Key, false, r.offset, r.offset)
		}
	}
	s.cold.summaryFor(r)
	return true
}

// recallLease lets a receipt of this machine accept a record that has rested since, and has not been delivered
// again. The caller must go on to accept it.
func (m *Machine) recallLease(r lease.Receipt) {
	if m.scheduler == nil || m.firstLeaseMs == 0 || r.Incarnation < m.firstLeaseMs || m.isFinished(r.Offset) {
		return
	}
	sp := m.spans.at(r.Offset)
	if sp == nil && m.scheduler.resting.find(r.Offset) != nil {
		sp = newSpan(r.Offset, r.Offset)
		sp.woken = true
		m.spans.insert(sp)
	}
	if sp != nil && sp.woken {
		sp.revision, sp.firstLeasedMs = max(m.forgottenRevision, 1), r.Incarnation
	}
}
