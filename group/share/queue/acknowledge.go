package queue

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/state"
	"ottla/protocol"
)

// The texts are those that Kafka's clients show.
var (
	errNothingInFlight = protocol.Errorf(kerr.InvalidRecordState,
		"Batch record not found. The request batch offsets are not found in the cache.")
	errFirstPastEnd = protocol.Errorf(kerr.InvalidRequest,
		"Batch record not found. The first offset in request is past acquired records.")
	errLastPastEnd = protocol.Errorf(kerr.InvalidRequest,
		"Batch record not found. The last offset in request is past acquired records.")
	errBatchNotAcquired = protocol.Errorf(kerr.InvalidRecordState,
		"The batch cannot be acknowledged. The batch is not in the acquired state.")
	errOffsetNotAcquired = protocol.Errorf(kerr.InvalidRecordState,
		"The offset cannot be acknowledged. The offset is not acquired.")
	errNotBatchOwner  = protocol.Errorf(kerr.InvalidRecordState, "Member is not the owner of batch record")
	errNotOffsetOwner = protocol.Errorf(kerr.InvalidRecordState, "Member is not the owner of offset")
	errRenewDisabled  = protocol.Errorf(kerr.InvalidRecordState,
		"Renewing acquisition locks is not enabled for the group.")
)

// Acknowledge applies all of acks or, with an error for the client, none. It returns the ID of the
// Write whose outcome is the client's answer, which is the next that TakeWrite returns, or 0 if
// nothing needs storing.
func (m *Machine) Acknowledge(now int64, member string, acks []Ack) (uint64, error) {
	m.Tick(now)
	next := m.start
	for _, a := range acks {
		if err := m.checkAck(member, a, next); err != nil {
			return 0, err
		}
		next = max(next, a.Last+1)
	}
	before := len(m.outbox.changes)
	for _, a := range acks {
		if len(a.Types) == 1 {
			m.acknowledge(a.First, a.Last, a.Types[0])
			continue
		}
		from := 0
		for i, t := range a.Types {
			if i+1 == len(a.Types) || a.Types[i+1] != t {
				m.acknowledge(a.First+protocol.Offset(from), a.First+protocol.Offset(i), t)
				from = i + 1
			}
		}
	}
	if len(m.outbox.changes) == before {
		return 0, nil
	}
	return m.outbox.writes + 1, nil
}

// checkAck validates one batch. Offsets below next are finished or belong to earlier batches.
func (m *Machine) checkAck(member string, a Ack, next protocol.Offset) error {
	if a.First < 0 || a.First > a.Last || len(a.Types) != 1 && int64(len(a.Types)-1) != int64(a.Last-a.First) {
		return protocol.Errorf(kerr.InvalidRequest,
			"The acknowledgement of offsets %d to %d has %d types.", a.First, a.Last, len(a.Types))
	}
	renews := false
	for _, t := range a.Types {
		if t < Gap || t > Renew {
			return protocol.Errorf(kerr.InvalidRequest, "Invalid acknowledge type: [%d]", t)
		}
		renews = renews || t == Renew
	}
	at := max(a.First, m.start)
	switch {
	case a.Last < m.start:
		return nil
	case m.end == m.start:
		return errNothingInFlight
	case a.First >= m.end:
		return errFirstPastEnd
	case a.Last >= m.end:
		return errLastPastEnd
	case at < next:
		return errOffsetNotAcquired
	}
	for at <= a.Last {
		s := m.spans.at(at)
		if s == nil {
			return errOffsetNotAcquired
		}
		if !s.heldBy(member) {
			return notHeld(s)
		}
		at = s.last + 1
	}
	if renews && !m.settings.Renew {
		return errRenewDisabled
	}
	return nil
}

// notHeld returns the error for a member that does not hold s.
func notHeld(s *span) error {
	whole, locked := s.first == s.unitFirst && s.last == s.unitLast, s.state == state.Acquired && !s.pending
	switch {
	case whole && locked:
		return errNotBatchOwner
	case whole:
		return errBatchNotAcquired
	case locked:
		return errNotOffsetOwner
	}
	return errOffsetNotAcquired
}

func (m *Machine) acknowledge(first, last protocol.Offset, ackType int8) {
	m.spans.each(first, last, func(s *span) {
		r := s.to(state.Archived)
		switch {
		case ackType == Renew:
			m.renew(s)
			m.totals.Renewed += int64(s.size())
			return
		case ackType == Accept || s.accepted:
			r.State = state.Acknowledged
		case ackType == Reject:
			r = m.failure(s, state.Rejected)
		case ackType == Release && m.settings.exhausted(s.count):
			r = m.failure(s, state.DeliveryLimit)
		case ackType == Release:
			r.State, r.RetryAtMs = state.Available, m.settings.retryAtMs(m.now, s.count)
		}
		m.propose(s, change{Range: r, byMember: true, ackType: ackType})
	})
}

// to returns the range that moves s to another state.
func (s *span) to(st state.DeliveryState) state.Range {
	return state.Range{First: s.first, Last: s.last, State: st, DeliveryCount: s.count}
}

// failure returns what becomes of records that were rejected or have reached the delivery limit.
func (m *Machine) failure(s *span, cause state.Cause) state.Range {
	if !m.settings.blocks() || s.gone {
		return m.discard(s, cause)
	}
	r := s.to(state.Available)
	r.RetryAtMs, r.Cause = Never, cause
	return r
}

// discard returns the range that dead-letters s, or archives it if there is no dead-letter topic.
func (m *Machine) discard(s *span, cause state.Cause) state.Range {
	if !m.settings.DeadLetters {
		return s.to(state.Archived)
	}
	r := s.to(state.Archiving)
	r.Cause = cause
	return r
}

// giveUp discards failed records.
func (m *Machine) giveUp(s *span) {
	if s.cause == state.NoCause {
		s.cause = m.settings.likelyCause(s.count)
	}
	m.propose(s, change{Range: m.discard(s, s.cause)})
}

// Unblock resolves the failed record at offset, which blocks its key. With retry it is delivered
// once more; otherwise it is dead-lettered or archived. The result is that of Acknowledge. A retry is
// not stored: if the leader changes before its outcome is, the record blocks its key again.
func (m *Machine) Unblock(now int64, offset protocol.Offset, retry bool) (uint64, error) {
	m.Tick(now)
	if s := m.spans.at(offset); s == nil || !s.failed() || s.pending {
		return 0, protocol.Errorf(kerr.InvalidRecordState,
			"Offset %d is not a failed record that blocks its key; its state is %s.",
			offset, m.Explain(now, offset, nil).Reason)
	}
	s := m.spans.cut(offset, offset)
	if retry {
		m.apply(s.to(state.Available))
		return 0, nil
	}
	m.giveUp(s)
	return m.outbox.writes + 1, nil
}

// ReleaseMember releases the records of a member whose share session has closed.
func (m *Machine) ReleaseMember(now int64, member string) {
	m.Tick(now)
	m.takeBack(func(s *span) bool { return s.member == member })
}

func (m *Machine) expireLocks() {
	m.lockCheckAt = Never
	m.takeBack(func(s *span) bool {
		if s.untilMs > m.now {
			m.lockCheckAt = min(m.lockCheckAt, s.untilMs)
			return false
		}
		m.totals.LocksExpired += int64(s.size())
		return true
	})
}

// takeBack ends the locks that match. Their records are available at once, without a backoff, unless
// they have reached the delivery limit.
func (m *Machine) takeBack(match func(*span) bool) {
	var ended []*span
	for _, s := range m.spans.held {
		if !s.pending && match(s) {
			ended = append(ended, s)
		}
	}
	slices.SortFunc(ended, func(a, b *span) int { return cmp.Compare(a.first, b.first) })
	for _, s := range ended {
		if !m.retire(s) {
			r := m.revise(s, s.to(state.Available))
			m.note(r, 0)
			m.apply(r)
		}
	}
}

// retire disposes of records whose lock has ended if that was their last delivery, and reports whether it was.
func (m *Machine) retire(s *span) bool {
	switch {
	case s.accepted:
		m.finishAccepted(s)
	case m.settings.exhausted(s.count) && !s.gone:
		m.propose(s, change{Range: m.failure(s, state.DeliveryLimit)})
	default:
		return false
	}
	return true
}

// expire drops or dead-letters an idle record whose TTL has run out. It returns false if too many
// dead letters are waiting.
func (m *Machine) expire(o protocol.Offset) bool {
	if !m.canExpire() && m.spans.at(o).fresh() {
		return false
	}
	m.totals.Expired++
	if m.dropsExpired() {
		m.archive(o, o)
		return true
	}
	s := m.spans.cut(o, o)
	if s == nil {
		if m.extendExpired(o) {
			return true
		}
		s = newSpan(o, o)
		m.spans.insert(s)
	}
	m.spans.setState(s, state.Archiving)
	m.propose(s, change{Range: m.discard(s, state.Expired)})
	return true
}

// extendExpired adds o to the latest change if that dead-letters the undelivered records just below.
func (m *Machine) extendExpired(o protocol.Offset) bool {
	if len(m.outbox.changes) == 0 {
		return false
	}
	c := &m.outbox.changes[len(m.outbox.changes)-1]
	if c.Cause != state.Expired || c.DeliveryCount != 0 || c.Last != o-1 {
		return false
	}
	s := m.spans.at(o - 1)
	if s == nil || s.accepted { // a purge or a receipt has overtaken the change
		return false
	}
	c.Last, s.last, s.unitLast = o, o, o
	m.spans.archiving++
	return true
}

func (m *Machine) dropsExpired() bool { return m.settings.DropExpired || !m.settings.DeadLetters }

func (m *Machine) canExpire() bool {
	return m.dropsExpired() || m.spans.archiving < m.scheduler.pinnedLimit()/2
}
