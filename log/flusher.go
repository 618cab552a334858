package log

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/log/checkpoint"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/protocol"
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

	wanted  atomic.Bool // somebody counts on Settle
	window  commitWindow
	behind  backlog
	latency flushLatency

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
	lag     atomic.Uint32 // the Lag of the newest records: see backlog
	rolled  atomic.Bool   // a new file needs a flush, whatever the durability
	skipped atomic.Bool   // a pass found Log.turn taken
	seenEnd int64         // the log end at the housekeeper's last visit: see Log.rest
}

// urgent is the deadline that is always over.
const urgent = 1

// parallelSyncs is how many logs one pass syncs at a time: enough for the disk to merge, few enough not to drown it.
const parallelSyncs = 8

func newFlusher(d *directory) *flusher {
	f := &flusher{dir: d, parallel: parallelSyncs, origin: time.Now().Add(-time.Second), wake: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
	f.behind = backlog{flusher: f, wake: make(chan struct{}, 1)}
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
	f.put(l, f.window.add(f.after(0)))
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
	f.next = deadline
	if deadline != urgent {
		f.setAlarm()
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
	}
}

// pass flushes everything that is due. A log whose token somebody else has is left out: the holder asks for a flush when done. The caller has the turn.
func (f *flusher) pass() {
	began := time.Now()
	f.wanted.Store(false)
	f.window.flushBegins(int64(began.Sub(f.origin)))
	f.take()
	f.due = slices.DeleteFunc(f.due, f.behind.take)
	f.work = f.collect(f.due, f.work)
	clear(f.due)
	f.dir.redo.record(f.work)
	f.dir.flush(f.work)
	took := time.Since(began)
	f.slow = took > holdUp
	if len(f.work) > 0 {
		ended := int64(began.Sub(f.origin) + took)
		f.latency.observe(took, ended)
		f.window.flushed(took, ended)
	}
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

// flush is what one log has to sync, taken under its mutex.
type flush struct {
	l         *Log
	end       protocol.Offset
	active    *segment.Segment  // nil before the first append
	size      int64             // of the active one, at end
	recorded  bool              // all of the active segment is durable, here or in the redo log: its file need not be synced now
	files     []*segment.Handle // unsynced .log files, pinned
	sealed    []*segment.Segment
	snapshots []snapshot
	newEpochs bool // their checkpoint is to be written
	lapEpochs bool // that is left to the end of the redo log's lap
	folder    bool
	names     bool
	synced    bool  // the files are, but not what is beside them
	lost      bool  // a sync of records has failed: err is final, also for a log that is offline
	unwritten error // records of the active segment are in memory still, and here is why
	err       error
	retry     bool // err passes, and has lost nothing
}

// collect notes what there is to do for l, but for the active segment's file: see takeActive. Its token is taken.
func (l *Log) collect(w *flush) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.l, w.end = l, protocol.Offset(l.end.Load())
	// The manifest lists a log only once its first segment is durable: see dropHeadless.
	w.folder, w.names = l.pending.folder && l.active() != nil, l.pending.names
	w.sealed, w.snapshots = slices.Clone(l.pending.sealed), l.pending.snapshots
	l.pending.names, l.pending.snapshots = false, nil
	l.appends = 0
	for _, s := range w.sealed {
		w.take(s)
	}
	if w.active = l.active(); w.active != nil {
		w.size = w.active.Size()
		w.newEpochs = l.epochs.changed && (int64(w.end) > l.durable.Load() || !w.plain()) // an epoch without records is nobody's loss
	}
}

// newBytes is how many bytes of the active segment are not durable yet.
func (w *flush) newBytes() int64 {
	if w.active == nil {
		return 0
	}
	return w.size - max(w.active.Durable(), 0)
}

// plain tells whether there is nothing to do but for records of the active segment, and their epochs.
func (w *flush) plain() bool {
	return !w.folder && !w.names && len(w.sealed) == 0 && len(w.snapshots) == 0
}

// takeActive has the active segment's file synced as well, unless the redo log has what was written to it.
func (w *flush) takeActive() {
	if w.active == nil || w.recorded || w.unwritten != nil {
		return
	}
	w.l.mu.Lock()
	defer w.l.mu.Unlock()
	if w.unwritten = w.active.WriteOutTo(w.size); w.unwritten != nil {
		return
	}
	if w.active.Written() == w.active.Size() {
		w.take(w.active)
	} else if h := w.active.PinDirty(); h != nil { // later appends wait in memory, and keep the file pinned
		w.files = append(w.files, h)
	}
}

func (w *flush) take(s *segment.Segment) {
	if h := s.TakeDirty(); h != nil {
		w.files = append(w.files, h)
	}
}

// flush syncs, tells the observers and gives the tokens back.
func (d *directory) flush(work []flush) {
	if len(work) == 0 {
		return
	}
	began := time.Now()
	if sabotage.On(sabotage.AckEarly) {
		for i := range work {
			work[i].l.durable.Store(int64(work[i].end))
			work[i].l.observer.Durable(work[i].l, work[i].end)
		}
	}
	d.syncAll(work)
	d.addFolders(work)
	d.checkJournal(work)
	for i := range work {
		work[i].finish()
	}
	d.metrics().flushed(time.Since(began))
}

// syncAll does each log's own part, side by side.
func (d *directory) syncAll(work []flush) {
	if len(work) <= d.flusher.parallel {
		d.flusher.forEach(work, (*flush).writeAndSync)
		return
	}
	// In stages, so that the disk gets all records at once.
	d.writeDirect(work)
	for i := range work {
		work[i].takeActive()
	}
	if d.mount != nil {
		d.syncMany(work)
	}
	if d.flusher.parallel > 1 {
		startSyncs(work)
	}
	d.flusher.forEach(work, (*flush).sync)
}

func (w *flush) writeAndSync() {
	w.writeDirect()
	w.takeActive()
	w.sync()
}

// forEach starts no goroutine for a single log, or if the redo log has left nothing to sync.
func (f *flusher) forEach(work []flush, do func(*flush)) {
	if len(work) > 1 && slices.ContainsFunc(work, func(w flush) bool { return !w.recorded || w.newEpochs }) {
		f.inParallel(len(work), func(i int) { do(&work[i]) })
		return
	}
	for i := range work {
		do(&work[i])
	}
}

// inParallel calls do for 0 to n-1, f.parallel calls at a time, and waits for all of them.
func (f *flusher) inParallel(n int, do func(i int)) {
	var taken atomic.Int64 // not a channel, whose sender would have to wait for a processor that no sync holds
	work := func() {
		for i := taken.Add(1); int(i) <= n; i = taken.Add(1) {
			do(int(i - 1))
		}
	}
	var wg sync.WaitGroup
	for range min(f.parallel, n) - 1 {
		wg.Go(work)
	}
	work()
	wg.Wait()
}

// startSyncs has the disk begin with the records of all logs at once, as those that are synced last would wait for their turn: that saves a fifth of the CPU of each sync.
func startSyncs(work []flush) {
	for i := range work {
		for _, h := range work[i].files {
			if !work[i].synced && !sabotage.On(sabotage.SkipFsync) {
				h.StartSync()
			}
		}
	}
}

// sync makes the log's files durable, in the order that recovery relies on: records, what belongs to sealed segments, epochs, names.
func (w *flush) sync() {
	w.syncRecords() // also if the log is offline: the redo log may have what was vouched for, and forgets it
	if w.err != nil {
		return
	}
	if w.unwritten != nil {
		w.err, w.retry = w.unwritten, passing(w.unwritten)
		return
	}
	if w.err = w.l.Err(); w.err != nil { // deleted, perhaps: then nothing may vouch for its folder
		return
	}
	if w.err = w.syncBeside(); w.err != nil {
		w.retry = passing(w.err)
		return
	}
	if !w.plain() && !sabotage.On(sabotage.SkipDirSync) {
		w.err = w.l.dir().fs.SyncDir(w.l.path())
		w.retry = passing(w.err) // unlike pages, names stay in memory until a sync succeeds
	}
}

// syncBeside writes the files beside the records. All of it can be done again.
func (w *flush) syncBeside() error {
	for _, s := range w.sealed {
		if err := s.SyncIndexes(); err != nil {
			return err
		}
	}
	if err := w.l.writeSnapshots(w.snapshots); err != nil {
		return err
	}
	if w.folder {
		if err := checkpoint.WritePartition(w.l.dir().fs, w.l.path(), w.l.id); err != nil {
			return err
		}
	}
	if w.newEpochs {
		return w.l.saveEpochs()
	}
	return nil
}

// syncRecords syncs the files that were taken, unless that is done or something has failed, and lets go of them.
func (w *flush) syncRecords() {
	for _, h := range w.files {
		if w.err == nil && !w.synced && !sabotage.On(sabotage.SkipFsync) {
			w.err = h.SyncData()
			w.lost = w.err != nil
		}
		h.Release()
	}
}

// addFolders makes the folders of new partitions durable: names first, then the manifest that vouches for them.
func (d *directory) addFolders(work []flush) {
	var added []*flush
	for i := range work {
		if work[i].folder && work[i].err == nil {
			added = append(added, &work[i])
		}
	}
	if len(added) == 0 {
		return
	}
	err := d.fs.SyncDir(d.path)
	if err == nil {
		err = d.record(added)
	}
	for _, w := range added {
		w.err, w.retry = err, err != nil && passing(err)
	}
}

// retryDelay is how long a flush waits that has met a full disk, or no descriptor left.
const retryDelay = time.Second

// finish moves the durable end on, gives the token back and tells the observer: without the token, because an observer may wait for a lock whose holder waits for the token.
// A failed sync is never repeated: what it left unwritten may be gone from the page cache, so the directory is done.
func (w *flush) finish() {
	l := w.l
	switch {
	case l.Err() != nil && !w.lost:
		<-l.turn
		return
	case w.retry:
		w.putBack()
		<-l.turn
		l.dir().flusher.touch(l, l.dir().flusher.after(retryDelay))
		return
	case w.err != nil:
		d := l.dir()    // with the token: it cannot move yet
		d.failed(w.err) // before another flush of the log finds nothing left to sync
		<-l.turn
		d.report()
		return
	}
	l.mu.Lock()
	l.pending.folder = l.pending.folder && !w.folder
	l.pending.sealed = slices.Delete(l.pending.sealed, 0, len(w.sealed))
	if w.active != nil {
		w.active.SetDurable(w.size)
	}
	if w.lapEpochs && !l.pending.epochs {
		l.pending.epochs, l.pending.epochsFrom = true, protocol.Offset(l.durable.Load())
	}
	moved := int64(w.end) > l.durable.Load()
	if moved {
		l.durable.Store(int64(w.end))
	}
	l.mu.Unlock()
	l.endTurn()
	if moved {
		l.dir().changed()
		l.observer.Durable(l, w.end)
	}
	if w.active != nil && !w.recorded {
		l.uncache(w.active, w.size)
	}
}

// putBack makes what collect took pending again.
func (w *flush) putBack() {
	l := w.l
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending.names = l.pending.names || w.names
	l.pending.snapshots = append(w.snapshots, l.pending.snapshots...)
}

// tryTurn takes Log.turn if it is free. If not, the holder sees flushing.skipped, which is set first.
func (l *Log) tryTurn() bool {
	l.flushing.skipped.Store(true)
	select {
	case l.turn <- struct{}{}:
		return true
	default:
		return false
	}
}

// takeTurn waits for the token.
func (l *Log) takeTurn() { l.turn <- struct{}{} }

// endTurn gives it back, and calls the flusher if it has passed by meanwhile, or if something came up.
func (l *Log) endTurn() {
	<-l.turn
	if l.flushing.skipped.Swap(false) {
		l.dir().flusher.touch(l, urgent)
	} else if l.unsynced() {
		l.dir().flusher.touch(l, l.dir().flusher.after(flushDelay))
	}
}

// unsynced tells whether a flush of l is due by itself: a durable log's records, or what a roll has left.
func (l *Log) unsynced() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil {
		return false
	}
	return l.config.Load().Durable && l.durable.Load() < l.end.Load() || len(l.pending.sealed) > 0
}

// Flush makes everything that is in the log durable before it returns nil. Observer.Durable is called from here.
func (l *Log) Flush() error {
	if err := l.ensure(); err != nil {
		return err
	}
	l.takeTurn()
	work := make([]flush, 1)
	l.collect(&work[0])
	l.dir().flush(work)
	if err := work[0].err; err != nil {
		return storageError(err)
	}
	return nil
}
