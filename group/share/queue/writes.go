package queue

import (
	"cmp"
	"slices"

	"ottla/group/share/state"
	"ottla/protocol"
)

const (
	// lazyWriteMs is how long a note may wait for another write to join.
	lazyWriteMs = 200
	// retryMs is the pause after a write or a scan has failed.
	retryMs = 500
	// maxNotesPerWrite bounds the size of an update.
	maxNotesPerWrite = 4096
	// maxUnwrittenNotes is the number of notes at which scanning waits for the share coordinator.
	maxUnwrittenNotes = 8 * maxNotesPerWrite
)

// change is a transition that takes effect when it is durable. Until then its spans are pending.
type change struct {
	state.Range
	// byMember marks an acknowledgement, which is undone if the write fails. Other changes are retried.
	byMember bool
	ackType  int8
	// anywhere says that the change may finish records that are cold.
	anywhere bool
}

// outbox holds what has to be stored: changes, and notes, which have already taken effect in memory.
// Stored state only moves forward, so the order of writes does not matter.
type outbox struct {
	changes     []change
	notes       []state.Range
	leases      []state.Range // notes that a caller waits for, which all go into the next write
	flushAt     int64
	storedStart protocol.Offset
	writes      uint64 // the ID of the latest Write
	notesOut    int    // notes in writes that are under way
}

// anchored reports whether a start offset is durable.
func (o *outbox) anchored() bool { return o.storedStart != protocol.NoOffset }

func (o *outbox) congested() bool { return len(o.notes)+o.notesOut >= maxUnwrittenNotes }

func (m *Machine) propose(s *span, c change) {
	s.pending, c.Range = true, m.revise(s, c.Range)
	m.outbox.changes = append(m.outbox.changes, c)
	m.outbox.flushAt = 0
}

// note stores r within waitMs.
func (m *Machine) note(r state.Range, waitMs int64) {
	o := &m.outbox
	if waitMs == 0 || len(o.notes) >= maxNotesPerWrite {
		o.flushAt = 0
	}
	o.flushAt = min(o.flushAt, m.now+waitMs)
	if r.Last < m.start {
		return // the start offset covers it
	}
	if n := len(o.notes) - 1; n >= 0 && r.State.Finished() && o.notes[n].State == r.State && o.notes[n].Last+1 == r.First {
		o.notes[n].Last = r.Last
		return
	}
	o.notes = append(o.notes, r)
}

// TakeWrite returns the next update to store. Call it until it returns false. Several writes may be
// under way at once.
func (m *Machine) TakeWrite(now int64) (Write, bool) {
	o := &m.outbox
	if now < o.flushAt {
		return Write{}, false
	}
	n := min(len(o.notes), maxNotesPerWrite)
	w := Write{changes: o.changes, notes: append(o.notes[:n:n], o.leases...)}
	o.leases = o.leases[:0]
	if o.changes, o.notes = nil, o.notes[n:]; len(o.notes) == 0 {
		o.notes, o.flushAt = nil, Never
	}
	if len(w.changes)+len(w.notes) == 0 && m.start <= o.storedStart {
		return Write{}, false
	}
	o.notesOut += len(w.notes)
	o.writes++
	w.ID, w.Update = o.writes, m.update(w)
	return w, true
}

// update returns what to store for w. Its start offset already passes what w finishes, so that
// acknowledgements in offset order need no ranges at all.
func (m *Machine) update(w Write) state.Update {
	slices.SortFunc(w.changes, func(a, b change) int { return cmp.Compare(a.First, b.First) })
	u := state.Update{StartOffset: m.start}
	for _, c := range w.changes {
		r, n := c.Range, len(u.Ranges)-1
		if r.State != state.Archiving {
			r.Cause = state.NoCause
		}
		switch {
		case r.State.Finished() && r.First <= u.StartOffset:
			u.StartOffset = max(u.StartOffset, m.nextUnfinished(r.Last+1))
		case r.State.Finished() && n >= 0 && u.Ranges[n].State == r.State && u.Ranges[n].Last+1 == r.First:
			u.Ranges[n].Last = r.Last
		default:
			u.Ranges = append(u.Ranges, r)
		}
	}
	for _, r := range w.notes {
		if r.Last >= u.StartOffset {
			u.Ranges = append(u.Ranges, r)
		}
	}
	return u
}

// Written reports the outcome of w. After a failure, acknowledged records are acquired again, as in
// Kafka, and the machine's own changes are offered again later.
func (m *Machine) Written(now int64, w Write, err error) {
	m.Tick(now)
	o := &m.outbox
	o.notesOut -= len(w.notes)
	if err != nil {
		m.undo(w)
		return
	}
	o.storedStart = max(o.storedStart, w.Update.StartOffset)
	for _, c := range w.changes {
		cold := c.anywhere && m.scheduler != nil && (c.First < c.Last || m.scheduler.nodes[c.First] == nil)
		if m.apply(c.Range); cold {
			m.scheduler.recheck(c.First, c.Last)
		}
		switch n := int64(c.Last - c.First + 1); c.ackType {
		case Accept:
			m.totals.Accepted += n
		case Release:
			m.totals.Released += n
		case Reject:
			m.totals.Rejected += n
		}
	}
	if m.start > o.storedStart {
		o.flushAt = min(o.flushAt, now+lazyWriteMs)
	}
}

func (m *Machine) undo(w Write) {
	o := &m.outbox
	o.notes = append(o.notes, w.notes...)
	o.flushAt = min(o.flushAt, m.now+retryMs)
	for _, c := range w.changes {
		if !c.byMember {
			o.changes = append(o.changes, c)
			continue
		}
		m.spans.each(c.First, c.Last, func(s *span) {
			s.pending = false
			m.lockCheckAt = min(m.lockCheckAt, s.untilMs)
		})
	}
}

// apply gives the spans of r their new state.
func (m *Machine) apply(r state.Range) {
	if r.State.Finished() {
		m.finish(r.First, r.Last)
		return
	}
	m.spans.each(r.First, r.Last, func(s *span) {
		m.spans.setState(s, r.State)
		s.member, s.pending, s.untilMs, s.cause = "", false, r.RetryAtMs, r.Cause
		switch {
		case s.accepted:
			m.finishAccepted(s)
		case r.State == state.Archiving:
			letter := r
			letter.First, letter.Last = s.first, s.last
			m.letters = append(m.letters, letter)
		case s.failed() && (s.gone || !m.settings.blocks()):
			m.giveUp(s)
		case s.gone:
			m.archive(s.first, s.last)
		}
	})
	switch {
	case m.scheduler == nil:
	case r.State == state.Archiving:
		m.scheduler.forget(r.First, r.Last)
	default:
		m.scheduler.returned(r.First, r.Last)
	}
}

// TakeDeadLetters returns ascending ranges whose Archiving state is durable. Each is returned once.
func (m *Machine) TakeDeadLetters() []state.Range {
	letters := m.letters
	m.letters = nil
	slices.SortFunc(letters, func(a, b state.Range) int { return cmp.Compare(a.First, b.First) })
	return letters
}

// DeadLettered reports that the dead letters of ranges from TakeDeadLetters are written.
func (m *Machine) DeadLettered(now int64, ranges []state.Range) {
	m.Tick(now)
	for _, r := range ranges {
		m.totals.DeadLettered += m.archive(r.First, r.Last)
	}
	m.outbox.flushAt = 0 // until this is stored, a new leader writes the dead letters again
}
