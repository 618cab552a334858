package log

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ottla/log/checkpoint"
	"ottla/log/sabotage"
	"ottla/log/vfs"
)

// A burst is a flush of so many logs that syncing the whole file system (a vfs.Barrier) is cheaper than
// syncing their files. It is only a shortcut: whatever it leaves undone is then done file by file.

const (
	// burstSyncs is the least number of syncs that a barrier must replace.
	burstSyncs = 128
	// bytesPerSync is about what a disk writes in the time of one sync. It limits the dirty pages, of any
	// program, that a barrier may have to wait for.
	bytesPerSync = 64 << 10
	// A barrier is slow if it takes longer than slowBarrier plus slowPerSync for each sync that it replaces.
	slowBarrier = 250 * time.Millisecond
	slowPerSync = 500 * time.Microsecond
	// After a slow barrier, none is used for barrierRest times its excess.
	barrierRest = 50
)

// barriers decides when a directory may sync its whole file system.
type barriers struct {
	dir        *directory
	leastSyncs int          // see burstSyncs; tests lower it
	notBefore  atomic.Int64 // on the flusher's clock
}

// open returns a barrier to replace so many syncs, or nil if they are better done one by one.
func (p *barriers) open(syncs int) vfs.Barrier {
	if syncs < p.leastSyncs || p.isPaused() || sabotage.On(sabotage.SkipFsync) {
		return nil
	}
	b := p.dir.store.watch.OpenBarrier(p.dir.join(lockName))
	if b != nil && !isCheap(b, syncs) {
		closeBarrier(b)
		return nil
	}
	return b
}

func (p *barriers) isPaused() bool { return p.dir.flusher.after(0) < p.notBefore.Load() }

// pause never shortens an earlier pause.
func (p *barriers) pause(d time.Duration) {
	until := p.dir.flusher.after(d)
	for old := p.notBefore.Load(); old < until; old = p.notBefore.Load() {
		p.notBefore.CompareAndSwap(old, until)
	}
}

func isCheap(b vfs.Barrier, syncs int) bool { return b.Unwritten() <= int64(syncs)*bytesPerSync }

func closeBarrier(b vfs.Barrier) { _ = b.Close() } // nothing is written through it

// sync tells whether it has synced the file system. An error fails nothing, as it may be another program's.
func (p *barriers) sync(b vfs.Barrier, syncs int) bool {
	if p.isPaused() || !isCheap(b, 2*syncs) { // the burst has added dirty pages of its own
		return false
	}
	began := time.Now()
	err := b.Sync()
	p.dir.metrics().syncedFileSystem()
	if excess := time.Since(began) - slowBarrier - time.Duration(syncs)*slowPerSync; excess > 0 {
		p.pause(barrierRest * excess)
	}
	if err != nil {
		p.pause(time.Minute)
		p.dir.logger().Warn("cannot sync the file system as a whole: syncing files one by one",
			slog.String("directory", p.dir.path), slog.Any("error", err))
	}
	return err == nil
}

// syncBurst tells whether it has synced the records of work. The order is that of flush.sync: records and
// the contents of small files are durable before those files get their names.
func (d *directory) syncBurst(work []flush) bool {
	syncs := 0
	for i := range work {
		syncs += work[i].replaceableSyncs()
	}
	b := d.flusher.barriers.open(syncs)
	if b == nil {
		return false
	}
	defer closeBarrier(b)

	staged := make([]stagedFiles, len(work))
	d.flusher.onCores(len(work), func(i int) { staged[i].write(&work[i], b) })
	if !sabotage.On(sabotage.SkipContentBarrier) && !d.flusher.barriers.sync(b, syncs) {
		return false
	}
	d.flusher.onCores(len(work), func(i int) {
		work[i].confirmRecords(b)
		staged[i].rename(&work[i])
	})
	renamed := slices.ContainsFunc(staged, func(s stagedFiles) bool { return s.ok && len(s.drafts) > 0 })
	if !renamed || sabotage.On(sabotage.SkipNameBarrier) || d.flusher.barriers.sync(b, syncs) {
		for i := range work {
			staged[i].finish(&work[i])
		}
	}
	return true
}

// mayStage tells whether w has work beside its records, and a burst can do all of it.
func (w *flush) mayStage() bool {
	healthy := w.err == nil && w.unwritten == nil && w.log.Err() == nil
	return healthy && (w.newDirectory || w.newFiles || w.writeEpochs) && len(w.sealed) == 0 && len(w.snapshots) == 0
}

// replaceableSyncs is how many syncs a burst saves w.
func (w *flush) replaceableSyncs() int {
	syncs := len(w.files)
	if !w.mayStage() {
		return syncs
	}
	if w.newDirectory {
		syncs++
	}
	if w.writeEpochs {
		syncs++
	}
	return syncs + 1 // the directory
}

// confirmRecords stands for the syncs of w.files, after b has synced.
func (w *flush) confirmRecords(b vfs.Barrier) {
	for _, h := range w.files {
		if w.err == nil {
			w.err = h.Confirm(b)
			w.syncFailed = w.err != nil
		}
	}
	w.recordsSynced = true
}

// stagedFiles is one log's small files on their way through a burst. After an error flush.sync writes them
// anew, and handles the error if it meets it too.
type stagedFiles struct {
	ok     bool // every step so far has succeeded
	drafts []checkpoint.Draft
	epochs []checkpoint.Epoch
}

func (s *stagedFiles) write(w *flush, b vfs.Barrier) {
	l := w.log
	s.ok = w.mayStage() && b.Covers(l.path())
	if s.ok && w.newDirectory {
		s.drafts = append(s.drafts, checkpoint.DraftPartition(l.path(), l.id))
	}
	if s.ok && w.writeEpochs {
		s.epochs = l.epochsToSave()
		s.drafts = append(s.drafts, checkpoint.DraftEpochs(l.path(), s.epochs))
	}
	for _, draft := range s.drafts {
		s.ok = s.ok && draft.Write(l.dir().fs) == nil
	}
}

func (s *stagedFiles) rename(w *flush) {
	s.ok = s.ok && w.mayStage()
	for _, draft := range s.drafts {
		s.ok = s.ok && draft.Rename(w.log.dir().fs) == nil
	}
}

func (s *stagedFiles) finish(w *flush) {
	w.allSynced = s.ok
	if s.ok && w.writeEpochs {
		w.log.savedEpochs(s.epochs)
	}
}
