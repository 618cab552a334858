package log

// This file gives the partition directories of a topic another name. DESIGN.md has the order of the steps.

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"ottla/log/checkpoint"
	"ottla/protocol"
)

// Rename gives each topic's partition directories the name in names, durably. It closes the logs that are open under
// another name, without calling their observers. No log of these topics may be opened until it has succeeded: after an
// error or a crash a directory has either name, and the next call goes on from there.
func (s *Store) Rename(names map[protocol.TopicID]string) error {
	defer s.mustOpen()()
	s.removeStale() // they are listed by name
	for _, d := range s.dirs {
		if d.err() == nil {
			d.start() // the redo log is replayed by name
		}
		defer d.reportFailure()
	}
	if err := s.closeForRename(names); err != nil {
		return err
	}
	var errs []error
	for _, d := range s.dirs {
		errs = append(errs, d.rename(names))
	}
	s.checkpoint() // while it has an old name, a start would take any directory of that name for the node's
	return errors.Join(errs...)
}

// LogsOf returns the open logs of a topic.
func (s *Store) LogsOf(id protocol.TopicID) []*Log {
	return s.logsWhere(func(l *Log) bool { return l.id == id })
}

func (s *Store) logsWhere(wanted func(*Log) bool) (logs []*Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.logs {
		if wanted(l) {
			logs = append(logs, l)
		}
	}
	slices.SortFunc(logs, compareLogs)
	return logs
}

func (s *Store) closeForRename(names map[protocol.TopicID]string) error {
	byDirectory := map[*directory][]*Log{}
	for _, l := range s.logsWhere(func(l *Log) bool { return names[l.id] != "" && names[l.id] != l.tp.Topic }) {
		l.lockIO()
		defer l.ioLock.release()
		l.pauseAppends(true)
		d := l.dir()
		byDirectory[d] = append(byDirectory[d], l)
		if d.err() != nil {
			continue
		}
		if err := l.leaveRedo(); err != nil {
			return err
		}
	}
	var errs []error
	for _, d := range s.dirs {
		errs = append(errs, d.sealLogs(byDirectory[d]))
		for _, l := range byDirectory[d] {
			d.dropLog(l)
		}
	}
	return errors.Join(errs...)
}

// sealLogs does for some logs what a clean shutdown does for all. A log that cannot be sealed is recovered at its
// next load. The caller holds each Log.ioLock.
func (d *directory) sealLogs(logs []*Log) error {
	var work []flush
	hasFiles := false
	for _, l := range logs {
		if !l.status.loaded.Load() || (l.active() == nil && !d.knows(l.tp)) {
			continue
		}
		hasFiles = true
		unchanged := l.Err() == nil && (l.active() == nil || sealer{l}.isUnchanged())
		d.noteSealed(l, unchanged)
		if unchanged || l.Err() != nil {
			continue
		}
		work = append(work, flush{})
		if err := (sealer{l}).beginLastFlush(&work[len(work)-1], len(logs) > d.fullSeals); err != nil {
			work = work[:len(work)-1]
			d.warnUnsealed(l, err)
		}
	}
	if !hasFiles || d.err() != nil {
		return nil
	}
	d.syncAll(work)
	d.commitNewPartitions(work)
	d.checkJournal(work)
	for i := range work {
		w := &work[i]
		if w.err == nil {
			w.finishLast()
			d.noteSealed(w.log, true)
			continue
		}
		d.warnUnsealed(w.log, w.err)
		// A topic may be deleted because its own directory is broken, which is no fault of the log directory.
		harmless := w.retry || gone(w.err) || errors.Is(w.err, fs.ErrPermission)
		if w.syncFailed || !harmless {
			d.markFailed(w.err) // a failed sync is never repeated
		}
	}
	d.checkpoints.dirty.Store(true)
	return d.checkpoints.write()
}

func (d *directory) warnUnsealed(l *Log, err error) {
	d.logger().Warn("cannot close a log cleanly for its rename; its next load recovers it",
		"partition", l.tp.String(), "error", err)
}

func (d *directory) noteSealed(l *Log, sealed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.contents.sealed[l.tp] = sealed
	if l.active() != nil {
		d.contents.partitions[l.tp] = l.id // its first flush may not have listed it
	}
}

// closedCleanly reports whether a log that is not loaded needs no recovery.
func (d *directory) closedCleanly(tp protocol.TopicPartition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if sealed, renamed := d.contents.sealed[tp]; renamed {
		return sealed
	}
	return d.clean
}

// dropLog closes a log and leaves its files. The caller holds its turn.
func (d *directory) dropLog(l *Log) {
	l.status.offline.CompareAndSwap(nil, new(error(ErrClosed)))
	l.mu.Lock()
	segs := *l.segments.Load()
	l.setSegments(nil)
	l.pending = pendingFlush{}
	l.mu.Unlock()
	for _, seg := range segs {
		seg.Close()
	}
	d.unlist(l)
}

// renaming is one partition directory that gets another name.
type renaming struct {
	from, to protocol.TopicPartition
	id       protocol.TopicID
	listed   bool // the manifest has from
}

// planRenames also returns the manifest's entries that must go afterwards. An interrupted rename has left two for a
// partition, of which the one with a directory counts.
func (d *directory) planRenames(
	names map[protocol.TopicID]string,
) (plan []renaming, outdated []protocol.TopicPartition, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	sources := map[protocol.TopicPartition]renaming{}
	for _, known := range []map[protocol.TopicPartition]protocol.TopicID{d.manifest.listed, d.contents.partitions} {
		for from, id := range known {
			if names[id] == "" {
				continue
			}
			to := protocol.TopicPartition{Topic: names[id], Partition: from.Partition}
			if other := cmp.Or(d.contents.partitions[to], d.manifest.listed[to], id); other != id && d.err() == nil {
				return nil, nil, fmt.Errorf("cannot rename %s: %s belongs to topic id %s", from, d.join(to.String()), other)
			}
			_, listed := d.manifest.listed[from]
			sources[to] = renaming{from, to, id, listed}
			if listed && from != to {
				outdated = append(outdated, from)
			}
		}
	}
	plan = slices.DeleteFunc(slices.Collect(maps.Values(sources)), func(r renaming) bool { return r.from == r.to })
	slices.SortFunc(plan, func(a, b renaming) int { return comparePartitions(a.to, b.to) })
	slices.SortFunc(outdated, comparePartitions)
	return plan, slices.Compact(outdated), nil
}

func (d *directory) rename(names map[protocol.TopicID]string) error {
	plan, outdated, err := d.planRenames(names)
	if err != nil || len(plan)+len(outdated) == 0 {
		return err
	}
	if d.err() != nil { // the replicas stay offline under their new names, and the next start renames them
		for _, r := range plan {
			d.noteRenamed(r)
		}
		d.manifest.forget(outdated)
		return nil
	}
	for _, r := range plan {
		if owned, err := d.owns(r.to); !owned {
			if err = cmp.Or(err, d.checkVacant(r.to)); err != nil {
				return err
			}
		}
	}
	d.checkpoints.lock.acquire() // another checkpoint would drop the names that have no directory yet
	defer d.checkpoints.lock.release()
	if err := d.copyCheckpoints(plan); err != nil {
		return d.deletionFailed(err)
	}
	if err := d.listNewNames(plan); err != nil {
		return d.deletionFailed(err)
	}
	for _, r := range plan {
		if err := d.fs.Rename(d.join(r.from.String()), d.join(r.to.String())); err != nil && !gone(err) {
			return err
		}
		d.noteRenamed(r)
	}
	err = d.fs.SyncDir(d.path)
	if err == nil {
		err = d.manifest.remove(outdated...)
	}
	if err != nil {
		return d.deletionFailed(err)
	}
	d.checkpoints.markDirty()
	return nil
}

// copyCheckpoints makes the checkpoints say about each new name what they say about the old one.
func (d *directory) copyCheckpoints(plan []renaming) error {
	d.mu.Lock()
	points := withNewNames(d.checkpoints.recoveryPoints, plan)
	cleans := withNewNames(d.checkpoints.cleanerOffsets, plan)
	highWatermarks := withNewNames(d.checkpoints.highWatermarks, plan)
	starts := startTables{withNewNames(d.checkpoints.startOffsets.log, plan), withNewNames(d.checkpoints.startOffsets.local, plan)}
	d.checkpoints.lowered = withNewNames(d.checkpoints.lowered, plan)
	suspects := withNewNames(d.boot.suspects, plan)
	d.boot.changed = d.boot.changed || !maps.Equal(suspects, d.boot.suspects)
	d.boot.suspects = suspects
	d.mu.Unlock()
	return errors.Join(d.checkpoints.replaceHighWatermarks(highWatermarks), d.checkpoints.writeStarts(starts),
		d.writeBoot(),
		d.replaceTable(checkpoint.RecoveryPoints, &d.checkpoints.recoveryPoints, points),
		d.replaceTable(checkpoint.Cleaned, &d.checkpoints.cleanerOffsets, cleans))
}

func withNewNames[V any](table map[protocol.TopicPartition]V, plan []renaming) map[protocol.TopicPartition]V {
	next := map[protocol.TopicPartition]V{}
	maps.Copy(next, table)
	for _, r := range plan {
		copyEntry(next, r)
	}
	return next
}

func copyEntry[V any](table map[protocol.TopicPartition]V, r renaming) {
	delete(table, r.to)
	if value, known := table[r.from]; known {
		table[r.to] = value
	}
}

func (d *directory) replaceTable(name string, current *offsetTable, next offsetTable) error {
	if maps.Equal(*current, next) {
		return nil
	}
	if err := checkpoint.WriteOffsets(d.fs, d.path, name, next); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	*current = next
	return nil
}

func (d *directory) listNewNames(plan []renaming) error {
	var added []checkpoint.PartitionDir
	for _, r := range plan {
		if r.listed {
			added = append(added, checkpoint.PartitionDir{Partition: r.to, ID: r.id})
		}
	}
	d.manifest.lock.acquire()
	defer d.manifest.lock.release()
	if err := d.manifest.file.Add(added...); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range added {
		d.manifest.listed[f.Partition] = f.ID
	}
	return nil
}

func (d *directory) noteRenamed(r renaming) {
	d.mu.Lock()
	defer d.mu.Unlock()
	copyEntry(d.contents.partitions, r)
	copyEntry(d.contents.sealed, r)
	delete(d.contents.partitions, r.from)
	delete(d.contents.sealed, r.from)
	delete(d.boot.suspects, r.from)
}
