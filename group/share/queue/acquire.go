package queue

import (
	"math"
	"sort"

	"ottla/group/share/state"
	"ottla/protocol"
)

// NextOffset returns the offset from which to read batches for Acquire, or false if nothing can be
// acquired. It is for groups without queue features.
func (m *Machine) NextOffset() (protocol.Offset, bool) {
	if m.scheduler != nil || !m.outbox.anchored() {
		return 0, false
	}
	spare := m.spans.locked < m.settings.MaxLocks
	at := m.start
	for s := range m.spans.allFrom(0) {
		if at < s.first && spare {
			if at = m.nextUnfinished(at); at < s.first {
				return at, at < m.logEnd
			}
		}
		if s.idle() {
			return s.first, s.first < m.logEnd
		}
		at = s.last + 1
	}
	at = m.nextUnfinished(at)
	return at, at < m.logEnd && spare && (at < m.end || m.window() > 0)
}

// window returns how far the end may still move. Kafka limits the distance from the start offset to
// the end, whatever the state of the records between them.
func (m *Machine) window() int { return m.settings.MaxLocks - int(m.end-m.start) }

// acquisition is the progress of one call of Acquire.
type acquisition struct {
	Request
	batches   []Batch
	at, last  protocol.Offset // what is left to look at
	got, want int
	ranges    []Acquired
}

// Acquire locks records among batches, which the caller has read from offset from and which are
// consecutive in the log. Offsets between from and the first batch count as compacted away. It
// appends ascending ranges to dst. The state may have changed since NextOffset; an empty result means
// that the caller should ask NextOffset again.
func (m *Machine) Acquire(now int64, r Request, from protocol.Offset, batches []Batch, dst []Acquired) []Acquired {
	m.Tick(now)
	if m.scheduler != nil || !m.outbox.anchored() || len(batches) == 0 || r.MaxRecords <= 0 {
		return dst
	}
	m.passOver(from, batches[0].First-1)
	for _, b := range batches {
		if b.Aborted {
			m.passOver(b.First, b.Last)
		}
	}
	r.RecordLimit = r.RecordLimit || m.settings.RecordLimit
	a := acquisition{Request: r, batches: batches, at: batches[0].First, last: batches[len(batches)-1].Last, ranges: dst}
	if a.want = min(r.MaxRecords, m.window()); a.want <= 0 {
		a.want, a.last = r.MaxRecords, min(a.last, m.end-1)
	}
	for a.got < a.want {
		if a.at = m.nextUnfinished(a.at); a.at > a.last {
			break
		}
		if s := m.spans.from(a.at); s != nil && s.first <= a.at {
			m.acquireUnit(&a, min(s.unitLast, a.last))
		} else {
			m.acquireFresh(&a, s)
		}
	}
	return a.ranges
}

// acquireFresh acquires records from a.at on that have no span. next is the span after them, or nil.
func (m *Machine) acquireFresh(a *acquisition, next *span) {
	last := a.last
	if next != nil {
		last = min(last, next.first-1)
	}
	if o, ok := m.finished.NextPresent(a.at); ok {
		last = min(last, o-1)
	}
	if m.spans.locked >= m.settings.MaxLocks {
		a.at = last + 1
		return
	}
	batches := a.batches[sort.Search(len(a.batches), func(i int) bool { return a.batches[i].Last >= a.at }):]
	if batches[0].First > a.at {
		m.passOver(a.at, min(last, batches[0].First-1))
		return
	}
	lastWanted := min(last, a.at+protocol.Offset(a.want-a.got-1))
	batches = batches[:sort.Search(len(batches), func(i int) bool { return batches[i].First > lastWanted })]
	last = min(last, batches[len(batches)-1].Last)
	if !a.RecordLimit {
		for _, b := range batches[1:] {
			if a.BatchSize > 0 && int(b.First-a.at) >= a.BatchSize {
				m.acquireNew(a, b.First-1, b.First-1)
			}
		}
		lastWanted = last
	}
	m.acquireNew(a, min(last, lastWanted), last)
}

// acquireNew makes a unit from a.at to unitLast and acquires it up to last.
func (m *Machine) acquireNew(a *acquisition, last, unitLast protocol.Offset) {
	m.spans.insert(newSpan(a.at, unitLast))
	s := m.spans.cut(a.at, last)
	m.lock(s, a.Member)
	a.ranges = append(a.ranges, Acquired{s.first, s.last, s.count})
	a.got += s.size()
	a.at = unitLast + 1
}

// acquireUnit acquires the idle records of one unit, from a.at to last. Records that have used up
// half of their deliveries travel without other units and in ever smaller ranges, and alone on their
// last attempt, so that a poison record does not take its neighbours with it.
func (m *Machine) acquireUnit(a *acquisition, last protocol.Offset) {
	first := a.at
	a.at = last + 1
	if m.throttled(first, last) {
		if a.last = last; a.got > 0 {
			return
		}
	}
	allowed, taken := math.MaxInt32, 0
	if a.RecordLimit {
		allowed = a.want - a.got
	}
	for first <= last && taken < allowed {
		s := m.spans.from(first)
		if s == nil || s.first > last {
			break
		}
		from := max(first, s.first)
		if first = s.last + 1; !s.idle() {
			continue
		}
		if allowed = min(allowed, m.rangeLimit(s)); taken >= allowed {
			break
		}
		s = m.spans.cut(from, min(last, from+protocol.Offset(allowed-taken-1)))
		m.lock(s, a.Member)
		a.ranges = appendAcquired(a.ranges, s, taken > 0)
		taken += s.size()
	}
	a.got += taken
}

// throttled reports whether a range has an idle record that has used up half of its deliveries.
func (m *Machine) throttled(first, last protocol.Offset) bool {
	for s := range m.spans.allFrom(first) {
		if s.first > last {
			break
		}
		if s.idle() && s.count >= m.settings.throttleFrom() {
			return true
		}
	}
	return false
}

// rangeLimit returns the most records of a unit that one response may hold if it includes s.
func (m *Machine) rangeLimit(s *span) int {
	limit, from := m.settings.DeliveryLimit, m.settings.throttleFrom()
	switch {
	case s == nil || s.count < from:
		return math.MaxInt32
	case limit > 2 && s.count >= limit-1:
		return 1
	}
	return max(1, int(s.unitLast-s.unitFirst+1)>>(s.count-from+1))
}

// appendAcquired adds s to ranges. With merge, it extends the last range if it can.
func appendAcquired(ranges []Acquired, s *span, merge bool) []Acquired {
	if n := len(ranges) - 1; merge && ranges[n].Last+1 == s.first && ranges[n].DeliveryCount == s.count {
		ranges[n].Last = s.last
		return ranges
	}
	return append(ranges, Acquired{s.first, s.last, s.count})
}

func (m *Machine) lock(s *span, member string) {
	m.spans.setState(s, state.Acquired)
	s.member, s.count = member, s.nextCount()
	m.end = max(m.end, s.unitLast+1)
	m.renew(s)
}

func (m *Machine) renew(s *span) {
	s.untilMs = addMs(m.now, m.settings.LockDurationMs)
	m.lockCheckAt = min(m.lockCheckAt, s.untilMs)
}

// Unacquire undoes the acquisition of ranges, or parts of them, that were not sent. Their delivery
// count goes back.
func (m *Machine) Unacquire(now int64, member string, ranges []Acquired) {
	m.Tick(now)
	for _, r := range ranges {
		m.spans.each(r.First, r.Last, func(s *span) {
			if s.heldBy(member) && s.count == r.DeliveryCount {
				s.count--
				m.apply(s.to(state.Available))
			}
		})
	}
}
