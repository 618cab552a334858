package replica

import (
	"time"

	"ottla/internal/base/async"
)

// Step does the background work that is due, and returns when there is more, or the zero time. Run calls it whenever
// the manager is woken, and the simulator does so in its place. Calls must not overlap.
func (m *Manager) Step(now time.Time) (next time.Time) {
	plan := func(at time.Time) { next = earliest(next, at) }
	plan(m.isrChanges.retryDue(now))
	plan(m.throttles.release(now))
	m.sendISRChanges()
	m.tiered.closeOffline()
	plan(m.tellPlaces(now))
	plan(m.stepISRMonitor(now))
	plan(m.stepRenames(now))
	plan(m.stepCheckpoints(now))
	plan(m.deletions.resume(now))
	if m.deleteNext(now) {
		plan(now) // the next deletion comes after whatever has become due meanwhile
	}
	plan(m.stepRepairs(now))
	return next
}

// stepCheckpoints writes the high watermarks some seconds after one has moved.
func (m *Manager) stepCheckpoints(now time.Time) time.Time {
	c := &m.checkpoint
	if c.due.IsZero() && c.dirty.Load() {
		c.due = now.Add(c.delay)
	}
	if !c.due.IsZero() && !now.Before(c.due) {
		c.due = time.Time{}
		m.writeCheckpoints()
	}
	return c.due
}

// wakeUp has Run call Step.
func (m *Manager) wakeUp() { async.Signal(m.wake) }

// earliest takes the zero time for never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}
