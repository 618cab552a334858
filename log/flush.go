package log

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/log/checkpoint"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/protocol"
)

// flush is what one log has to sync, taken under its mutex.
type flush struct {
	l         *Log
	end       protocol.Offset
	active    *segment.Segment  // nil before the first append
	size      int64             // of the active one, at end
	redoOnly  int64             // see pending.redoOnly
	recorded  bool              // the active segment is durable, in its file or in the redo log
	files     []*segment.Handle // unsynced .log files, pinned
	sealed    []*segment.Segment
	snapshots []snapshot
	newEpochs bool // their checkpoint is to be written
	lapEpochs bool // that is left to the end of the redo generation
	folder    bool
	names     bool
	inPass    bool  // it is part of a flush pass
	synced    bool  // the files are, but not what is beside them
	complete  bool  // a burst has synced what is beside them too, and the names
	lost      bool  // a sync of records has failed: err is final, also for a log that is offline
	unwritten error // records of the active segment are in memory still, and here is why
	err       error
	retry     bool // err passes, and has lost nothing
}

// collect notes the work for l, except for the active segment's file: see takeActive. The caller holds Log.turn.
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
		w.size, w.redoOnly = w.active.Size(), l.pending.redoOnly
		w.newEpochs = l.epochs.changed && (int64(w.end) > l.durable.Load() || !w.plain()) // only epochs with records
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

// flush makes the logs durable, releases each Log.turn and tells the observers. It reorders work.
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
	durable := 0 // logs that need no sync go first, and do not wait for the others
	for i := range work {
		if !work[i].needsSync() {
			if i != durable {
				work[durable], work[i] = work[i], work[durable]
			}
			durable++
		}
	}
	d.syncAndFinish(work[:durable])
	d.syncAndFinish(work[durable:])
	d.metrics().flushed(time.Since(began))
}

// needsSync tells whether the redo log has left something to sync.
func (w *flush) needsSync() bool { return !w.recorded || w.newEpochs || !w.plain() }

func (d *directory) syncAndFinish(work []flush) {
	if len(work) == 0 {
		return
	}
	d.syncAll(work)
	d.addFolders(work)
	d.checkJournal(work)
	if g := &d.flusher.gather; work[0].inPass {
		g.arrived.swap(g.unflushed.load())
	}
	for i := range work {
		work[i].finish()
	}
}

// syncAll syncs each log's own files, several logs at a time.
func (d *directory) syncAll(work []flush) {
	f := d.flusher
	if len(work) == 1 || !anyNeedsSync(work) || (len(work) <= f.parallel && !d.disk.frugal.Load()) {
		f.forEach(work, (*flush).writeAndSync)
		return
	}
	// In stages, so that the disk gets all records at once.
	f.forEach(work, (*flush).write)
	if !d.syncBurst(work) && f.mount != nil && !d.disk.frugal.Load() { // syncfs writes all metadata in place too
		d.syncMany(work)
	}
	began := time.Now() // the kernel may already hold up the start of a write while the disk is busy
	if f.parallel > 1 {
		f.onCores(len(work), func(i int) { work[i].startSync() })
	}
	if d.disk.frugal.Load() {
		d.awaitRecords(work, began)
	}
	f.forEach(work, (*flush).sync)
}

// awaitRecords waits for the writes of all logs, and tells the scheduler how long the disk has taken for them.
func (d *directory) awaitRecords(work []flush, began time.Time) {
	var batch writeSample
	hasRolled := false
	for i := range work {
		w := &work[i]
		w.awaitRecords()
		hasRolled = hasRolled || len(w.sealed) > 0
		if len(w.files) > 0 && !w.synced {
			batch.files++
			batch.bytes += w.newBytes() + max(w.redoOnly, 0)
		}
	}
	if !hasRolled { // the unwritten part of a rolled segment is unknown
		batch.took = time.Since(began)
		d.disk.wrote(batch)
	}
}

func anyNeedsSync(work []flush) bool {
	return slices.ContainsFunc(work, func(w flush) bool { return w.needsSync() })
}

func (w *flush) write() {
	w.writeDirect()
	w.takeActive()
}

func (w *flush) writeAndSync() {
	w.write()
	w.sync()
}

// forEach starts no goroutine for a single log, or if the redo log has left nothing to sync.
func (f *flusher) forEach(work []flush, do func(*flush)) {
	if len(work) > 1 && anyNeedsSync(work) {
		f.inParallel(len(work), func(i int) { do(&work[i]) })
		return
	}
	for i := range work {
		do(&work[i])
	}
}

// inParallel calls do for 0 to n-1, f.parallel calls at a time, and waits for all of them.
func (f *flusher) inParallel(n int, do func(i int)) { runWorkers(f.parallel, n, do) }

// onCores is inParallel for calls that do not wait for the disk.
func (f *flusher) onCores(n int, do func(i int)) {
	runWorkers(min(f.parallel, runtime.GOMAXPROCS(0)), n, do)
}

func runWorkers(workers, n int, do func(i int)) {
	var taken atomic.Int64 // not a channel, whose sender would have to wait for a processor that no sync holds
	work := func() {
		for i := taken.Add(1); int(i) <= n; i = taken.Add(1) {
			do(int(i - 1))
		}
	}
	var wg sync.WaitGroup
	for range min(workers, n) - 1 {
		wg.Go(work)
	}
	work()
	wg.Wait()
}

// startSync starts the write-back of the log's records. Doing that for all logs before the first sync saves a fifth
// of the CPU time of each sync.
func (w *flush) startSync() {
	for _, h := range w.files {
		if !w.synced && !sabotage.On(sabotage.SkipFsync) {
			h.StartSync()
		}
	}
}

// awaitRecords waits for the writes of startSync. The file system notes a file's new size only when they have ended,
// so the syncs of many files share one commit of its journal only if all writes end before the first sync.
func (w *flush) awaitRecords() {
	for _, h := range w.files {
		if w.err == nil && !w.synced && !sabotage.On(sabotage.SkipFsync) {
			w.err = w.l.dir().awaitFile(h)
			w.lost = w.err != nil
		}
	}
}

// sync makes the log's files durable, in the order that recovery relies on: records, the files of rolled segments,
// epochs, names.
func (w *flush) sync() {
	w.syncRecords() // also if the log is offline, because the redo log drops its acknowledged records later
	if w.err != nil {
		return
	}
	if w.unwritten != nil {
		w.err, w.retry = w.unwritten, passing(w.unwritten)
		return
	}
	if w.err = w.l.Err(); w.err != nil { // a deleted partition must not enter the manifest
		return
	}
	if !w.complete {
		w.err = w.syncBeside()
		w.retry = w.err != nil && passing(w.err)
	}
}

// syncBeside writes the files beside the records, and syncs the names. All of it can be done again: unlike
// pages, names stay in memory until a sync succeeds.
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
		if err := checkpoint.DraftPartition(w.l.path(), w.l.id).Install(w.l.dir().fs); err != nil {
			return err
		}
	}
	if w.newEpochs {
		return w.l.saveEpochs() // which syncs the names
	}
	if w.plain() || sabotage.On(sabotage.SkipDirSync) {
		return nil
	}
	return w.l.syncDir()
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

// addFolders makes the directories of new partitions durable: first their names, then their manifest entries.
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

// finish advances the durable end, releases Log.turn and then tells the observer, which may need a lock whose holder
// waits for Log.turn.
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
		d := l.dir()    // the log cannot move while Log.turn is held
		d.failed(w.err) // before another flush of the log finds nothing left to sync
		<-l.turn
		d.report()
		return
	}
	l.mu.Lock()
	l.pending.folder = l.pending.folder && !w.folder
	l.pending.sealed = slices.Delete(l.pending.sealed, 0, len(w.sealed))
	if w.active != nil {
		l.pending.redoOnly += w.newBytes()
		if !w.recorded {
			l.pending.redoOnly = 0
		}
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

// takeTurn waits for Log.turn.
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
