package queue

// This file grants leases, in three steps: Reserve, StoreLeases and HandOut. A machine with leases must
// have settings for which Scans is true.

import (
	"cmp"
	"slices"
	"time"

	"ottla/group/share/state"
	"ottla/internal/meta/lease"
	"ottla/protocol"
)

// maxShortfallMs is how much earlier than its holder's lease the stored one may end, to save a second write.
const maxShortfallMs = 250

// Leasable reports whether Reserve is worth trying.
func (m *Machine) Leasable() bool {
	s := m.scheduler
	return s != nil && m.spareLeases() > 0 && s.leaseCandidate(s.bestColdRank()) != nil
}

func (m *Machine) spareLeases() int {
	spare := m.grant.leaseLimit() - m.spans.leased
	if m.settings.LeasesAreLocks {
		return min(spare, m.spareLocks())
	}
	return spare
}

// ScanMatters reports whether a caller that wants some records from below end should wait for the scan
// that is under way.
func (m *Machine) ScanMatters(wanted int, end protocol.Offset) bool {
	s := m.scheduler
	if s.scanned < min(end, m.logEnd) {
		return m.settings.Priority || s.ready.len()+s.retries.len() < wanted
	}
	return s.source != fromTail && !m.Leasable()
}

// Reserve locks the next records, and returns them in the order of delivery, without their partition, seal and
// contents. With atLeastOne, the first may exceed d.MaxBytes. A reservation does not expire: the caller
// must pass each record to HandOut or Unreserve.
func (m *Machine) Reserve(now int64, d lease.Demand, atLeastOne bool) (records []lease.Record, err error) {
	m.Tick(now)
	s, spare := m.scheduler, m.spareLeases()
	if spare <= 0 {
		return nil, lease.ErrTooMany
	}
	s.beginPick()
	coldRank := s.bestColdRank()
	for n := s.leaseCandidate(coldRank); n != nil && len(records) < min(d.MaxRecords, spare); {
		if n.due > now { // the clock has stepped back
			s.place(n)
			n = s.leaseCandidate(coldRank)
			continue
		}
		if d.MaxBytes -= int(n.size); d.MaxBytes < 0 && !atLeastOne {
			break
		}
		records, atLeastOne = append(records, m.reserve(n, &d)), false
		if n = n.next; !d.KeyRuns || n == nil || n.due > now || !m.spans.at(n.offset).idle() {
			n = s.leaseCandidate(coldRank)
		}
	}
	s.endPick(len(records))
	return records, nil
}

func (m *Machine) reserve(n *node, d *lease.Demand) lease.Record {
	s := m.spans.cut(n.offset, n.offset)
	if s == nil {
		s = newSpan(n.offset, n.offset)
		m.spans.insert(s)
	}
	m.spans.setLease(s, m.after(d.Duration), true)
	s.member, s.count = d.Holder, s.nextCount()
	s.firstLeasedMs = cmp.Or(s.firstLeasedMs, m.now)
	m.end, m.firstLeaseMs = max(m.end, n.offset+1), cmp.Or(m.firstLeaseMs, m.now)
	m.scheduler.takeTurn(n, s.count, d.KeyRuns)
	m.scheduler.place(n)
	return lease.Record{
		Receipt:       lease.Receipt{Offset: n.offset, Incarnation: s.firstLeasedMs, DeliveryCount: s.count},
		FirstLeasedMs: s.firstLeasedMs,
	}
}

func (m *Machine) after(d time.Duration) int64 { return addMs(m.now, d.Milliseconds()) }

// reservation returns the span of a reserved record, or nil if a purge or a receipt has taken it away.
func (m *Machine) reservation(r *lease.Record) *span {
	if s := m.spans.at(r.Offset); s != nil && s.reserved && !s.pending {
		return s
	}
	return nil
}

// StoreLeases returns the ID of the Write that stores the leases of reserved records, or 0 if none is left.
func (m *Machine) StoreLeases(now int64, records []lease.Record) (write uint64) {
	m.Tick(now)
	for i := range records {
		if s := m.reservation(&records[i]); s != nil {
			m.storeLease(s)
			write = m.outbox.writes + 1
		}
	}
	return write
}

// HandOut starts the stored leases of reserved records. It returns records without those that have been
// finished meanwhile.
func (m *Machine) HandOut(now int64, records []lease.Record, d time.Duration) []lease.Record {
	m.Tick(now)
	return slices.DeleteFunc(records, func(r lease.Record) bool {
		s := m.reservation(&r)
		switch {
		case s == nil:
		case s.accepted:
			m.finishAccepted(s)
		default:
			storedEnd := s.untilMs
			if m.spans.setLease(s, m.after(d), false); d > 0 && s.untilMs-storedEnd > maxShortfallMs {
				m.storeLease(s)
			}
			return false
		}
		return true
	})
}

// Unreserve undoes reservations, stored or not. With gone, compaction has removed the records.
func (m *Machine) Unreserve(now int64, records []lease.Record, gone bool) {
	m.Tick(now)
	for i := range records {
		if s := m.reservation(&records[i]); s != nil {
			s.gone = s.gone || gone
			m.undeliver(s)
		}
	}
}

// storeLease puts the lock of s into the next write.
func (m *Machine) storeLease(s *span) {
	r := s.to(state.Available)
	if r.RetryAtMs, r.Lease = s.untilMs, state.Leased; s.accepted {
		r.Lease = state.LeasedAccepted
	}
	s.revision = max(s.revision, m.forgottenRevision, 1)
	m.storeRevision(s, r)
}

func (m *Machine) storeRevision(s *span, r state.Range) {
	m.outbox.leases, m.outbox.flushAt = append(m.outbox.leases, m.revise(s, r)), 0
}

// revise makes r supersede all earlier states of s, if a lease of s has ever been stored. Revisions follow
// the clock, so that they also pass that of a write which an earlier machine gave up on.
func (m *Machine) revise(s *span, r state.Range) state.Range {
	if s.revision != 0 && r.State == state.Available {
		s.revision = max(s.revision+1, m.now)
		r.Revision, r.FirstLeasedMs = s.revision, s.firstLeasedMs
	}
	return r
}

// expireLeases stores nothing for a record that is available again, because the stored lease has ended too.
func (m *Machine) expireLeases() {
	for ends := &m.spans.leaseEnds; ends.next() <= m.now; {
		s := (*ends)[0]
		if ends.remove(s); s.pending {
			continue
		}
		if m.totals.LocksExpired++; !m.retire(s) {
			m.apply(s.to(state.Available))
		}
	}
	// A record keeps its span when its lease ends, so those beyond the scheduler's own limit still count.
	m.grant.setLeases(max(m.spans.leased, m.spans.count-m.scheduler.pinnedLimit()))
}
