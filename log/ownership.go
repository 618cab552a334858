package log

// This file decides what the node may delete or rename in a log directory. DESIGN.md has the rule, under Ownership.

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// errNameTaken says that a partition cannot get its directory. Nothing was changed.
var errNameTaken = errors.New("this node did not create it, but needs its name for a partition; move it elsewhere")

// markerPrefix begins the name of the empty file that proves a partition directory ours while the manifest does not.
const markerPrefix = "ottla-owner-"

// marker returns the path of that file. Its name depends on the log directory and the partition, so it proves nothing
// in a copy.
func (d *directory) marker(tp protocol.TopicPartition) string {
	sum := sha256.Sum256(append(d.meta.DirectoryID[:], tp.String()...))
	return path.Join(d.path, tp.String(), fmt.Sprintf("%s%x", markerPrefix, sum[:8]))
}

func (d *directory) mark(tp protocol.TopicPartition) error { return createEmpty(d.fs, d.marker(tp)) }

// unmark turns the marker into the log's empty file of arrivals, if there is none yet. A removal would free an inode
// while more partitions are being created. Without a journal, a power cut can then leave two names for that inode, and
// fsck may drop the new partition's. The caller holds Log.ioLock.
func (d *directory) unmark(tp protocol.TopicPartition) error {
	arrivals := path.Join(d.path, tp.String(), checkpoint.ArrivalsName)
	if _, err := d.fs.Stat(arrivals); gone(err) {
		return d.fs.Rename(d.marker(tp), arrivals)
	}
	return d.fs.Remove(d.marker(tp))
}

// isPartitionFile reports whether a log writes regular files of this name.
func isPartitionFile(e fs.DirEntry) bool {
	name := strings.TrimSuffix(e.Name(), ".tmp")
	_, isNote := parseStartNote(name)
	_, isLateNote := parseLateNote(name)
	return e.Type().IsRegular() && (segment.IsFile(name) || isNote || isLateNote ||
		strings.HasPrefix(name, markerPrefix) ||
		slices.Contains([]string{
			checkpoint.PartitionName, checkpoint.EpochsName, checkpoint.CorruptRangesName, lostProducersName, restartName,
			checkpoint.ArrivalsName,
		}, name))
}

// IsStoreEntry reports whether an entry of the log directory dir, and all that is in it, is of a kind that a Store
// writes. It is for a command that has found dir empty, and cleans up after itself.
func IsStoreEntry(fsys vfs.FS, dir string, e fs.DirEntry) (bool, error) {
	if !isOwnEntry(e.Name()) {
		return false, nil
	}
	if _, isPartition := parsePartitionDir(e.Name()); !isPartition {
		return e.Type().IsRegular(), nil
	}
	if !e.IsDir() {
		return false, nil
	}
	files, err := fsys.ReadDir(path.Join(dir, e.Name()))
	return err == nil && arePartitionFiles(files), err
}

func arePartitionFiles(entries []fs.DirEntry) bool {
	return !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !isPartitionFile(e) })
}

// isOutOfReach reports whether err means that a path leads to nothing that the node can have written.
func isOutOfReach(err error) bool {
	return gone(err) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR) ||
		errors.Is(err, syscall.ELOOP)
}

// owns reports whether the entry with the partition's name is a directory of this node.
func (d *directory) owns(tp protocol.TopicPartition) (bool, error) {
	d.mu.Lock()
	_, found := d.contents.partitions[tp]
	d.mu.Unlock()
	if found {
		return true, nil
	}
	return d.isMarked(tp)
}

func (d *directory) isMarked(tp protocol.TopicPartition) (bool, error) {
	_, err := d.fs.Stat(d.marker(tp))
	if isOutOfReach(err) {
		return false, nil
	}
	return err == nil, err
}

// checkVacant returns errNameTaken if anything has the partition's name. It removes an empty directory or file,
// which holds nothing to lose. A crash may leave the first, and fsck the second on a file system without a journal.
func (d *directory) checkVacant(tp protocol.TopicPartition) error {
	name := d.join(tp.String())
	entries, err := d.fs.ReadDir(name)
	if gone(err) {
		return nil
	}
	isEmpty := err == nil && len(entries) == 0
	if info, err := d.fs.Stat(name); err == nil && info.Mode().IsRegular() {
		isEmpty = info.Size() == 0
	}
	if isEmpty {
		entries, err = d.fs.ReadDir(d.path) // which tells them from a symbolic link to one
		isNoLink := func(e fs.DirEntry) bool { return e.Name() == tp.String() && (e.IsDir() || e.Type().IsRegular()) }
		if slices.ContainsFunc(entries, isNoLink) {
			if err = d.fs.Remove(name); err == nil {
				return nil
			}
		}
	}
	if err != nil && !isOutOfReach(err) && !errors.Is(err, syscall.EBUSY) {
		return err
	}
	return d.nameTaken(tp)
}

func (d *directory) nameTaken(tp protocol.TopicPartition) error {
	err := fmt.Errorf("%s is in the way: %w", d.join(tp.String()), errNameTaken)
	if _, reported := d.contents.inTheWay.LoadOrStore(tp, true); !reported {
		d.logger().Error("cannot create partition directory", "partition", tp.String(), "error", err)
	}
	return err
}

// createDirectory creates the log's directory, unless the log has one. It can be repeated after an error.
func (l *Log) createDirectory() error {
	d := l.dir()
	owned, err := d.owns(l.tp)
	if err != nil {
		return err
	}
	if owned || d.manifest.has(l.tp) {
		return d.fs.MkdirAll(l.path())
	}
	if err := d.checkVacant(l.tp); err != nil {
		return err
	}
	err = d.fs.MkdirAll(l.path())
	if errors.Is(err, fs.ErrExist) { // a symbolic link that leads nowhere
		return d.nameTaken(l.tp)
	}
	if err != nil {
		return err
	}
	return d.mark(l.tp)
}

// isYoung reports whether a partition has a directory that the recovery point checkpoint does not name yet.
func (d *directory) isYoung(tp protocol.TopicPartition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, found := d.contents.partitions[tp]
	_, checkpointed := d.checkpoints.recoveryPoints[tp]
	return found && !checkpointed
}

// keepProof marks the young directories that are about to leave the manifest, so that a start after a crash still
// deletes them.
func (d *directory) keepProof(partitions []protocol.TopicPartition) error {
	young := slices.DeleteFunc(slices.Clone(partitions), func(tp protocol.TopicPartition) bool { return !d.isYoung(tp) })
	errs := make([]error, len(young))
	d.flusher.inParallel(len(young), func(i int) {
		err := d.mark(young[i])
		if err == nil {
			err = d.fs.SyncDir(d.join(young[i].String()))
		}
		if !isTransient(err) && !isOutOfReach(err) { // freeing the space matters more
			errs[i] = err
		}
	})
	return cmp.Or(errs...)
}

// identify learns the topic id of a directory that the manifest does not name with one. It forgets a directory that
// is not the node's, and notes one that may be as unproven. It runs while the store is opened.
func (d *directory) identify(tp protocol.TopicPartition) error {
	proven, err := d.isMarked(tp)
	if err != nil {
		return err
	}
	if _, checkpointed := d.checkpoints.recoveryPoints[tp]; checkpointed {
		proven = true
	}
	id, err := checkpoint.ReadPartition(d.fs, d.join(tp.String()))
	isUnreadable := isOutOfReach(err) || errors.Is(err, checkpoint.ErrMalformed) || errors.Is(err, syscall.EISDIR)
	if err != nil && !gone(err) && (proven || !isUnreadable) {
		return err
	}
	isTwin, wasMoved := d.lookElsewhere(tp, id)
	d.contents.partitions[tp] = id
	if wasMoved || (proven && d.manifest.file == nil) {
		d.manifest.listed[tp] = id
	}
	if proven || wasMoved {
		return nil
	}
	isPartition := !id.IsZero()
	if gone(err) {
		entries, err := d.fs.ReadDir(d.join(tp.String()))
		if err != nil && !isOutOfReach(err) {
			return err
		}
		isPartition = len(entries) > 0 && arePartitionFiles(entries)
	}
	// After a clean shutdown, the manifest names all of the node's directories.
	_, listed := d.manifest.listed[tp]
	if !isPartition || isTwin || (d.clean && d.manifest.file != nil && !listed) {
		d.leaveAlone(tp)
		return nil
	}
	d.contents.unproven[tp] = true
	if d.manifest.file == nil {
		d.manifest.listed[tp] = protocol.TopicID{} // a load trusts its segments, and the zero id keeps it unproven
	}
	return nil
}

// lookElsewhere reports whether another log directory has a directory for the partition too, or has lost the one with
// this topic id. In that case an operator has moved it here.
func (d *directory) lookElsewhere(tp protocol.TopicPartition, id protocol.TopicID) (isTwin, wasMoved bool) {
	for _, other := range d.store.dirs {
		if _, found := other.contents.partitions[tp]; found && other != d {
			return true, false
		}
		wasMoved = wasMoved || (other != d && !id.IsZero() && other.manifest.listed[tp] == id)
	}
	return false, wasMoved
}

// leaveAlone forgets a directory. The caller holds mu, or is opening the store.
func (d *directory) leaveAlone(tp protocol.TopicPartition) {
	delete(d.contents.partitions, tp)
	d.logger().Info("ignoring a directory that this node did not create", "path", d.join(tp.String()))
}

// ResolveUnproven keeps each unproven directory that is open or is an assigned replica, and leaves the others alone
// from then on. The store's owner calls it before it deletes or renames anything that PartitionDirs has listed.
func (s *Store) ResolveUnproven(assigned func(PartitionDir) bool) {
	for _, d := range s.dirs {
		var kept []checkpoint.PartitionDir
		var foreign []protocol.TopicPartition
		d.mu.Lock()
		for tp := range d.contents.unproven {
			id, found := d.contents.partitions[tp]
			_, listed := d.manifest.listed[tp]
			switch {
			case !found:
			case d.logs[tp] == nil && !assigned(PartitionDir{Topic: tp.Topic, Partition: tp.Partition, ID: id}):
				d.leaveAlone(tp)
				foreign = append(foreign, tp)
			case listed:
				kept = append(kept, checkpoint.PartitionDir{Partition: tp, ID: id})
			}
		}
		clear(d.contents.unproven)
		d.mu.Unlock()
		if len(kept)+len(foreign) == 0 {
			continue
		}
		if d.start(); d.err() != nil {
			continue
		}
		if err := errors.Join(d.manifest.add(kept), d.disownListed(foreign)); isTransient(err) {
			d.logger().Warn("cannot update the manifest; the next start tries again", "directory", d.path, "error", err)
		} else if err != nil {
			d.fail(err)
		}
	}
}

// removeOwned removes a deleted file, or what a log has written in a deleted directory. The directory stays if
// anything else is in it.
func (d *directory) removeOwned(name string, pause vfs.Pause) error {
	if info, err := d.fs.Stat(name); err != nil || !info.IsDir() {
		return vfs.RemoveGently(d.store.fs, name, pause)
	}
	return d.removePartitionDir(name, func(file string) error { return vfs.RemoveGently(d.store.fs, file, pause) })
}

// removePartitionDir calls remove for the log's files in the order of their names, and then removes the directory.
func (d *directory) removePartitionDir(dir string, remove func(file string) error) error {
	entries, err := d.fs.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if isPartitionFile(e) {
			if err := remove(path.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	err = d.fs.Remove(dir)
	if errors.Is(err, fs.ErrExist) || errors.Is(err, syscall.EBUSY) {
		d.logger().Warn("keeping the directory of a deleted replica: it is a mount point, or holds files that "+
			"this node did not create", "path", dir)
		return nil
	}
	return err
}
