package log

import (
	"errors"
	"io/fs"
	"path"
	"strings"

	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

func compareLogs(a, b *Log) int { return comparePartitions(a.tp, b.tp) }

func comparePartitions(a, b protocol.TopicPartition) int {
	if c := strings.Compare(a.Topic, b.Topic); c != 0 {
		return c
	}
	return int(a.Partition) - int(b.Partition)
}

// Delete takes a log out of the store, whatever state it is in, and removes its folder in the background: it is renamed before Delete returns, and durably so. The partition
// may then be opened anew. The observer is not called.
func (s *Store) Delete(l *Log) error { return s.delete(l, false) }

func (s *Store) delete(l *Log, setAside bool) error {
	l.takeTurn() // a load, a flush or a move that was under way is over, and none comes any more
	defer func() { <-l.turn }()
	d := l.dir()
	d.start()
	defer d.report()
	closed := error(ErrClosed)
	inUse := l.offline.CompareAndSwap(nil, &closed) && l.loaded.Load()
	l.mu.Lock() // an append that was under way is over
	segs, unsynced := *l.segments.Load(), l.pending.sealed
	l.publish(nil)
	l.pending = pending{}
	l.mu.Unlock()
	err := d.preventGaps(l, unsynced, inUse)
	if setAside {
		l.writeOutForAside(segs)
	}
	for _, seg := range segs {
		seg.Close()
	}
	if err == nil && setAside {
		err = l.setDirectoryAside(segs)
	}
	if err == nil {
		err = d.forget(l)
	}
	if err == nil {
		err = d.deleteFolder(l.tp)
	}
	d.unlist(l)
	return err
}

// unlist takes a closed log out of the store, so that its partition can be opened again.
func (d *directory) unlist(l *Log) {
	s := d.store
	s.mu.Lock()
	delete(s.logs, l.tp)
	s.mu.Unlock()
	d.mu.Lock()
	delete(d.logs, l.tp)
	d.mu.Unlock()
}

// preventGaps syncs the rolled segments of a compacted log that is being deleted, and the deletions of retention.
// Its checkpoints count no more once the manifest has forgotten it. A gap that a power loss then left between two
// segments would pass for the work of compaction, should the replica be assigned here again.
func (d *directory) preventGaps(l *Log, unsynced []*segment.Segment, inUse bool) error {
	if l.gapFree() || !d.vouched(l.tp) || d.err() != nil {
		return nil
	}
	var w flush
	for _, s := range unsynced {
		w.take(s)
	}
	if w.syncRecords(); w.err != nil {
		d.failed(w.err) // a failed sync is never repeated
		return storageError(w.err)
	}
	switch err := d.fs.SyncDir(l.path()); {
	case err == nil || gone(err) || vfs.DiskFull(err): // on a full disk the space matters more
	case inUse || !errors.Is(err, fs.ErrPermission):
		return d.deletionFailed(err)
	default: // it may be deleted because it cannot be opened, which is no fault of the log directory
		d.logger().Warn("cannot sync the directory of a partition that is being deleted",
			"partition", l.tp.String(), "error", err)
	}
	return nil
}

// forget comes before the folder of a log is removed: the manifest lets go of it, then the redo log. A crash in between leaves a folder that nobody misses.
func (d *directory) forget(l *Log) error {
	var err error
	if d.vouched(l.tp) {
		err = d.disown(l.tp)
	}
	if err == nil {
		err = d.redo.void(l)
	}
	if err != nil {
		return d.deletionFailed(err)
	}
	return nil
}

// deleteFolder renames the partition's folder away. The manifest forgets it first: a crash in between leaves a folder that nobody misses.
func (d *directory) deleteFolder(tp protocol.TopicPartition) error {
	if d.vouched(tp) {
		if err := d.disown(tp); err != nil {
			return d.deletionFailed(err)
		}
	}
	to := d.join(deletedFolder(tp, protocol.NewID()))
	err := d.fs.Rename(d.join(tp.String()), to)
	if gone(err) { // never written to, or somebody has taken it
		d.mu.Lock()
		delete(d.folders, tp)
		d.mu.Unlock()
		return nil
	}
	if vfs.DiskFull(err) {
		err = d.removeInPlace(d.join(tp.String()))
	}
	if err == nil {
		err = d.syncIfSpace(d.path)
	}
	if err != nil {
		return d.deletionFailed(err)
	}
	d.mu.Lock()
	delete(d.folders, tp)
	d.mu.Unlock()
	d.changed()
	d.removeLater(0, to)
	return nil
}

// removeInPlace removes a partition's directory that a full disk cannot rename. By the order of the names, the
// oldest segment goes first, so that a load after a crash drops the rest (Log.dropHeadless). The topic id goes last,
// so that no later topic of the same name takes the rest for its own.
func (d *directory) removeInPlace(dir string) error {
	entries, err := d.fs.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		err := d.fs.RemoveAll(path.Join(dir, e.Name()))
		if err == nil && strings.HasSuffix(e.Name(), segment.LogSuffix) {
			err = d.syncIfSpace(dir)
		}
		if err != nil {
			return err
		}
	}
	return d.fs.RemoveAll(dir)
}

// syncIfSpace syncs a directory between deletions. Those must go on if the disk is too full for the sync.
func (d *directory) syncIfSpace(dir string) error {
	if err := d.fs.SyncDir(dir); !vfs.DiskFull(err) {
		return err
	}
	return nil
}

// deletionFailed is the error of a deletion. Unless it passes, the directory is done; the caller reports it.
func (d *directory) deletionFailed(err error) error {
	if !passing(err) {
		d.failed(err)
	}
	return storageError(err)
}
