package log

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"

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

// Delete takes a log out of the store, whatever state it is in, and removes its directory in the background: it is
// renamed before Delete returns, and durably so. The partition may then be opened anew. The observer is not called.
func (s *Store) Delete(l *Log) error { return s.delete([]*Log{l}, false) }

// DeleteAll is Delete for several distinct logs, which share its syncs.
func (s *Store) DeleteAll(logs []*Log) error { return s.delete(logs, false) }

func (s *Store) delete(logs []*Log, setAside bool) (err error) {
	byDirectory := map[*directory][]*Log{}
	for _, l := range slices.SortedFunc(slices.Values(logs), compareLogs) {
		l.lockIO() // a load, a flush or a move that was under way is over, and none comes any more
		defer l.ioLock.release()
		byDirectory[l.dir()] = append(byDirectory[l.dir()], l)
	}
	for _, d := range s.dirs {
		if here := byDirectory[d]; here != nil {
			err = cmp.Or(err, d.deleteLogs(here, setAside))
		}
	}
	return err
}

// deleteLogs returns the first error. The caller holds the logs' turns.
func (d *directory) deleteLogs(logs []*Log, setAside bool) (first error) {
	d.start()
	defer d.reportFailure()
	if len(logs) > 1 && slices.ContainsFunc(logs, func(l *Log) bool { return d.isYoung(l.tp) }) {
		_ = logs[0].dir().checkpointNow() // it spares keepProof a sync for each; a directory that fails is reported
	}
	var closed []*Log
	var partitions []protocol.TopicPartition
	for _, l := range logs {
		defer d.unlist(l)
		if err := d.closeForDeletion(l, setAside); err != nil {
			first = cmp.Or(first, err)
			continue
		}
		closed, partitions = append(closed, l), append(partitions, l.tp)
	}
	// The manifest lets go first, then the redo log. A crash in between leaves directories that nothing refers to.
	err := d.disownListed(partitions)
	if err == nil {
		err = d.redo.invalidate(closed...)
	}
	if err != nil {
		return cmp.Or(first, d.deletionFailed(err))
	}
	return cmp.Or(first, d.deletePartitionDirs(partitions...))
}

func (d *directory) closeForDeletion(l *Log, setAside bool) error {
	closed := error(ErrClosed)
	inUse := l.status.offline.CompareAndSwap(nil, &closed) && l.status.loaded.Load()
	l.mu.Lock() // an append that was under way is over
	segs, unsynced := *l.segments.Load(), l.pending.sealed
	l.setSegments(nil)
	l.pending = pendingFlush{}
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
	if l.gapFree() || !d.manifest.has(l.tp) || d.err() != nil {
		return nil
	}
	var w flush
	for _, s := range unsynced {
		w.takeFile(s)
	}
	if w.syncRecords(); w.err != nil {
		d.markFailed(w.err) // a failed sync is never repeated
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

func (d *directory) disownListed(partitions []protocol.TopicPartition) error {
	if !slices.ContainsFunc(partitions, d.manifest.has) {
		return nil
	}
	if err := d.keepProof(partitions); err != nil {
		return err
	}
	return d.manifest.remove(partitions...)
}

// deletePartitionDirs takes each partition out of the manifest, and then renames its directory away.
func (d *directory) deletePartitionDirs(partitions ...protocol.TopicPartition) (first error) {
	if err := d.disownListed(partitions); err != nil {
		return d.deletionFailed(err)
	}
	var deleted []protocol.TopicPartition
	var renamed []string
	for _, tp := range partitions {
		to := d.join(deletedDirName(tp, protocol.NewID()))
		err := d.renameOwned(tp, to)
		if gone(err) { // never written to, or set aside
			deleted = append(deleted, tp)
			continue
		}
		if vfs.DiskFull(err) || errors.Is(err, syscall.EBUSY) {
			err = d.removeInPlace(d.join(tp.String()))
		}
		if err != nil {
			first = cmp.Or(first, d.deletionFailed(err))
			continue
		}
		deleted, renamed = append(deleted, tp), append(renamed, to)
	}
	if len(renamed) > 0 {
		if err := d.syncIfSpace(d.path); err != nil {
			return d.deletionFailed(err)
		}
		defer d.checkpoints.markDirty()
	}
	d.mu.Lock()
	for _, tp := range deleted {
		delete(d.contents.partitions, tp)
	}
	d.mu.Unlock()
	d.removeLater(0, renamed...)
	return first
}

// renameOwned renames a partition's directory. It returns fs.ErrNotExist if the node has none of that name.
func (d *directory) renameOwned(tp protocol.TopicPartition, to string) error {
	if owned, err := d.owns(tp); !owned {
		return cmp.Or(err, fs.ErrNotExist)
	}
	return d.fs.Rename(d.join(tp.String()), to)
}

// removeInPlace removes a partition's directory that a full disk cannot rename, or that is a mount point. By the order
// of the names, the oldest segment goes first, so that a load after a crash drops the rest (loader.dropHeadless). The
// topic id goes last, so that no later topic of the same name takes the rest for its own.
func (d *directory) removeInPlace(dir string) error {
	return d.removePartitionDir(dir, func(file string) error {
		err := d.fs.RemoveAll(file)
		if err == nil && strings.HasSuffix(file, segment.LogSuffix) {
			err = d.syncIfSpace(dir)
		}
		return err
	})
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
	if !isTransient(err) {
		d.markFailed(err)
	}
	return storageError(err)
}
