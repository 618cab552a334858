package queue

// This file applies what the holder of a receipt asks for.

import (
	"ottla/group/share/state"
	"ottla/internal/meta/lease"
)

// ChangeLease applies a change whose action and seal the caller has checked. The result is that of
// Acknowledge, except that a write that fails is repeated.
func (m *Machine) ChangeLease(now int64, c lease.Change) (write uint64, err error) {
	m.Tick(now)
	accepts := c.Action == lease.Accept || c.Action == lease.AcceptHeld
	if c.Action == lease.Accept {
		m.recallLease(c.Receipt)
	}
	s, finished := m.spans.cut(c.Offset, c.Offset), m.isFinished(c.Offset)
	switch {
	case !finished && !s.mayHaveIssued(c.Receipt):
		return 0, lease.ErrStale
	case !accepts && (finished || s.state == state.Archiving):
		return 0, lease.ErrFinished
	case finished: // but perhaps only in memory
		r := state.Range{First: c.Offset, Last: c.Offset, State: state.Acknowledged}
		m.outbox.leases, m.outbox.flushAt = append(m.outbox.leases, r), 0
	case s.state == state.Archiving && !s.pending: // its dead letter is on its way
		return 0, nil
	case accepts:
		err = m.accept(s, c)
	default:
		err = m.reschedule(s, c)
	}
	if err != nil {
		return 0, err
	}
	return m.outbox.writes + 1, nil
}

// mayHaveIssued tells two records at one offset apart, even if the state was lost along with the log. A stored
// dead letter has no time of its first lease, and no receipt can change it.
func (s *span) mayHaveIssued(r lease.Receipt) bool {
	return s != nil && (s.revision != 0 && r.Incarnation == s.firstLeasedMs || s.state == state.Archiving && !s.pending)
}

// leasedTo reports whether the lease of a receipt is in force.
func (s *span) leasedTo(r lease.Receipt) bool {
	return s.leased && !s.reserved && !s.pending && s.count == r.DeliveryCount
}

func (m *Machine) accept(s *span, c lease.Change) error {
	held := s.leasedTo(c.Receipt)
	if !s.accepted {
		if c.Action == lease.AcceptHeld && !held {
			return lease.ErrEnded
		}
		s.accepted = true
		m.totals.Accepted++
	}
	// A later holder keeps its lock if that blocks a key, or if it is a member, whose acknowledgements of
	// other records would fail along with this one.
	if s.state == state.Acquired && !s.pending && !held && (m.settings.KeyOrder || !s.leased) {
		m.storeLease(s)
	} else {
		m.finishAccepted(s)
	}
	return nil
}

// finishAccepted may overtake a pending change, because a finished offset stays finished.
func (m *Machine) finishAccepted(s *span) {
	m.propose(s, change{Range: s.to(state.Acknowledged), anywhere: true})
	m.scheduler.returned(s.first, s.last)
}

// reschedule applies Extend, Release and Return.
func (m *Machine) reschedule(s *span, c lease.Change) error {
	if c.Action == lease.Extend && !m.settings.KeyOrder {
		c.DeliveryCount = s.count // as in SQS, an older receipt changes the latest lease
	}
	held := s.leasedTo(c.Receipt)
	switch {
	case !held && s.accepted:
		return lease.ErrFinished
	case !held && (!s.idle() || s.untilMs > m.now || s.count != c.DeliveryCount || c.Action == lease.Release):
		return lease.ErrEnded // a backoff is not cut short
	case c.Action == lease.Return:
		m.undeliver(s)
	case c.Action == lease.Release:
		if m.totals.Released++; !m.retire(s) {
			m.makeAvailable(s, m.settings.retryAtMs(m.now, s.count))
		}
	case c.Duration == 0:
		if !held || !m.retire(s) {
			m.makeAvailable(s, 0)
		}
	case !held && m.spareLeases() <= 0:
		return lease.ErrTooMany
	default:
		m.totals.Renewed++
		m.spans.setLease(s, m.after(c.Duration), false)
		m.storeLease(s)
		m.scheduler.returned(s.first, s.last)
	}
	return nil
}

// undeliver takes back the latest delivery of a leased record.
func (m *Machine) undeliver(s *span) {
	if s.accepted {
		m.finishAccepted(s)
		return
	}
	if s.count = max(0, s.count-1); s.count == 0 || s.revision == 0 {
		s.firstLeasedMs = 0
	}
	m.makeAvailable(s, 0)
}

// makeAvailable ends the lease of a record at once.
func (m *Machine) makeAvailable(s *span, retryAtMs int64) {
	r := s.to(state.Available)
	if r.RetryAtMs = retryAtMs; s.revision != 0 {
		m.storeRevision(s, r)
	}
	m.apply(r)
}
