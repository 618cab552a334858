package queue

import (
	"cmp"

	"ottla/group/share/state"
	"ottla/protocol"
)

// Machine is one share partition. It is not safe for concurrent use.
//
// Every offset at or above start is in exactly one of three places: in finished, in a span, or in
// neither, which means that it is available and has never been delivered.
type Machine struct {
	settings Settings
	now      int64 // the time of the current event
	latest   int64 // the highest now so far; an expired record stays expired if the clock steps back

	start    protocol.Offset // the lowest unfinished offset
	end      protocol.Offset // one past the highest offset that was acquired, and at least start
	logEnd   protocol.Offset
	finished *state.OffsetSet
	spans    spans

	lockCheckAt int64 // no lock expires earlier
	outbox      outbox
	letters     []state.Range // durably Archiving, and not yet taken
	totals      Totals

	grant     grant
	scheduler *scheduler      // nil without queue features
	scans     uint64          // the id of the latest Scan
	examined  protocol.Offset // malformed headers below it have been counted

	startMovedMs      int64 // when the start offset last moved, or the log was first reported
	firstLeaseMs      int64 // when this machine granted its first lease, or 0
	forgottenRevision int64 // the highest revision with which a record's state was dropped
}

// New returns the machine for stored state, and takes ownership of it. If stored.StartOffset is
// NoOffset, the machine starts at resetOffset and offers a Write that stores it. It delivers nothing
// until that write has succeeded, because a new leader would otherwise choose a later offset and
// pass over the records in flight. Call SetLog next.
func New(stored state.Stored, resetOffset protocol.Offset, settings Settings, budget *Budget) *Machine {
	m := &Machine{start: stored.StartOffset, finished: stored.Finished, lockCheckAt: Never, grant: grant{budget: budget}}
	m.outbox = outbox{storedStart: stored.StartOffset, flushAt: Never}
	if m.start == protocol.NoOffset {
		m.start, m.outbox.flushAt = resetOffset, 0
	}
	m.start = m.finished.NextAbsent(m.start)
	m.finished.RemoveBelow(m.start)
	m.end = m.start
	for _, last := range m.finished.Runs(m.start) {
		m.end = last + 1
	}
	for _, r := range stored.Pending {
		if r.First = max(r.First, m.start); r.First > r.Last {
			continue
		}
		m.restore(r)
		m.end = max(m.end, r.Last+1)
		if r.State == state.Archiving {
			if r.Cause == state.NoCause {
				r.Cause = settings.likelyCause(r.DeliveryCount)
			}
			m.letters = append(m.letters, r)
		}
	}
	m.Configure(0, settings)
	return m
}

// restore makes the spans of a stored range.
func (m *Machine) restore(r state.Range) {
	s := newSpan(r.First, r.Last)
	s.state, s.count, s.untilMs = r.State, r.DeliveryCount, r.RetryAtMs
	s.revision, s.firstLeasedMs, s.accepted = r.Revision, r.FirstLeasedMs, r.Lease == state.LeasedAccepted
	m.spans.insert(s)
	for o := r.First; o <= r.Last && r.Lease != state.NotLeased; o++ {
		m.spans.setLease(m.spans.cut(o, o), r.RetryAtMs, false)
	}
}

// Close returns the machine's part of the budget. The machine must not be used afterwards.
func (m *Machine) Close() {
	m.grant.adjust(false)
	m.grant.setLeases(0)
}

// Configure applies settings. It is cheap when they have not changed. A change to a queue feature
// makes the machine scan all unfinished records again.
func (m *Machine) Configure(now int64, settings Settings) {
	if settings == m.settings {
		return
	}
	m.now = now
	rebuild := settings.scheduling() != m.settings.scheduling() || settings.takesTurns() != m.settings.takesTurns() ||
		m.settings.Rests && !settings.Rests // nothing would make room for the records that wake
	m.settings = settings
	if rebuild {
		m.grant.adjust(false)
		m.scheduler = nil
		if settings.Scans() {
			m.scheduler = newScheduler(m)
		}
	}
	if !settings.blocks() {
		for s := range m.spans.allFrom(0) {
			if s.failed() && !s.pending {
				m.giveUp(s)
			}
		}
	}
}

// SetLog reports the log start offset and the end of what the group may read: the high watermark,
// or the last stable offset with read_committed.
func (m *Machine) SetLog(now int64, start, end protocol.Offset) {
	m.logEnd, m.startMovedMs = end, cmp.Or(m.startMovedMs, now)
	m.Tick(now)
	if start <= m.start {
		return
	}
	if m.scheduler == nil {
		// As in Kafka, the start offset follows at once, and late acknowledgements succeed. With queue
		// features a lock stays, since it may be what holds back the next record of a key.
		m.spans.each(m.start, start-1, func(s *span) {
			if s.state == state.Acquired && !s.pending {
				m.archive(s.first, s.last)
			}
		})
	}
	m.totals.LostToRetention += m.passOver(m.start, start-1)
}

// Tick expires locks and records, and makes due records ready.
func (m *Machine) Tick(now int64) {
	m.now, m.latest = now, max(m.latest, now)
	if now >= m.lockCheckAt {
		m.expireLocks()
	}
	if m.scheduler != nil {
		m.expireLeases()
		m.scheduler.tick()
	}
}

// Deadline returns the time at which Tick should be called next, or Never.
func (m *Machine) Deadline() int64 {
	at := min(m.lockCheckAt, m.outbox.flushAt)
	if m.scheduler != nil {
		at = min(at, m.scheduler.deadline(), m.spans.leaseEnds.next())
	}
	return at
}

// Deliverable reports whether a fetch is worth trying.
func (m *Machine) Deliverable() bool {
	if m.scheduler != nil {
		return m.spareLocks() > 0 && m.scheduler.candidate(m.scheduler.bestColdRank()) != nil
	}
	_, ok := m.NextOffset()
	return ok
}

// TakeTotals returns the counters and resets them.
func (m *Machine) TakeTotals() Totals {
	t := m.totals
	m.totals = Totals{}
	return t
}

func (m *Machine) isFinished(o protocol.Offset) bool { return o < m.start || m.finished.Contains(o) }

// nextUnfinished returns the lowest unfinished offset at or above o.
func (m *Machine) nextUnfinished(o protocol.Offset) protocol.Offset {
	return m.finished.NextAbsent(max(o, m.start))
}

// finish marks offsets as finished in memory, and returns how many of them were not.
func (m *Machine) finish(first, last protocol.Offset) int64 {
	if first = max(first, m.start); first > last {
		return 0
	}
	m.spans.remove(first, last)
	var n int64
	if first > m.start {
		n = m.finished.Add(first, last)
	} else {
		n = int64(last-first+1) - m.finished.Count(first, last)
		m.start = m.finished.NextAbsent(last + 1)
		m.end, m.startMovedMs = max(m.end, m.start), m.now
		m.finished.RemoveBelow(m.start)
	}
	if m.scheduler != nil && n > 0 {
		m.scheduler.forget(first, last)
	}
	return n
}

// archive finishes offsets at once and stores that later. It is for records whose delivery nothing
// depends on: a new leader that does not learn of it comes to the same conclusion.
func (m *Machine) archive(first, last protocol.Offset) int64 {
	n := m.finish(first, last)
	if n > 0 {
		m.note(state.Range{First: first, Last: last, State: state.Archived}, lazyWriteMs)
	}
	return n
}

// passOver archives offsets that have nothing to deliver, and returns how many were unfinished. Dead
// letters are still written. Records that are locked or being stored are finished when they return.
func (m *Machine) passOver(first, last protocol.Offset) int64 {
	if first = m.nextUnfinished(first); first > last {
		return 0
	}
	var n int64
	from := first
	m.spans.each(first, last, func(s *span) {
		if s.state != state.Available || s.pending {
			s.gone = true
			n += m.archive(from, s.first-1)
			from = s.last + 1
		}
	})
	n += m.archive(from, last)
	if m.scheduler != nil && n > 0 {
		m.scheduler.recheck(first, last)
	}
	return n
}
