package log

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
	"ottla/log/vfs"
)

// flusher makes the logs of one log directory durable. It keeps a queue of logs with deadlines, and flushes all that
// are due in one group commit. A log that becomes due meanwhile waits for the next one. An idle flusher has no timer.
//
// The flusher's goroutine runs the group commits. On a quick disk, an appender that would only wait for the result
// runs one inline instead (Store.RunFlush). That saves waking two threads, a third of a small produce's CPU time.
type flusher struct {
	dir      *directory
	parallel int           // how many logs a group commit syncs at a time
	origin   time.Time     // zero on the flusher's clock; in the past, so that the deadline urgent has always passed
	wake     chan struct{} // signals that a log may be due
	timer    *time.Timer   // signals wake at the earliest deadline

	inlineRequested atomic.Bool  // an appender has promised to call Store.RunFlush
	window          commitWindow // delays a group commit on a quick disk, to collect more appends
	gather          gatherer     // does the same on a slow disk

	barriers barriers
	mount    vfs.Mount   // syncs many files at once; nil if they must be synced one by one
	journal  vfs.Journal // checks that a successful sync is true; nil if the file system needs no check

	mu    sync.Mutex
	queue []*Log // the logs that have a deadline
	next  int64  // the earliest deadline, or 0

	commitLock semaphore // held during a group commit; guards the fields below
	due        []*Log
	work       []flush
	slow       bool // group commits take too long to run inline
}

// flushState decides when and how a log is flushed.
type flushState struct {
	deadline atomic.Int64  // on the flusher's clock; 0 while the log is not in the flusher's queue
	lag      atomic.Uint32 // the Lag of the newest records
	rolled   atomic.Bool   // a new segment needs a flush, even in a topic that is not durable
	skipped  atomic.Bool   // a group commit found Log.ioLock taken
	records  int64         // appended since the last flush began; guarded by Log.mu
	seenEnd  int64         // the log end at the housekeeper's last visit: see Log.releaseIfIdle
	// generation is the newest generation of the redo log with records of this log, or 0.
	// Guarded by redoLog.writeLock.
	generation uint64
}

// urgent is a deadline that has always passed.
const urgent = 1

// parallelSyncs is how many logs a group commit syncs at a time on a small machine: see StoreOptions.syncWorkers.
const parallelSyncs = 8

func newFlusher(d *directory) *flusher {
	f := &flusher{
		dir: d, parallel: parallelSyncs, origin: time.Now().Add(-time.Second), wake: make(chan struct{}, 1),
		commitLock: newSemaphore(),
	}
	f.barriers = barriers{dir: d, leastSyncs: burstSyncs}
	f.gather.complete = make(chan struct{}, 1)
	f.timer = time.AfterFunc(time.Hour, f.wakeUp)
	f.timer.Stop()
	return f
}

// after returns the deadline that is d from now, on the flusher's clock.
func (f *flusher) after(d time.Duration) int64 {
	if since := time.Since(f.origin); d < math.MaxInt64-since {
		return int64(since + d)
	}
	return math.MaxInt64
}

// schedule asks for a flush of l by the deadline. That flush covers all records that were in the log before the call,
// because a group commit clears the log's deadline before it reads the log end offset.
func (f *flusher) schedule(l *Log, deadline int64) {
	if f.enqueue(l, deadline) && deadline == urgent {
		f.wakeUp()
	}
}

// scheduleInline is like schedule, but wakes no goroutine, because the caller will call commitInline.
func (f *flusher) scheduleInline(l *Log) {
	f.enqueue(l, f.window.add(f.after(0), f.gather.unflushed.bytes.Load()))
	f.inlineRequested.Store(true)
}

// inlineCommitIsDue reports whether an appender should run a group commit now, and not wait for more appends. An urgent
// log overrides the commit window. The window may have opened after that log's deadline was chosen, and no timer is set
// for such a deadline.
func (f *flusher) inlineCommitIsDue() bool {
	if !f.inlineRequested.Load() {
		return false
	}
	if !f.window.holds(f.after(0)) {
		return true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.next == urgent
}

// enqueue queues l, or moves its deadline forward. If that is now the earliest deadline, it sets the timer and returns
// true.
func (f *flusher) enqueue(l *Log, deadline int64) (earliest bool) {
	if at := l.flushing.deadline.Load(); at != 0 && at <= deadline {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	at := l.flushing.deadline.Load()
	if at == 0 {
		f.queue = append(f.queue, l)
	}
	if at == 0 || deadline < at {
		l.flushing.deadline.Store(deadline)
	}
	if f.next != 0 && f.next <= deadline {
		return false
	}
	previous := f.next
	f.next = deadline
	if deadline != urgent {
		f.setTimer()
	} else if previous == 0 || previous > f.after(flushDelay) {
		f.timer.Reset(flushDelay) // in case an appender is held up before it calls commitInline
	}
	return true
}

// setTimer sets the timer to the earliest deadline. The caller holds mu.
func (f *flusher) setTimer() { f.timer.Reset(time.Duration(f.next) - time.Since(f.origin)) }

func (f *flusher) wakeUp() { async.Signal(f.wake) }

// run does a group commit whenever a deadline has passed, until ctx ends.
func (f *flusher) run(ctx context.Context) {
	defer f.timer.Stop()
	f.window.enable(true)
	defer f.window.enable(false)
	for ctx.Err() == nil {
		if f.overdue() {
			f.commitLock.acquire()
			f.awaitGathered()
			f.groupCommit()
			f.commitLock.release()
			continue
		}
		select {
		case <-ctx.Done():
		case <-f.wake:
		}
	}
}

// maxInlineCommit is how long a group commit may hold up an appender. After a longer one, the flusher's goroutine runs
// the next, so that the appender can read its connection meanwhile.
const maxInlineCommit = 5 * time.Millisecond

// commitInline runs a group commit on the caller's goroutine, if one is due. If another is running, the goroutine that
// runs it also takes care of the next.
func (f *flusher) commitInline() {
	if !f.inlineCommitIsDue() || !f.commitLock.tryAcquire() {
		return
	}
	if f.slow {
		f.commitLock.release()
		f.wakeUp()
		return
	}
	f.groupCommit()
	f.commitLock.release()
	// The caller need not wait for what was appended meanwhile.
	if f.inlineCommitIsDue() {
		f.wakeUp()
	}
}

// overdue reports whether a deadline has passed. If not, it sets the timer for the earliest one.
func (f *flusher) overdue() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.next == 0:
		return false
	case time.Duration(f.next) <= time.Since(f.origin):
		return true
	}
	f.setTimer()
	return false
}

// nextDeadline returns the earliest deadline, or false if there is none.
func (f *flusher) nextDeadline() (at time.Time, any bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.origin.Add(time.Duration(f.next)), f.next != 0
}

// takeDue moves logs from the queue to f.due: those whose deadline has passed, and all logs of durable topics.
func (f *flusher) takeDue() {
	now := f.after(0)
	f.due = f.due[:0]
	f.mu.Lock()
	defer f.mu.Unlock()
	kept := f.queue[:0]
	f.next = 0
	for _, l := range f.queue {
		at := l.flushing.deadline.Load()
		if at <= now || l.config.Load().Durable {
			l.flushing.deadline.Store(0)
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
		f.setTimer()
	} else {
		f.timer.Stop() // it would wake the flusher in vain
	}
}

// groupCommit makes all logs that are due durable: small appends in the redo log, and the rest in the logs' own files.
// The caller holds commitLock.
func (f *flusher) groupCommit() {
	began := time.Now()
	f.inlineRequested.Store(false)
	f.window.flushBegins(int64(began.Sub(f.origin)))
	gathered := f.gather.unflushed.swap(amount{})
	f.takeDue()
	f.due = slices.DeleteFunc(f.due, f.dir.disk.deferFlush)
	f.work = f.beginFlushes(f.due, f.work)
	clear(f.due)
	for i := range f.work {
		f.work[i].inGroupCommit = true
	}
	if gathered.batches > 0 {
		f.dir.disk.setFlushing(true)
		defer f.dir.disk.setFlushing(false)
	}
	redoTrips := f.dir.redo.commit(f.work)
	sample := measure(f.work)
	sample.trips += redoTrips
	f.dir.flush(f.work)
	sample.took = time.Since(began)
	f.adapt(sample, gathered, began.Sub(f.origin)+sample.took)
}

// adapt tells the commit window, the scheduler and the gatherer how a group commit went. They shape the next one.
func (f *flusher) adapt(sample flushSample, gathered amount, ended time.Duration) {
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
	f.slow = sample.took > maxInlineCommit || f.gather.isOn()
}

// measure returns the sizes of a flush that the redo log has been offered. The caller holds each Log.ioLock.
func measure(work []flush) (sample flushSample) {
	for i := range work {
		w := &work[i]
		if w.active == nil || w.active.Durable() < 0 { // the new part of a segment that was just loaded is unknown
			continue
		}
		sample.hasOtherWork = sample.hasOtherWork || !w.onlyRecords()
		bytes := w.newBytes()
		if !w.log.config.Load().Durable {
			bytes = min(bytes, largestPiece) // the kernel may have written them long ago
		}
		sample.records += bytes
		sample.written += bytes
		if !w.activeDurable {
			sample.trips = syncTrips
			sample.synced += bytes
			sample.written += w.redoOnly + syncOverhead
		}
	}
	return sample
}

// flushAlone syncs one log's own files outside a group commit. It returns about how many bytes that has written.
func (f *flusher) flushAlone(l *Log) int64 {
	work := f.beginFlushes([]*Log{l}, nil)
	written := measure(work).written
	f.dir.flush(work)
	return written
}

// beginFlushes takes each Log.ioLock and begins the log's flush, reusing the memory of work. It skips a log whose lock
// is taken: Log.unlockIO schedules that log again.
func (f *flusher) beginFlushes(logs []*Log, work []flush) []flush {
	work = slices.Grow(work[:0], len(logs))
	for _, l := range logs {
		l.flushing.skipped.Store(true) // first, so that a holder of the lock cannot miss the attempt
		if !l.ioLock.tryAcquire() {
			continue
		}
		l.flushing.skipped.Store(false)
		if d := l.dir(); d != f.dir { // it has moved since it was queued
			l.ioLock.release()
			d.flusher.schedule(l, urgent)
			continue
		}
		n := len(work)
		work = work[:n+1]
		w := &work[n]
		*w = flush{files: w.files[:0]}
		l.beginFlush(w)
		// The previous group commit may have covered the append that queued the log.
		w.activeDurable = w.active != nil && w.size > 0 && w.active.Durable() == w.size
	}
	return work
}
