package log

import (
	"errors"
	"io/fs"
	"log/slog"
	"path"
	"slices"

	"ottla/log/producer"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// snapshot is the producer state before the record at offset, in the bytes of a .snapshot file.
type snapshot struct {
	offset protocol.Offset
	bytes  []byte
	// isRewrite marks a snapshot at an older segment's base, which does not take the place of the newest one.
	isRewrite bool
}

// snapshotState tracks a log's producer snapshots.
type snapshotState struct {
	bytesSince int64 // appended since the last one was captured; guarded by Log.mu

	// Guarded by Log.ioLock.
	newest   protocol.Offset // of those on disk
	cachedTo protocol.Offset // a killed process may have left those up to here in the page cache only
}

// maxSnapshotBytes bounds what is read of one: more than a million producers of one partition.
const maxSnapshotBytes = 64 << 20

func (l *Log) snapshotName(offset protocol.Offset) string {
	return path.Join(l.path(), segment.Name(offset, segment.SnapshotSuffix))
}

// Between rolls a durable log leaves a snapshot whenever it has grown by so many bytes, or so many for each producer: after a crash the batches since the newest one are gone
// through again, and a snapshot may not cost more than that saves.
const (
	snapshotBytes         = 16 << 20
	snapshotProducerBytes = 4 << 10
)

// countSnapshotBytes counts appended bytes toward the next snapshot. That costs several syncs, so the write-back takes it outside
// the group commits, unless it is far behind. The caller holds mu.
func (l *Log) countSnapshotBytes(bytes int, c *Config) {
	l.snapshots.bytesSince += int64(bytes)
	if !c.Durable || l.snapshots.bytesSince < l.snapshotInterval() {
		return
	}
	if queue := &l.dir().disk.writeBack; queue.served.Load() && l.snapshots.bytesSince < 2*l.snapshotInterval() {
		queue.add(l)
		return
	}
	l.captureSnapshotIfDue()
}

// snapshotInterval is in bytes. The caller holds mu.
func (l *Log) snapshotInterval() int64 {
	return max(snapshotBytes, snapshotProducerBytes*int64(l.producers.Len()))
}

func (l *Log) isSnapshotDue() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.snapshots.bytesSince >= l.snapshotInterval()
}

// captureSnapshotIfDue leaves a snapshot for the next flush. The caller holds mu.
func (l *Log) captureSnapshotIfDue() {
	if l.snapshots.bytesSince < l.snapshotInterval() || l.stableActive() == nil {
		return
	}
	l.snapshots.bytesSince = 0
	l.captureSnapshot()
}

// captureSnapshot leaves a snapshot of the log's end for the next flush. The caller holds mu.
func (l *Log) captureSnapshot() {
	end := protocol.Offset(l.end.Load())
	l.pending.snapshots = append(l.pending.snapshots, snapshot{offset: end, bytes: l.producers.AppendSnapshot(nil)})
}

// writeSnapshots makes the files durable, but not their names: the caller, who has Log.ioLock, syncs the directory. The
// newest takes the place of the one before, unless that stands at a segment's base.
func (l *Log) writeSnapshots(all []snapshot) error {
	if len(all) > 0 {
		if err := l.syncAborted(); err != nil {
			return err
		}
	}
	for _, s := range all {
		write := vfs.WriteFile
		if s.isRewrite || s.offset == l.snapshots.newest || l.config.Load().Tiering.Enabled && l.onlySnapshot(s.offset) {
			write = vfs.ReplaceFile // the records that it stands for may be deleted, or in tiered storage only
		}
		if err := write(l.dir().fs, l.snapshotName(s.offset), s.bytes); err != nil {
			return err
		}
		if s.isRewrite {
			continue
		}
		if l.snapshots.newest < s.offset && !isBase(*l.segments.Load(), l.snapshots.newest) {
			if err := l.dir().fs.Remove(l.snapshotName(l.snapshots.newest)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		l.snapshots.newest = s.offset
	}
	return nil
}

// onlySnapshot tells whether the snapshot at offset stands for records that are in tiered storage only, so
// that it cannot be rebuilt from the segments.
func (l *Log) onlySnapshot(offset protocol.Offset) bool {
	segs := *l.segments.Load()
	return len(segs) > 0 && offset == segs[0].Base() && l.start.log() < offset
}

// snapshotOffsets lists the snapshots on disk, ascending.
func (l *Log) snapshotOffsets() ([]protocol.Offset, error) {
	names, err := l.dir().fs.ReadDir(l.path())
	if err != nil {
		return nil, err
	}
	var out []protocol.Offset
	for _, e := range names {
		if offset, suffix, ok := segment.ParseName(e.Name()); ok && suffix == segment.SnapshotSuffix {
			out = append(out, offset)
		}
	}
	slices.Sort(out)
	return out, nil
}

// newestBaseSnapshot returns the offset of the newest snapshot up to limit that stands at the base of one of segs and
// can be loaded, or 0. A power cut may leave a snapshot's name without its contents.
func (l *Log) newestBaseSnapshot(segs []*segment.Segment, limit protocol.Offset) (protocol.Offset, error) {
	all, err := l.snapshotOffsets()
	for _, offset := range slices.Backward(all) {
		if offset > limit || !isBase(segs, offset) {
			continue
		}
		err := l.readSnapshot(offset, new(producer.State))
		if noDescriptor(err) {
			return 0, err
		}
		if err == nil {
			return offset, nil
		}
	}
	return 0, err
}

// syncSnapshot makes a snapshot durable that a killed process may have left in the page cache. It writes the bytes
// again, because the kernel does not repeat a write that has failed in an earlier sync.
func (l *Log) syncSnapshot(offset protocol.Offset) error {
	b, err := vfs.ReadFile(l.dir().fs, l.snapshotName(offset), maxSnapshotBytes)
	if err != nil {
		return err
	}
	f, err := l.dir().fs.Open(l.snapshotName(offset))
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(b, 0); err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return l.syncDir()
}

// dropAllSnapshots removes every snapshot, durably: of a log without records.
func (l *Log) dropAllSnapshots() error {
	all, err := l.snapshotOffsets()
	if err != nil || len(all) == 0 {
		return err
	}
	for _, offset := range all {
		if err := l.dir().fs.Remove(l.snapshotName(offset)); err != nil {
			return err
		}
	}
	return l.syncDir()
}

// restoreProducers makes the state that before end: the newest good snapshot not beyond it, and the batches since. Snapshots beyond end are removed, and so are those that stand
// at no segment's base, but for the newest. No append runs meanwhile.
func (l *Log) restoreProducers(end protocol.Offset) error {
	if sabotage.On(sabotage.ForgetProducers) {
		return nil
	}
	all, err := l.snapshotOffsets()
	if err != nil {
		return err
	}
	segs := *l.segments.Load()
	var state producer.State
	// From a snapshot, or else from the first batch that is there, on: also below the log start, for what a producer sent last may have been deleted since.
	from, found, beyond := end, false, false
	if len(segs) > 0 {
		from = segs[0].Base()
	}
	for _, offset := range slices.Backward(all) {
		switch {
		case offset > end:
			beyond = true
			err = l.dir().fs.Remove(l.snapshotName(offset))
		case !found:
			if found, err = l.loadSnapshot(offset, &state); found {
				from, l.snapshots.newest = offset, offset
			}
		case !isBase(segs, offset):
			err = l.dir().fs.Remove(l.snapshotName(offset))
		}
		if err != nil {
			return err
		}
	}
	if beyond {
		// A crash could bring them back when other records have taken the offsets, and they would be believed.
		if err := l.dir().fs.SyncDir(l.path()); err != nil {
			return err
		}
	}
	refused := l.refusedSnapshot(segs, from)
	if refused != nil {
		from = segs[0].Base()
		if err := state.Load(refused); err != nil {
			return err
		}
	}
	if len(segs) > 0 && from < segs[0].Base() {
		// The markers may have been deleted that ended what the snapshot has open. A transaction that goes on begins anew with its next batch.
		state.Decided(segs[0].Base())
	}
	if from, err = l.readyAborted(segs, all, from, end, &state); err != nil {
		return err
	}
	if refused == nil && l.lacksTieredProducers(segs, all, from) {
		l.missingTieredProducers(segs[0])
	}
	if err := l.replay(&state, segs, from, end); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(segs) > 0 && from < segs[len(segs)-1].Base() && l.producers.Len() > 0 {
		// A crash has taken the snapshot at the last segment's base. A new one keeps the next replay short.
		l.captureSnapshot()
	}
	return nil
}

// readyAborted readies the transaction indexes for a replay of what follows from, where state stands. If one is corrupt
// the replay has to begin before its segment: it returns where, with the state there.
func (l *Log) readyAborted(segs []*segment.Segment, snapshots []protocol.Offset, from, end protocol.Offset, state *producer.State) (protocol.Offset, error) {
	if l.status.loaded.Load() {
		// After a truncation what the indexes say of the rest is right, and readers go by it meanwhile.
		_, err := l.cutAborted(segs, end)
		return from, err
	}
	for {
		begin, err := l.cutAborted(segs, from)
		if err != nil || begin == from {
			return from, err
		}
		if from, err = l.stateBefore(snapshots, segs, begin, state); err != nil {
			return 0, err
		}
	}
}

func isBase(segs []*segment.Segment, offset protocol.Offset) bool {
	i := segmentAt(segs, offset)
	return i >= 0 && segs[i].Base() == offset
}

// readSnapshot reads and decodes the snapshot at offset.
func (l *Log) readSnapshot(offset protocol.Offset, into *producer.State) error {
	b, err := vfs.ReadFile(l.dir().fs, l.snapshotName(offset), maxSnapshotBytes)
	if err != nil {
		return err
	}
	return into.Load(b)
}

// loadSnapshot reads a snapshot, and discards it if it is invalid. It fails only for lack of a descriptor:
// the file may be intact then, and a tiered log has no other source of the state.
func (l *Log) loadSnapshot(offset protocol.Offset, into *producer.State) (found bool, err error) {
	err = l.readSnapshot(offset, into)
	if noDescriptor(err) {
		return false, err
	}
	if err == nil {
		return true, nil
	}
	if l.onlySnapshot(offset) {
		l.giveUpSnapshot(offset, err)
		return false, nil
	}
	l.dir().logger().Warn("cannot load producer snapshot; rebuilding producer state from the log",
		slog.String("partition", l.tp.String()), slog.Int64("offset", int64(offset)), slog.Any("error", err))
	_ = l.dir().fs.Remove(l.snapshotName(offset)) // it will be met again otherwise: no more than that
	return false, nil
}
