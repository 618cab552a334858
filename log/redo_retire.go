package log

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"ottla/log/redo"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/log/vfs"
)

const (
	// retireGroup is the most logs that are synced together at the end of a generation, unless a barrier syncs all.
	// They share a commit of the file system's journal.
	retireGroup = 32
	// requestBytes is about what a disk could write in place of one small request.
	requestBytes = 32 << 10
)

// retire makes the records of the previous generation durable in the logs' own files, so that it may be
// overwritten. If there is none, it ends the current generation first. An idle directory ends empty
// generations until its files are erased.
func (r *redoLog) retire() {
	if r.dir.err() != nil {
		return // the redo log may have what the files' own syncs have lost
	}
	r.writeLock.acquire()
	if !r.retiring && (len(r.current) > 0 || r.file.NeedsErasing()) {
		r.nextGeneration()
	}
	retiring, past, invalidatePrevious := r.retiring, r.previous, r.file.PreviousInvalidator()
	r.writeLock.release()
	if !retiring {
		return
	}
	if sabotage.On(sabotage.EndLapEarly) {
		past = nil
	}
	if !r.syncLogs(past) {
		r.retireTimer.Reset(generationTime) // until then group commits may have to bypass the redo log
		return
	}
	if err := invalidatePrevious(); err != nil {
		if isTransient(err) {
			r.retireTimer.Reset(generationTime) // until then group commits may have to bypass the redo log
			return
		}
		r.dir.fail(err)
		return
	}
	r.writeLock.acquire()
	defer r.writeLock.release()
	r.previous, r.retiring = nil, false
	if len(r.current) > 0 || r.file.NeedsErasing() {
		r.retireTimer.Reset(generationTime)
	}
}

// syncLogs tells whether it has made the logs' records and leader epochs durable in their own files. It syncs as
// many in a turn as make up a piece, and more if that is too slow or the disk has time to spare.
func (r *redoLog) syncLogs(logs []*Log) bool {
	disk, began, triedBarrier := r.dir.disk, time.Now(), false
	for left := logs; len(left) > 0; {
		isLate := time.Since(began) > generationTime/2 || r.isOverdue(len(logs), len(left))
		hurries := isLate || !disk.hasProducers() || !disk.constrained.Load()
		if hurries && !triedBarrier {
			triedBarrier = true
			if barrier := r.dir.flusher.barriers.open(len(left)); barrier != nil {
				done := r.syncInTurn(left, barrier)
				closeBarrier(barrier)
				return done
			}
		}
		budget := disk.piece()
		if hurries {
			budget *= 8
		}
		group := r.nextGroup(left, budget)
		if !r.syncInTurn(group, nil) {
			return false
		}
		left = left[len(group):]
		if len(left) > 0 && len(r.writeOutDue) > 0 { // only this goroutine receives
			<-r.writeOutDue
			r.writeOut()
		}
	}
	return true
}

// nextGroup returns the first logs, whose syncs write about budget bytes. A log that has more is written back first.
func (r *redoLog) nextGroup(logs []*Log, budget int64) []*Log {
	count := 0
	for cost := int64(0); count < min(retireGroup, len(logs)) && cost < budget; count++ {
		if logs[count].redoOnly() > budget {
			r.dir.disk.writeBackPieces(logs[count], r.dir.disk.inTurn)
		}
		cost += logs[count].redoOnly() + requestBytes
	}
	return logs[:count]
}

// syncInTurn is syncGroup in one turn of the disk.
func (r *redoLog) syncInTurn(logs []*Log, b vfs.Barrier) (done bool) {
	r.dir.disk.inTurn(writeBackWork, func() (bytes int64) {
		for _, l := range logs {
			bytes += l.redoOnly()
		}
		done = r.syncGroup(logs, b)
		return bytes
	})
	return done
}

// isOverdue reports whether the current generation may be full before the rest of the previous one's logs are synced.
func (r *redoLog) isOverdue(logs, left int) bool {
	r.writeLock.acquire()
	defer r.writeLock.release()
	used, synced := float64(r.file.Size())/float64(r.capacity()), 1-float64(left)/float64(logs)
	return max(logs, len(r.current)) >= r.maxLogs || used > 0.25+synced/2
}

// redoOnly returns about how many bytes a sync of the log would write.
func (l *Log) redoOnly() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.pending.redoOnly, 0)
}

// syncGroup is syncLogs for logs that are synced together. b may be nil.
func (r *redoLog) syncGroup(logs []*Log, b vfs.Barrier) bool {
	f := r.dir.flusher
	work := make([]flush, len(logs))
	dirs := make([]*directory, len(logs))
	f.inParallel(len(logs), func(i int) { dirs[i] = logs[i].beginRetire(&work[i]) })
	if b != nil && (sabotage.On(sabotage.SkipRetireBarrier) || r.dir.flusher.barriers.sync(b, len(logs))) {
		confirm := func(h *segment.Handle) error { return h.Confirm(b) }
		f.onCores(len(logs), func(i int) { work[i].syncUnlocked(confirm) })
	} else {
		for group := range slices.Chunk(work, retireGroup) {
			for i := range group {
				group[i].log.startSync()
			}
			if len(group) > 1 && r.dir.disk.constrained.Load() {
				for i := range group {
					group[i].syncUnlocked(r.dir.awaitFile)
				}
			}
			f.inParallel(len(group), func(i int) { group[i].syncUnlocked((*segment.Handle).SyncData) })
		}
	}
	done := true
	for i := range work {
		// A log may have moved, so its directory need not be r.dir.
		if i == 0 || dirs[i] != dirs[i-1] {
			dirs[i].failIfJournalAborted()
		}
		done = work[i].endRetire(dirs[i]) && done
		dirs[i].reportFailure()
	}
	return done && r.dir.err() == nil
}

func (d *directory) failIfJournalAborted() {
	if d.flusher.journal == nil {
		return
	}
	if err := d.flusher.journal.Check(); err != nil {
		d.markFailed(err)
	}
}

// beginRetire puts the log's records into its files, notes their size in w, and returns their directory. It pins
// nothing, because a truncation would wait for that pin until the whole group is synced.
func (l *Log) beginRetire(w *flush) *directory {
	l.writeBlocks()
	l.lockIO()
	defer l.unlockIO()
	l.mu.Lock()
	defer l.mu.Unlock()
	w.err = l.writeActive(w)
	return l.dir()
}

// syncUnlocked calls sync for the log's unsynced files, while group commits go on. The files stay marked as
// unsynced, and a file's handle repeats a failure to them. A failure takes the directory offline before the
// file is unpinned: a truncation then opens a new descriptor, which would not report it.
func (w *flush) syncUnlocked(sync func(*segment.Handle) error) {
	if w.err != nil {
		return
	}
	l := w.log
	l.lockIO() // no flush is still syncing a file that it has taken
	l.mu.Lock()
	d, files := l.dir(), l.pinFiles((*segment.Segment).PinDirty)
	l.mu.Unlock()
	l.unlockIO()
	for _, h := range files {
		if err := sync(h); err != nil {
			d.markFailed(err)
		}
		h.Release()
	}
	d.reportFailure()
}

// endRetire notes that the files of w, which are in d, are synced, and saves the deferred leader epochs.
// It returns false if the log is to be tried again.
func (w *flush) endRetire(d *directory) bool {
	l := w.log
	l.lockIO()
	defer l.unlockIO()
	if w.err == nil && d.err() == nil && l.dir() == d { // a move syncs its copy
		w.markSynced()
		w.err = l.saveDeferredEpochs()
	}
	if w.err != nil && !isRetriable(w.err) {
		d.markFailed(w.err)
	}
	return !isRetriable(w.err)
}

// writeActive writes the records that wait in memory, and notes the active segment in w. The caller holds mu.
func (l *Log) writeActive(w *flush) error {
	w.log, w.active = l, l.active()
	if w.active == nil {
		return nil
	}
	w.size = w.active.Size()
	if err := w.active.WriteOut(); err != nil {
		return fmt.Errorf("%w: %w", errUnwritten, err)
	}
	return nil
}

// pinFiles returns the unsynced files. The caller holds mu.
func (l *Log) pinFiles(pin func(*segment.Segment) *segment.Handle) (files []*segment.Handle) {
	for _, s := range *l.segments.Load() {
		if h := pin(s); h != nil {
			files = append(files, h)
		}
	}
	return files
}

// markSynced notes that the file of w.active is durable up to w.size, and lets it close unless it has grown.
// A segment that was rolled or replaced meanwhile is left alone. The caller holds Log.ioLock.
func (w *flush) markSynced() {
	l := w.log
	l.mu.Lock()
	if w.active == nil || w.active != l.active() {
		l.mu.Unlock()
		return
	}
	w.active.SetDurable(w.size)
	l.pending.redoOnly = min(max(l.pending.redoOnly, 0), w.active.Durable()-w.size)
	if w.active.Size() == w.size {
		if h := w.active.TakeDirty(); h != nil {
			h.Release()
		}
	}
	l.mu.Unlock()
	l.uncache(w.active, w.size)
}

// saveDeferredEpochs writes the leader epoch checkpoint, if a flush has deferred it to the end of the generation. Locking
// and errors are as for syncFiles.
func (l *Log) saveDeferredEpochs() error {
	l.mu.Lock()
	due := l.pending.deferredEpochs
	l.mu.Unlock()
	if !due || l.Err() != nil {
		return nil
	}
	if err := l.saveEpochs(); err != nil {
		return fmt.Errorf("%w: %w", errUnwritten, err)
	}
	return nil
}

// errUnwritten says that records, or their epochs, are still in memory alone, but for the redo log.
var errUnwritten = errors.New("cannot write the partition's files")

// isRetriable reports whether syncFiles has failed for a transient reason, and has lost nothing.
func isRetriable(err error) bool { return errors.Is(err, errUnwritten) && isTransient(err) }

// syncFiles makes all appends so far durable in the log's own files. The caller holds Log.ioLock. It retries an error
// for which isRetriable is true, and any other is final.
func (l *Log) syncFiles() error {
	var w flush
	l.mu.Lock()
	w.err = l.writeActive(&w)
	if w.err == nil {
		w.files = l.pinFiles((*segment.Segment).TakeDirty)
	}
	l.mu.Unlock()
	w.syncRecords()
	if w.err == nil && len(w.files) > 0 && l.dir().flusher.journal != nil {
		w.err = l.dir().flusher.journal.Check()
	}
	if w.err == nil {
		w.markSynced()
	}
	return w.err
}

// leaveRedo is called before the log's files are replaced. It syncs them, and invalidates their entries in the redo log.
// The caller holds Log.ioLock.
func (l *Log) leaveRedo() error {
	if !l.dir().redo.has(l) {
		return nil
	}
	if err := l.syncFiles(); isRetriable(err) {
		return err
	} else if err != nil {
		l.dir().fail(err) // a full disk, too: what was not synced may be gone
		return err
	}
	err := l.dir().redo.invalidate(l)
	if err != nil && !isTransient(err) {
		l.dir().fail(err)
	}
	return err
}

// has tells whether the redo log's files have records of the log.
func (r *redoLog) has(l *Log) bool {
	r.writeLock.acquire()
	defer r.writeLock.release()
	return r.holds(l.flushing.generation)
}

// holds tells whether a generation can still be replayed.
func (r *redoLog) holds(generation uint64) bool {
	return generation > 0 && generation+1 >= r.file.Generation()
}

// invalidate keeps a replay from restoring any record of these logs. The caller holds each Log.ioLock.
func (r *redoLog) invalidate(logs ...*Log) (err error) {
	r.writeLock.acquire()
	defer r.writeLock.release()
	added := false
	for _, l := range logs {
		if err == nil && r.holds(l.flushing.generation) && r.dir.err() == nil && !sabotage.On(sabotage.KeepRedo) {
			err = r.file.Invalidate(path.Base(l.path()))
			added = true
		}
	}
	if added && err == nil {
		err = r.file.Sync()
	}
	if err != nil {
		r.file.Drop()
		return err
	}
	for _, l := range logs {
		l.flushing.generation = 0 // the next records may be another directory's
	}
	return nil
}

// remove ends the redo log for good: all logs are durable in their own files.
func (r *redoLog) remove() error {
	return errors.Join(r.file.Close(), redo.Remove(r.dir.fs, r.dir.path))
}
