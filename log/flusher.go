package log

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/log/vfs"
)

// flusher makes the logs of one directory durable. All that is due goes in one pass: several files are synced side by side, new folders get one manifest write and one sync
// of the parent, then every observer hears of it. What becomes due meanwhile waits for the next pass. With nothing to do there is no timer.
//
// A pass is run by the flusher's own goroutine or, on a disk that answers quickly, by a caller who has appended and would only wait for it (see Store.Settle): that saves waking
// one thread to sync and another to go on.
type flusher struct {
	dir      *directory
	parallel int           // how many logs a pass syncs at a time
	origin   time.Time     // of the clock that deadlines are on; some time ago, so that urgent is over from the start
	wake     chan struct{} // one token: something is due
	alarm    *time.Timer   // gives that token at the earliest deadline

	wanted atomic.Bool // somebody counts on Settle
	window commitWindow
	gather gatherer

	barriers barriers
	mount    vfs.Mount   // nil: files are synced one by one
	journal  vfs.Journal // nil: syncs can be believed

	mu    sync.Mutex
	queue []*Log // those whose flushing.at is set
	next  int64  // the earliest of them, 0 if there is none

	turn chan struct{} // the token of who runs a pass; what follows is theirs
	due  []*Log
	work []flush
	slow bool // the last pass took longer than a caller should be held up
}

// flushState is what decides when and how a log is flushed.
type flushState struct {
	at      atomic.Int64  // the deadline, on the flusher's clock; 0: the log is not queued
	lag     atomic.Uint32 // the Lag of the newest records: see catchup.go
	rolled  atomic.Bool   // a new file needs a flush, whatever the durability
	skipped atomic.Bool   // a pass found Log.turn taken
	seenEnd int64         // the log end at the housekeeper's last visit: see Log.rest
}

// urgent is the deadline that is always over.
const urgent = 1

// parallelSyncs is how many logs one pass syncs at a time on a small machine: see StoreOptions.syncWorkers.
const parallelSyncs = 8

func newFlusher(d *directory) *flusher {
	f := &flusher{dir: d, parallel: parallelSyncs, origin: time.Now().Add(-time.Second), wake: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
	f.barriers = barriers{dir: d, leastSyncs: burstSyncs}
	f.gather.complete = make(chan struct{}, 1)
	f.alarm = time.AfterFunc(time.Hour, f.stir)
	f.alarm.Stop()
	return f
}

// after is the deadline d from now.
func (f *flusher) after(d time.Duration) int64 {
	if since := time.Since(f.origin); d < math.MaxInt64-since {
		return int64(since + d)
	}
	return math.MaxInt64
}

// touch asks for a flush of l at the deadline, or at an earlier one that is already set. Records that were in the log before the call are in the pass that follows: the pass
// resets flushing.at before it looks at the log.
func (f *flusher) touch(l *Log, deadline int64) {
	if f.put(l, deadline) && deadline == urgent {
		f.stir()
	}
}

// want is touch for a caller that goes on to settle, so it wakes no goroutine.
func (f *flusher) want(l *Log) {
	f.put(l, f.window.add(f.after(0), f.gather.unflushed.bytes.Load()))
	f.wanted.Store(true)
}

// mustSettle tells whether appends wait for a flush that is not to wait for more of them. An urgent log
// overrides the window, which may have opened after that log's deadline was chosen: no alarm is set for it.
func (f *flusher) mustSettle() bool {
	if !f.wanted.Load() {
		return false
	}
	if !f.window.holds(f.after(0)) {
		return true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.next == urgent
}

// put queues l and tells whether its deadline is the earliest now; then the alarm is set, unless it is over.
func (f *flusher) put(l *Log, deadline int64) (earliest bool) {
	if at := l.flushing.at.Load(); at != 0 && at <= deadline {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	at := l.flushing.at.Load()
	if at == 0 {
		f.queue = append(f.queue, l)
	}
	if at == 0 || deadline < at {
		l.flushing.at.Store(deadline)
	}
	if f.next != 0 && f.next <= deadline {
		return false
	}
	previous := f.next
	f.next = deadline
	if deadline != urgent {
		f.setAlarm()
	} else if previous == 0 || previous > f.after(flushDelay) {
		f.alarm.Reset(flushDelay) // in case the caller is held up before it settles
	}
	return true
}

// setAlarm is called under mu.
func (f *flusher) setAlarm() { f.alarm.Reset(time.Duration(f.next) - time.Since(f.origin)) }

// stir wakes the flusher up.
func (f *flusher) stir() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// run works until ctx ends.
func (f *flusher) run(ctx context.Context) {
	defer f.alarm.Stop()
	f.window.enable(true)
	defer f.window.enable(false)
	for ctx.Err() == nil {
		if f.overdue() {
			f.turn <- struct{}{}
			f.awaitGathered()
			f.pass()
			<-f.turn
			continue
		}
		select {
		case <-ctx.Done():
		case <-f.wake:
		}
	}
}

// holdUp is how long a caller may be held up by a flush that it could leave to the flusher's goroutine.
const holdUp = 5 * time.Millisecond

// settle runs the pass that somebody counts on, unless one is running: then whoever runs it sees to the next.
func (f *flusher) settle() {
	if !f.mustSettle() {
		return
	}
	select {
	case f.turn <- struct{}{}:
	default:
		return
	}
	if f.slow {
		<-f.turn
		f.stir()
		return
	}
	f.pass()
	<-f.turn
	// What came meanwhile is not the caller's to wait for.
	if f.mustSettle() {
		f.stir()
	}
}

// overdue tells whether a deadline is over; if not, the alarm is set for the earliest.
func (f *flusher) overdue() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.next == 0:
		return false
	case time.Duration(f.next) <= time.Since(f.origin):
		return true
	}
	f.setAlarm()
	return false
}

// nextPass is the earliest deadline, false if there is none.
func (f *flusher) nextPass() (at time.Time, any bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.origin.Add(time.Duration(f.next)), f.next != 0
}

// take moves what is due from the queue to f.due: all whose deadline is over, and with them every durable log.
func (f *flusher) take() {
	now := f.after(0)
	f.due = f.due[:0]
	f.mu.Lock()
	defer f.mu.Unlock()
	kept := f.queue[:0]
	f.next = 0
	for _, l := range f.queue {
		at := l.flushing.at.Load()
		if at <= now || l.config.Load().Durable {
			l.flushing.at.Store(0)
			f.due = append(f.due, l)
			continue
		}
		kept = append(kept, l)
		if f.next == 0 || at < f.next {
			f.next = at
		}
	}
	clear(f.queue[len(kept):])
	f.queue = kept
	if f.next != 0 {
		f.setAlarm()
	} else {
		f.alarm.Stop() // it would wake the flusher in vain
	}
}

// pass flushes everything that is due. A log whose token somebody else has is left out: the holder asks for a flush when done. The caller has the turn.
func (f *flusher) pass() {
	began := time.Now()
	f.wanted.Store(false)
	f.window.flushBegins(int64(began.Sub(f.origin)))
	gathered := f.gather.unflushed.swap(amount{})
	f.take()
	f.due = slices.DeleteFunc(f.due, f.dir.disk.deferFlush)
	f.work = f.collect(f.due, f.work)
	clear(f.due)
	for i := range f.work {
		f.work[i].inPass = true
	}
	if gathered.batches > 0 {
		f.dir.disk.setFlushing(true)
		defer f.dir.disk.setFlushing(false)
	}
	redoTrips := f.dir.redo.record(f.work)
	sample := measure(f.work)
	sample.trips += redoTrips
	f.dir.flush(f.work)
	sample.took = time.Since(began)
	ended := began.Sub(f.origin) + sample.took
	if len(f.work) > 0 {
		f.window.flushed(sample.took, int64(ended))
	}
	if sample.records > 0 {
		if f.dir.disk.flushed(sample, ended) {
			f.gather.flushed(gathered, len(f.work), sample.took, ended)
		} else {
			f.gather.stop()
		}
	}
	f.slow = sample.took > holdUp || f.gather.isOn()
}

// measure returns the sizes of a flush that the redo log has been offered. The caller holds each Log.turn.
func measure(work []flush) (sample flushSample) {
	for i := range work {
		w := &work[i]
		if w.active == nil || w.active.Durable() < 0 { // the new part of a segment that was just loaded is unknown
			continue
		}
		sample.hasOtherWork = sample.hasOtherWork || !w.plain()
		bytes := w.newBytes()
		if !w.l.config.Load().Durable {
			bytes = min(bytes, largestPiece) // the kernel may have written them long ago
		}
		sample.records += bytes
		sample.written += bytes
		if !w.recorded {
			sample.trips = syncTrips
			sample.synced += bytes
			sample.written += w.redoOnly + syncOverhead
		}
	}
	return sample
}

// flushAlone syncs one log's own files outside the passes, and returns about how many bytes that has written.
func (f *flusher) flushAlone(l *Log) int64 {
	work := f.collect([]*Log{l}, nil)
	written := measure(work).written
	f.dir.flush(work)
	return written
}

// collect notes what there is to do for logs, in the memory of work.
func (f *flusher) collect(logs []*Log, work []flush) []flush {
	work = slices.Grow(work[:0], len(logs))
	for _, l := range logs {
		if !l.tryTurn() {
			continue
		}
		l.flushing.skipped.Store(false)
		if d := l.dir(); d != f.dir { // it has moved since it was queued
			<-l.turn
			d.flusher.touch(l, urgent)
			continue
		}
		n := len(work)
		work = work[:n+1]
		work[n] = flush{files: work[n].files[:0]} // keep the memory
		l.collect(&work[n])
		work[n].recorded = work[n].active != nil && work[n].size > 0 && work[n].active.Durable() == work[n].size // in the pass before, which came after it was queued
	}
	return work
}
