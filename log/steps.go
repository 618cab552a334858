package log

import (
	"context"
	"time"
)

// The crash histories and the cluster simulator have one goroutine, and take the steps of Store.Run one at a time.

// Serial makes group commits sync one log after the other on the caller's goroutine, so that the order of calls
// repeats.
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

// FlushDue runs one group commit in each log directory.
func (s *Store) FlushDue() {
	for _, d := range s.dirs {
		d.flusher.commitLock.acquire()
		d.flusher.groupCommit()
		d.flusher.commitLock.release()
	}
}

// NextFlush returns when the next group commit is due, or false if no log waits for one.
func (s *Store) NextFlush() (at time.Time, any bool) {
	for _, d := range s.dirs {
		if due, ok := d.flusher.nextDeadline(); ok && (!any || due.Before(at)) {
			at, any = due, true
		}
	}
	return at, any
}

// Retire ends a generation of the redo log.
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
	return len(c.quarantined)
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
