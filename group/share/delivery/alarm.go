package delivery

import (
	"time"

	"ottla/log/purgatory"
)

// alarm wakes its owner once, at a time or when a log grows. The owner's lock guards it. A wake-up
// may still arrive after stop, so owners check their conditions when they are woken.
type alarm struct {
	waiter purgatory.Waiter
	armed  bool
	at     time.Time // zero if it waits for a log
}

// setBy makes sure that the alarm goes off at the given time or earlier.
func (a *alarm) setBy(timers *purgatory.Purgatory, owner purgatory.Waker, at time.Time) {
	if a.armed && !a.at.After(at) {
		return
	}
	a.stop()
	a.armed, a.at = true, at
	timers.Start(&a.waiter, owner, at)
	a.waiter.Arm(1) // a byte that never comes
}

// watch sets the alarm for the first byte that becomes visible in list after the mark was taken. It
// also goes off when the broker stops leading the partition.
func (a *alarm) watch(timers *purgatory.Purgatory, owner purgatory.Waker, list *purgatory.List, since purgatory.Mark) {
	a.stop()
	a.armed, a.at = true, time.Time{}
	timers.Start(&a.waiter, owner, time.Time{})
	a.waiter.BytesSince(list, since, 1)
	a.waiter.Arm(1)
}

func (a *alarm) stop() {
	if a.armed {
		a.waiter.Finish()
		a.armed = false
	}
}
