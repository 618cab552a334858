package log

import (
	"context"
	"time"
)

// Who has everything on one goroutine (the histories, the simulator of the cluster) takes the steps of Store.Run one at a time.

// Serial makes passes sync one log after the other, on the caller's goroutine: the same calls then come in the same order.
func (s *Store) Serial() {
	for _, d := range s.dirs {
		d.flusher.parallel = 1
	}
}

// Begin does what Run does before its first step.
func (s *Store) Begin() {
	for _, d := range s.dirs {
		d.start()
	}
}

// Pass flushes all that is due.
func (s *Store) Pass() {
	for _, d := range s.dirs {
		d.flusher.commitLock.acquire()
		d.flusher.groupCommit()
		d.flusher.commitLock.release()
	}
}

// NextPass is when the next flush is due; false if nothing is to be flushed.
func (s *Store) NextPass() (at time.Time, any bool) {
	for _, d := range s.dirs {
		if due, ok := d.flusher.nextDeadline(); ok && (!any || due.Before(at)) {
			at, any = due, true
		}
	}
	return at, any
}

// Retire ends a lap of the redo log.
func (s *Store) Retire() {
	for _, d := range s.dirs {
		d.redo.retire()
	}
}

// Retain, Checkpoint and RemoveDue are the steps of what nobody waits for.
func (s *Store) Retain()     { s.retain(); s.expireProducers() }
func (s *Store) Checkpoint() { s.checkpoint() }
func (s *Store) RemoveDue()  { s.remove(context.Background(), time.Now()) }

// CleanAll cleans until nothing is dirty, and tells how many logs could not be cleaned.
func (s *Store) CleanAll() (failed int) {
	c := newCleaner(s)
	c.cleanAll(context.Background())
	return len(c.aside)
}

// Scrub reads all logs that are in use once, without a pause.
func (s *Store) Scrub() {
	for _, l := range s.all() {
		if !l.status.loaded.Load() || l.Err() != nil {
			continue
		}
		scrub := logScrub{l, unpaced}
		if scrub.checkFiles(); l.Err() == nil {
			l.corruption.suspect.Store(0)
			s.scrubber.report(context.Background(), l, scrub.run(context.Background()))
		}
	}
}
