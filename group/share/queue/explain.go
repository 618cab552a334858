package queue

import (
	"ottla/group/share/state"
	"ottla/protocol"
)

// Counts returns the partition's lag by cause. For records that are not in memory, the split between
// ready, delayed and blocked is as it was when they were last read.
func (m *Machine) Counts(now int64) Counts {
	m.Tick(now)
	c := Counts{StartOffset: m.start, InFlight: int64(m.spans.locked + m.spans.leased)}
	c.Leased, c.DeadLettering, c.Hold = int64(m.spans.leased), int64(m.spans.archiving), m.hold()
	end := max(m.logEnd, m.end, m.spans.end())
	c.Lag = m.unfinished(m.start, end)
	waiting := c.Lag - c.InFlight - c.DeadLettering
	s := m.scheduler
	if s == nil {
		c.Ready = waiting
		return c
	}
	c.Unscanned = m.unfinished(s.scanned, end)
	from := s.scanned
	if m.settings.blocks() { // only then do records stay failed
		from = m.start
	}
	for sp := range m.spans.allFrom(from) {
		if sp.failed() {
			c.Failed += int64(sp.size())
		}
		if !sp.idle() && sp.last >= s.scanned {
			c.Unscanned -= int64(sp.last - max(sp.first, s.scanned) + 1)
		}
	}
	coldDue, coldDelayed := s.cold.counts(now)
	restingDue, restingDelayed := s.resting.counts(now)
	coldDue, coldDelayed = coldDue+restingDue, coldDelayed+restingDelayed
	known := waiting - c.Failed - c.Unscanned
	c.Delayed = min(known, int64(s.timed.len()+s.backoffs.len())+coldDelayed)
	if c.Blocked = c.Failed; m.settings.KeyOrder {
		c.Blocked += max(0, known-c.Delayed-int64(s.ready.len()+s.retries.len())-coldDue)
	}
	c.Ready = waiting - c.Delayed - c.Blocked
	return c
}

// unfinished counts the unfinished offsets from first up to end.
func (m *Machine) unfinished(first, end protocol.Offset) int64 {
	if first = max(first, m.start); first >= end {
		return 0
	}
	return int64(end-first) - m.finished.Count(first, end-1)
}

// Explain says what the record at offset waits for. The entry is optional: without it, the answer
// for a record that is not in memory is ReasonNotLoaded.
func (m *Machine) Explain(now int64, offset protocol.Offset, e *Entry) Explanation {
	m.Tick(now)
	x := Explanation{Offset: offset, BlockedBy: protocol.NoOffset}
	sp := m.spans.at(offset)
	if sp != nil {
		x.DeliveryCount = sp.count
	}
	switch {
	case m.isFinished(offset), sp != nil && sp.accepted && sp.pending:
		x.Reason = ReasonFinished
	case sp != nil && sp.state == state.Acquired:
		x.Reason, x.Member, x.Leased, x.UntilMs = ReasonInFlight, sp.member, sp.leased, sp.untilMs
	case sp != nil && (sp.state == state.Archiving || sp.pending):
		x.Reason = ReasonDeadLettering
	case !sp.idle():
		x.Reason = ReasonFailed
	case offset >= m.logEnd:
		x.Reason = ReasonNotWritten
	case m.scheduler != nil:
		m.scheduler.explain(&x, sp, e)
	case offset >= m.end && m.window() <= 0:
		x.Reason = ReasonLockLimit
	default:
		x.Reason = ReasonReady
	}
	return x
}

// explain completes x for an idle record.
func (s *scheduler) explain(x *Explanation, sp *span, e *Entry) {
	m := s.m
	var r record
	var k *key
	var spilled bool
	switch n := s.nodes[x.Offset]; {
	case n != nil:
		r, k = n.record, n.key
	case e == nil:
		x.Reason = ReasonNotLoaded
		return
	case e.Flags&Filtered != 0:
		x.Reason = ReasonFinished
		return
	default:
		r = record{due: m.settings.dueMs(e), expiry: m.settings.expiryMs(e)}
		if m.settings.KeyOrder && e.Flags&HasKey != 0 {
			k = s.keys.byHash[e.Key]
			spilled = k == nil && s.keys.spilled.mayHaveSeveral(e.Key)
		}
	}
	switch {
	case r.expiry <= m.latest:
		x.Reason = ReasonExpired
	case k != nil && k.head != nil && k.head.offset < x.Offset:
		x.Reason, x.BlockedBy = ReasonBehindKey, k.head.offset
	case k != nil && k.head == nil:
		x.Reason = ReasonBehindKey
	case sp != nil && m.settings.Backoff != BackoffOff && sp.untilMs > m.now && sp.untilMs >= r.due:
		x.Reason, x.UntilMs = ReasonBackoff, sp.untilMs
	case r.due > m.now:
		x.Reason, x.UntilMs = ReasonDelayed, r.due
	case spilled: // it may or may not be the head of its key
		x.Reason = ReasonNotLoaded
	case m.spareLocks() <= 0 || sp.fresh() && s.pinned() >= s.pinnedLimit():
		x.Reason = ReasonLockLimit
	default:
		x.Reason = ReasonReady
	}
}

// ExplainKey explains the oldest unfinished record of a key, given as Entry.Key, under key order. The
// offset is NoOffset if the machine knows of none; the reason is then ReasonFinished, or
// ReasonNotLoaded if there may be one that is not in memory.
func (m *Machine) ExplainKey(now int64, key uint64) Explanation {
	m.Tick(now)
	x := Explanation{Offset: protocol.NoOffset, BlockedBy: protocol.NoOffset, Reason: ReasonNotLoaded}
	s := m.scheduler
	if s == nil || !m.settings.KeyOrder {
		return x
	}
	switch k := s.keys.byHash[key]; {
	case k != nil && k.head != nil:
		return m.Explain(now, k.head.offset, nil)
	case k == nil && !s.keys.spilled.mayHave(key) && m.nextUnfinished(s.scanned) >= m.logEnd:
		x.Reason = ReasonFinished
	}
	return x
}
