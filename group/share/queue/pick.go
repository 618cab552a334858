package queue

import (
	"math"
	"slices"

	"ottla/protocol"
)

// Pick is Acquire for a group with queue features. It appends ascending ranges to dst, and the
// caller then reads their bytes. It never exceeds MaxRecords.
func (m *Machine) Pick(now int64, r Request, dst []Acquired) []Acquired {
	m.Tick(now)
	s := m.scheduler
	if s == nil {
		return dst
	}
	s.beginPick()
	offsets := s.choose(r)
	s.endPick(len(offsets))
	slices.Sort(offsets)
	for i := 0; i < len(offsets); {
		first, j := offsets[i], i+1
		next := m.spans.from(first)
		known := next != nil && next.first <= first
		for j < len(offsets) && offsets[j] == offsets[j-1]+1 &&
			(next == nil || offsets[j] < next.first || known && offsets[j] <= next.last) {
			j++
		}
		if !known {
			m.spans.insert(newSpan(first, offsets[j-1]))
		}
		sp := m.spans.cut(first, offsets[j-1])
		m.lock(sp, r.Member)
		dst = appendAcquired(dst, sp, i > 0)
		i = j
	}
	return dst
}

func (s *scheduler) beginPick() {
	if s.m.settings.Priority && s.catchUpTo == protocol.NoOffset {
		s.catchUpTo = s.m.logEnd
	}
}

func (s *scheduler) endPick(picked int) {
	if picked > 0 || s.scanned >= s.catchUpTo {
		s.catchUpTo = protocol.NoOffset
	}
	s.trim()
}

// spareLocks returns how many more records members may lock.
func (m *Machine) spareLocks() int {
	if m.settings.LeasesAreLocks {
		return m.settings.MaxLocks - m.spans.locked - m.spans.leased
	}
	return m.settings.MaxLocks - m.spans.locked
}

// choose marks the best deliverable records as busy and returns their offsets. As in Acquire, records
// near the delivery limit travel only with a shrinking part of their own unit.
func (s *scheduler) choose(r Request) []protocol.Offset {
	m := s.m
	var offsets []protocol.Offset
	var throttled *span
	allowed, bytes := min(r.MaxRecords, m.spareLocks()), 0
	coldRank := s.bestColdRank()
	for len(offsets) < allowed {
		n := s.candidate(coldRank)
		if n == nil {
			break
		}
		if n.due > m.now { // the clock has stepped back
			s.place(n)
			continue
		}
		var sp *span
		if n.class == retry {
			sp = m.spans.at(n.offset)
		}
		limit := m.rangeLimit(sp)
		if offsets == nil {
			offsets = make([]protocol.Offset, 0, min(allowed, s.ready.len()+s.retries.len()))
			if limit < math.MaxInt32 {
				throttled = sp
			}
		}
		if throttled == nil && limit < math.MaxInt32 ||
			throttled != nil && (n.offset < throttled.unitFirst || n.offset > throttled.unitLast) {
			break
		}
		allowed, bytes = min(allowed, limit), bytes+int(n.size)
		if len(offsets) >= allowed || len(offsets) > 0 && r.MaxBytes > 0 && bytes > r.MaxBytes {
			break
		}
		if m.settings.takesTurns() {
			s.takeTurn(n, sp.nextCount(), false)
		}
		s.unplace(n)
		n.class = busy
		s.busy++
		offsets = append(offsets, n.offset)
	}
	return offsets
}

func (s *scheduler) mayPick() bool {
	return s.m.outbox.anchored() && s.scanned >= min(s.catchUpTo, s.m.logEnd)
}

// candidate returns the record to deliver next, or nil. With priority, it waits for the scanner
// rather than pass over a better cold record, whose rank is coldRank.
func (s *scheduler) candidate(coldRank int64) *node {
	if s.m.settings.takesTurns() {
		return s.leaseCandidate(coldRank)
	}
	if !s.mayPick() {
		return nil
	}
	n := s.retries.top()
	if s.pinned() >= s.pinnedLimit() {
		return n
	}
	if first := s.ready.best.top(); n == nil || first != nil && ranksBefore(&first.record, &n.record) {
		n = first
	}
	if n == nil || coldRank < n.rank {
		return nil
	}
	return n
}

// bestColdRank returns the best rank that a deliverable cold record may have.
func (s *scheduler) bestColdRank() int64 {
	if !s.m.settings.Priority {
		return math.MaxInt64
	}
	_, best := s.cold.bestPage(s.m.now)
	if s.cold.reading != nil {
		return min(best.rank, s.cold.unread.bestAt(s.m.now).rank)
	}
	return best.rank
}

// HoldsUp reports whether records wait for the member's own locks. The caller should then answer
// the member's fetch within milliseconds, because its acknowledgements may be queued behind it.
func (m *Machine) HoldsUp(member string) bool {
	if m.spans.locked == 0 {
		return false
	}
	outOfLocks := m.outOfLocks()
	if !outOfLocks && !m.settings.KeyOrder {
		return false
	}
	for _, sp := range m.spans.held {
		if !sp.heldBy(member) {
			continue
		}
		if outOfLocks {
			return true
		}
		for o := sp.first; o <= sp.last; o++ {
			if n := m.scheduler.nodes[o]; n != nil && n.key != nil && (n.next != nil || n.key.parked) {
				return true
			}
		}
	}
	return false
}

// outOfLocks reports whether records are ready, but cannot be acquired until others are finished.
func (m *Machine) outOfLocks() bool {
	s := m.scheduler
	if s == nil {
		return m.window() <= 0 && m.end < m.logEnd
	}
	return s.ready.len()+s.retries.len() > 0 && (m.spareLocks() <= 0 || s.pinned() >= s.pinnedLimit())
}
