package log

import (
	"maps"
	"path"
	"slices"

	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

// Writing a log's indexes and producer snapshot at shutdown takes three new files and four syncs,
// which adds up to minutes for tens of thousands of logs. These files can be derived from the
// records, so a shutdown with many changed logs omits them where that is cheap for the next load.
const (
	// fullSeals is the most changed logs of a directory for which nothing is omitted.
	fullSeals = 256
	// maxRebuildBytes is the largest active segment whose indexes and snapshot may be omitted.
	// Reading it costs the next load about as much as opening and reading those files.
	maxRebuildBytes = 256 << 10
)

// close shuts one directory down cleanly: it seals and syncs all changed logs, so that the next
// start needs no recovery. The clean-shutdown marker is written only if no log is offline and none
// is still unrecovered after a crash.
func (d *directory) close() error {
	if err := d.err(); err != nil {
		if d.store.options.Staging {
			return err
		}
		return nil // reported already
	}
	d.start()
	d.tellRecovered()
	d.mu.Lock()
	logs := maps.Clone(d.logs)
	unknown := maps.Clone(d.contents.partitions)
	d.mu.Unlock()
	whole := true
	var changed []*Log
	for _, l := range slices.SortedFunc(maps.Values(logs), compareLogs) {
		l.lockIO()
		defer l.ioLock.release()
		switch {
		case l.Err() != nil && d.store.options.Staging:
			return l.Err()
		case l.Err() != nil:
			whole = false
			continue
		case !l.status.loaded.Load():
			continue
		}
		delete(unknown, l.tp)
		if l.active() != nil && !(sealer{l}).isUnchanged() {
			changed = append(changed, l)
		}
	}
	work := make([]flush, len(changed))
	for i, l := range changed {
		if err := (sealer{l}).beginLastFlush(&work[i], len(changed) > d.fullSeals); err != nil {
			return err
		}
	}
	for _, l := range changed {
		if len(changed) <= d.fullSeals { // otherwise the next load goes by the segments' last writes
			arrivalFile{l}.save()
		}
	}
	for tp := range unknown {
		whole = whole && d.closedCleanly(tp)
	}
	if err := d.closeLogs(logs, work); err != nil {
		return err
	}
	if err := d.manifest.file.Close(); err != nil || !whole {
		return err
	}
	if err := d.redo.remove(); err != nil {
		return err
	}
	d.mu.Lock()
	broker := d.boot.broker
	d.mu.Unlock()
	return checkpoint.WriteCleanShutdown(d.fs, d.path, broker)
}

// closeLogs syncs what close has sealed, writes the checkpoints and ends the logs.
func (d *directory) closeLogs(logs map[protocol.TopicPartition]*Log, work []flush) error {
	d.syncAll(work)
	d.commitNewPartitions(work)
	for i := range work {
		w := &work[i]
		if w.err != nil {
			return w.err
		}
		w.finishLast()
	}
	d.checkpoints.dirty.Store(true)
	err := d.checkpoints.write()
	for _, l := range logs {
		closed := error(ErrClosed)
		l.status.offline.CompareAndSwap(nil, &closed)
		for _, s := range *l.segments.Load() {
			s.Close()
		}
	}
	return err
}

// finishLast notes that the work of sealer.beginLastFlush is durable.
func (w *flush) finishLast() {
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	w.log.durable.Store(int64(w.end))
	w.log.pending = pendingFlush{}
}

// sealer prepares the last flush of a log, before a clean shutdown or a rename. Its caller holds Log.ioLock.
type sealer struct {
	log *Log
}

// isUnchanged tells whether the log is as a clean stop has left it.
func (sl sealer) isUnchanged() bool {
	l := sl.log
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.appending.unchanged && !l.pending.newFiles && !l.pending.newDirectory && !l.epochs.changed && !slices.ContainsFunc(*l.segments.Load(), (*segment.Segment).Unsaved)
}

// beginLastFlush seals the log and notes in w the work of its last flush. The caller holds Log.ioLock.
func (sl sealer) beginLastFlush(w *flush, mayOmit bool) error {
	l := sl.log
	if err := sl.seal(mayOmit); err != nil {
		return err
	}
	l.beginFlush(w)
	l.mu.Lock()
	defer l.mu.Unlock()
	// The recovery point is about to pass the records whose epochs were left to the redo log.
	w.writeEpochs = w.writeEpochs || l.pending.deferredEpochs
	return nil
}

// seal ends writing, and queues the indexes and the producer snapshot for the last flush. With
// mayOmit it leaves out those of the active segment if the next load does not need them.
func (sl sealer) seal(mayOmit bool) error {
	l := sl.log
	l.mu.Lock()
	defer l.mu.Unlock()
	active := l.active()
	if err := active.Seal(nowMs()); err != nil {
		return err
	}
	for _, s := range *l.segments.Load() {
		if s != active && s.Unsaved() && !slices.Contains(l.pending.sealed, s) {
			l.pending.sealed = append(l.pending.sealed, s)
		}
	}
	// The outcome of a transaction must not depend on its marker alone. Writing the snapshot also
	// writes the aborted transactions that are only in memory.
	mayOmit = mayOmit && !l.transactions.seen
	switch {
	case mayOmit && l.appending.unchanged && !active.Unsaved():
		return nil // the files of the previous shutdown are still current
	case mayOmit && sl.cheapToRebuild(active):
		return sl.removeIndexes(active)
	}
	if !slices.Contains(l.pending.sealed, active) {
		l.pending.sealed = append(l.pending.sealed, active)
	}
	l.captureSnapshot()
	return nil
}

// cheapToRebuild tells whether the next load can restore the indexes and the producer state from a
// small active segment alone. A .txnindex file is kept in step with a snapshot. The caller holds Log.mu.
func (sl sealer) cheapToRebuild(active *segment.Segment) bool {
	return active.Size() <= maxRebuildBytes && sl.log.snapshots.bytesSince <= active.Size() &&
		!active.HasAborted() && len(sl.log.corruption.ranges()) == 0
}

// removeIndexes removes outdated index files of the active segment. After a clean shutdown a load
// rebuilds missing indexes but trusts those that exist, so the last flush must make a removal
// durable. The caller holds Log.mu.
func (sl sealer) removeIndexes(active *segment.Segment) error {
	l := sl.log
	for _, suffix := range []string{segment.IndexSuffix, segment.TimeIndexSuffix} {
		err := l.dir().fs.Remove(path.Join(l.path(), segment.Name(active.Base(), suffix)))
		if gone(err) {
			continue
		}
		if err != nil {
			return err
		}
		l.pending.newFiles = true
	}
	return nil
}
