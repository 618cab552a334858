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

// pendingFlush is the work that appends have left for the next flush, besides syncing the active segment.
// Log.mu guards it.
type pendingFlush struct {
	newDirectory bool               // the partition's directory is new: its name and manifest entry are not durable
	newFiles     bool               // the names of some files in that directory are not durable
	sealed       []*segment.Segment // not synced since they were rolled, oldest first
	snapshots    []snapshot         // producer snapshots that are not written yet
	// redoOnly is how many durable bytes of the active segment the disk has only in the redo log. It steers the
	// write-back, and is negative while that is ahead of the flushes. No sync relies on it.
	redoOnly int64
	// deferredEpochs means that the leader epoch checkpoint may lack the epochs of durable records from
	// deferredFrom on. Recovery must then read those records.
	deferredEpochs bool
	deferredFrom   protocol.Offset
}

// flush is one log's part of a group commit. Log.beginFlush fills it in, redoLog.commit or directory.flush makes the
// records durable, and finish reports that. Log.ioLock is held from beginFlush to finish.
type flush struct {
	// The work, as beginFlush found it. See pendingFlush.
	log          *Log
	end          protocol.Offset  // the durable end offset after a success
	active       *segment.Segment // nil before the first append
	size         int64            // of the active segment at end
	redoOnly     int64
	sealed       []*segment.Segment
	snapshots    []snapshot
	newDirectory bool
	newFiles     bool
	writeEpochs  bool // the leader epoch checkpoint has to be written

	// The progress.
	inGroupCommit bool              // false for a flush of one log on its own
	files         []*segment.Handle // the pinned .log files that need a sync
	activeDurable bool              // the active segment is durable up to size, in its file or in the redo log
	deferEpochs   bool              // the end of the redo log's generation will write the leader epoch checkpoint
	recordsSynced bool              // one sync of the whole file system has covered files
	allSynced     bool              // a burst has also done the work of syncMetadata

	// The failure.
	err        error
	unwritten  error // why records of the active segment are still in memory
	retry      bool  // err is transient, and nothing is lost
	syncFailed bool  // a sync of records has failed: the directory goes offline, even if the log already is
}

// beginFlush moves the log's pending work into w. It leaves the active segment's file to takeActive, because the redo
// log may make that sync unnecessary. The caller holds Log.ioLock.
func (l *Log) beginFlush(w *flush) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.log, w.end = l, protocol.Offset(l.end.Load())
	// The manifest lists a log only once its first segment is durable: see dropHeadless.
	w.newDirectory, w.newFiles = l.pending.newDirectory && l.active() != nil, l.pending.newFiles
	w.sealed, w.snapshots = slices.Clone(l.pending.sealed), l.pending.snapshots
	l.pending.newFiles, l.pending.snapshots = false, nil
	l.flushing.records = 0
	for _, s := range w.sealed {
		w.takeFile(s)
	}
	if w.active = l.active(); w.active != nil {
		w.size, w.redoOnly = w.active.Size(), l.pending.redoOnly
		// An epoch is not worth a write until it has records.
		w.writeEpochs = l.epochs.changed && (int64(w.end) > l.durable.Load() || !w.onlyRecords())
	}
}

// newBytes is how many bytes of the active segment are not durable yet.
func (w *flush) newBytes() int64 {
	if w.active == nil {
		return 0
	}
	return w.size - max(w.active.Durable(), 0)
}

// onlyRecords reports whether the only work is the new records of the active segment, and their leader epochs.
func (w *flush) onlyRecords() bool {
	return !w.newDirectory && !w.newFiles && len(w.sealed) == 0 && len(w.snapshots) == 0
}

// takeActive writes out the active segment and adds its file to w.files, unless its records are durable already.
func (w *flush) takeActive() {
	if w.active == nil || w.activeDurable || w.unwritten != nil {
		return
	}
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	if w.unwritten = w.active.WriteOutTo(w.size); w.unwritten != nil {
		return
	}
	if w.active.Written() == w.active.Size() {
		w.takeFile(w.active)
	} else if h := w.active.PinDirty(); h != nil { // later appends wait in memory, and keep the file pinned
		w.files = append(w.files, h)
	}
}

func (w *flush) takeFile(s *segment.Segment) {
	if h := s.TakeDirty(); h != nil {
		w.files = append(w.files, h)
	}
}

// flush syncs what the redo log has not made durable. It then releases each Log.ioLock and tells the observers. It
// reorders work.
func (d *directory) flush(work []flush) {
	if len(work) == 0 {
		return
	}
	began := time.Now()
	if sabotage.On(sabotage.AckEarly) {
		for i := range work {
			work[i].log.durable.Store(int64(work[i].end))
			work[i].log.observer.Durable(work[i].log, work[i].end)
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

// needsSync reports whether the redo log has left anything to sync.
func (w *flush) needsSync() bool { return !w.activeDurable || w.writeEpochs || !w.onlyRecords() }

func (d *directory) syncAndFinish(work []flush) {
	if len(work) == 0 {
		return
	}
	d.syncAll(work)
	d.commitNewPartitions(work)
	d.checkJournal(work)
	if g := &d.flusher.gather; work[0].inGroupCommit {
		g.arrived.swap(g.unflushed.load())
	}
	for i := range work {
		work[i].finish()
	}
}

// syncAll syncs each log's own files, several logs at a time.
func (d *directory) syncAll(work []flush) {
	f := d.flusher
	if len(work) == 1 || !anyNeedsSync(work) || (len(work) <= f.parallel && !d.disk.constrained.Load()) {
		f.forEach(work, (*flush).writeAndSync)
		return
	}
	// In stages, so that the disk gets all records at once.
	f.forEach(work, (*flush).write)
	if !d.syncBurst(work) && f.mount != nil && !d.disk.constrained.Load() { // syncfs writes all metadata in place too
		d.syncMany(work)
	}
	began := time.Now() // the kernel may already hold up the start of a write while the disk is busy
	if f.parallel > 1 {
		f.onCores(len(work), func(i int) { work[i].startSync() })
	}
	if d.disk.constrained.Load() {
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
		if len(w.files) > 0 && !w.recordsSynced {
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
		if !w.recordsSynced && !sabotage.On(sabotage.SkipFsync) {
			h.StartSync()
		}
	}
}

// awaitRecords waits for the writes of startSync. The file system notes a file's new size only when they have ended,
// so the syncs of many files share one commit of its journal only if all writes end before the first sync.
func (w *flush) awaitRecords() {
	for _, h := range w.files {
		if w.err == nil && !w.recordsSynced && !sabotage.On(sabotage.SkipFsync) {
			w.err = w.log.dir().awaitFile(h)
			w.syncFailed = w.err != nil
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
		w.err, w.retry = w.unwritten, isTransient(w.unwritten)
		return
	}
	if w.err = w.log.Err(); w.err != nil { // a deleted partition must not enter the manifest
		return
	}
	if !w.allSynced {
		w.err = w.syncMetadata()
		w.retry = w.err != nil && isTransient(w.err)
	}
}

// syncMetadata makes everything but the records durable: indexes, producer snapshots, the topic id, leader epochs and
// file names. It may be repeated after a failure. Unlike pages, names stay in memory until a sync succeeds.
func (w *flush) syncMetadata() error {
	for _, s := range w.sealed {
		if err := s.SyncIndexes(); err != nil {
			return err
		}
	}
	if err := (snapshotFiles{w.log}).write(w.snapshots); err != nil {
		return err
	}
	if w.newDirectory {
		if err := checkpoint.DraftPartition(w.log.path(), w.log.id).Install(w.log.dir().fs); err != nil {
			return err
		}
	}
	if w.writeEpochs {
		return w.log.saveEpochs() // which syncs the names
	}
	if w.onlyRecords() || sabotage.On(sabotage.SkipDirSync) {
		return nil
	}
	return w.log.syncDir()
}

// syncRecords syncs w.files, unless that is done or the flush has failed. It unpins them in any case.
func (w *flush) syncRecords() {
	for _, h := range w.files {
		if w.err == nil && !w.recordsSynced && !sabotage.On(sabotage.SkipFsync) {
			w.err = h.SyncData()
			w.syncFailed = w.err != nil
		}
		h.Release()
	}
}

// commitNewPartitions makes the directories of new partitions durable: first their names, then their manifest entries.
func (d *directory) commitNewPartitions(work []flush) {
	var added []*flush
	for i := range work {
		if work[i].newDirectory && work[i].err == nil {
			added = append(added, &work[i])
		}
	}
	if len(added) == 0 {
		return
	}
	err := d.fs.SyncDir(d.path)
	if err == nil {
		err = d.manifest.addNew(added)
	}
	for _, w := range added {
		w.err, w.retry = err, err != nil && isTransient(err)
	}
}

// retryDelay is how long a flush waits after a transient error, such as a full disk.
const retryDelay = time.Second

// finish advances the durable end offset, releases Log.ioLock and then tells the observer. That order matters: the
// observer may need a lock whose holder waits for Log.ioLock.
//
// A failed sync is never repeated, because the kernel may have dropped the pages that it could not write. The log
// directory goes offline instead.
func (w *flush) finish() {
	l := w.log
	switch {
	case l.Err() != nil && !w.syncFailed:
		l.ioLock.release()
		return
	case w.retry:
		w.restorePending()
		l.ioLock.release()
		l.dir().flusher.schedule(l, l.dir().flusher.after(retryDelay))
		return
	case w.err != nil:
		d := l.dir()        // the log cannot move while Log.ioLock is held
		d.markFailed(w.err) // before another flush of the log finds nothing left to sync
		l.ioLock.release()
		d.reportFailure()
		return
	}
	l.mu.Lock()
	l.pending.newDirectory = l.pending.newDirectory && !w.newDirectory
	l.pending.sealed = slices.Delete(l.pending.sealed, 0, len(w.sealed))
	if w.active != nil {
		l.pending.redoOnly += w.newBytes()
		if !w.activeDurable {
			l.pending.redoOnly = 0
		}
		w.active.SetDurable(w.size)
	}
	if w.deferEpochs && !l.pending.deferredEpochs {
		l.pending.deferredEpochs, l.pending.deferredFrom = true, protocol.Offset(l.durable.Load())
	}
	advanced := int64(w.end) > l.durable.Load()
	if advanced {
		l.durable.Store(int64(w.end))
	}
	l.mu.Unlock()
	l.unlockIO()
	if advanced {
		l.dir().checkpoints.markDirty()
		l.observer.Durable(l, w.end)
	}
	if w.active != nil && !w.activeDurable {
		l.uncache(w.active, w.size)
	}
}

// restorePending gives the work of a failed flush back to the log.
func (w *flush) restorePending() {
	l := w.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending.newFiles = l.pending.newFiles || w.newFiles
	l.pending.snapshots = append(w.snapshots, l.pending.snapshots...)
}

func (l *Log) lockIO() { l.ioLock.acquire() }

// unlockIO releases Log.ioLock. It schedules a flush if a group commit has skipped the log, or if one is needed.
func (l *Log) unlockIO() {
	l.ioLock.release()
	if l.flushing.skipped.Swap(false) {
		l.dir().flusher.schedule(l, urgent)
	} else if l.needsFlush() {
		l.dir().flusher.schedule(l, l.dir().flusher.after(flushDelay))
	}
}

// needsFlush reports whether the log has a rolled segment to sync, or unflushed records of a durable topic.
func (l *Log) needsFlush() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil {
		return false
	}
	hasUnflushed := l.config.Load().Durable && l.durable.Load() < l.end.Load()
	return hasUnflushed || len(l.pending.sealed) > 0
}

// Flush makes the whole log durable in its own files. It calls Observer.Durable on the caller's goroutine.
func (l *Log) Flush() error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	l.lockIO()
	work := make([]flush, 1)
	l.beginFlush(&work[0])
	l.dir().flush(work)
	if err := work[0].err; err != nil {
		return storageError(err)
	}
	return nil
}
