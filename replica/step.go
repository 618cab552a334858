package replica

import "time"

// agenda is what Step has planned; a zero time: nothing.
type agenda struct{ checkpoint, look time.Time }

// Step does what is due of all that no caller waits for: it has in-sync sets changed, deletes a log, writes the checkpoints of high watermarks; next is when there is more, the zero time if nothing
// is planned. Run calls it whenever something has come up; whoever has everything on one goroutine does so in its place. One call at a time.
func (m *Manager) Step(now time.Time) (next time.Time) {
	plan := func(at time.Time) {
		if next.IsZero() || at.Before(next) {
			next = at
		}
	}
	if at, any := m.proposals.ripen(now); any {
		plan(at)
	}
	if at := m.throttles.release(now); !at.IsZero() {
		plan(at)
	}
	m.propose()
	m.tiered.closeOffline()
	if at := m.tellPlaces(now); !at.IsZero() {
		plan(at)
	}
	if m.agenda.look.IsZero() && m.proposals.watches() {
		m.agenda.look = now.Add(lookAfter)
	}
	if at := m.agenda.look; !at.IsZero() && !now.Before(at) {
		if m.agenda.look = (time.Time{}); m.look(now) {
			m.agenda.look = now.Add(lookAfter)
		}
		m.propose()
	}
	if at := m.stepRenames(now); !at.IsZero() {
		plan(at)
	}
	if m.agenda.checkpoint.IsZero() && m.checkpoint.dirty.Load() {
		m.agenda.checkpoint = now.Add(m.checkpoint.delay)
	}
	if at := m.agenda.checkpoint; !at.IsZero() && !now.Before(at) {
		m.agenda.checkpoint = time.Time{}
		m.writeCheckpoints()
	}
	retryDeletions := m.deletions.resume(now)
	if m.deleteNext(now) {
		plan(now) // the next one comes after whatever has come up meanwhile
	}
	for _, at := range []time.Time{m.agenda.look, m.agenda.checkpoint, retryDeletions, m.mend(now)} {
		if !at.IsZero() {
			plan(at)
		}
	}
	return next
}
