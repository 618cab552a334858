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

// snapshotFiles reads and writes a log's producer snapshots. Its callers hold Log.ioLock.
type snapshotFiles struct {
	log *Log
}

func (sf snapshotFiles) name(offset protocol.Offset) string {
	return path.Join(sf.log.path(), segment.Name(offset, segment.SnapshotSuffix))
}

// write makes the files durable, but not their names: the caller syncs the directory. The newest snapshot replaces the
// previous one, unless that is at a segment's base.
func (sf snapshotFiles) write(all []snapshot) error {
	l := sf.log
	if len(all) > 0 {
		if err := (txnIndexes{l}).sync(); err != nil {
			return err
		}
	}
	for _, s := range all {
		write := vfs.WriteFile
		if s.isRewrite || s.offset == l.snapshots.newest || l.config.Load().Tiering.Enabled && sf.isOnlySource(s.offset) {
			write = vfs.ReplaceFile // the records that it stands for may be deleted, or in tiered storage only
		}
		if err := write(l.dir().fs, sf.name(s.offset), s.bytes); err != nil {
			return err
		}
		if s.isRewrite {
			continue
		}
		if l.snapshots.newest < s.offset && !isBase(*l.segments.Load(), l.snapshots.newest) {
			if err := l.dir().fs.Remove(sf.name(l.snapshots.newest)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		l.snapshots.newest = s.offset
	}
	return nil
}

// isOnlySource tells whether the snapshot at offset stands for records that are in tiered storage only, so
// that it cannot be rebuilt from the segments.
func (sf snapshotFiles) isOnlySource(offset protocol.Offset) bool {
	segs := *sf.log.segments.Load()
	return len(segs) > 0 && offset == segs[0].Base() && sf.log.start.log() < offset
}

// offsets lists the snapshots on disk, ascending.
func (sf snapshotFiles) offsets() ([]protocol.Offset, error) {
	names, err := sf.log.dir().fs.ReadDir(sf.log.path())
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

// newestAtBase returns the offset of the newest snapshot up to limit that stands at the base of one of segs and
// can be loaded, or 0. A power cut may leave a snapshot's name without its contents.
func (sf snapshotFiles) newestAtBase(segs []*segment.Segment, limit protocol.Offset) (protocol.Offset, error) {
	all, err := sf.offsets()
	for _, offset := range slices.Backward(all) {
		if offset > limit || !isBase(segs, offset) {
			continue
		}
		err := sf.read(offset, new(producer.State))
		if noDescriptor(err) {
			return 0, err
		}
		if err == nil {
			return offset, nil
		}
	}
	return 0, err
}

// sync makes a snapshot durable that a killed process may have left in the page cache. It writes the bytes
// again, because the kernel does not repeat a write that has failed in an earlier sync.
func (sf snapshotFiles) sync(offset protocol.Offset) error {
	l := sf.log
	b, err := vfs.ReadFile(l.dir().fs, sf.name(offset), maxSnapshotBytes)
	if err != nil {
		return err
	}
	f, err := l.dir().fs.Open(sf.name(offset))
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

// removeAll removes every snapshot, durably: of a log without records.
func (sf snapshotFiles) removeAll() error {
	all, err := sf.offsets()
	if err != nil || len(all) == 0 {
		return err
	}
	for _, offset := range all {
		if err := sf.log.dir().fs.Remove(sf.name(offset)); err != nil {
			return err
		}
	}
	return sf.log.syncDir()
}

// restoreProducers rebuilds the producer state at offset end, from the newest valid snapshot up to there and the
// batches since. It removes the snapshots beyond end, and older ones that are at no segment's base. No append runs
// meanwhile.
func (sf snapshotFiles) restoreProducers(end protocol.Offset) error {
	l := sf.log
	if sabotage.On(sabotage.ForgetProducers) {
		return nil
	}
	all, err := sf.offsets()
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
			err = l.dir().fs.Remove(sf.name(offset))
		case !found:
			if found, err = sf.load(offset, &state); found {
				from, l.snapshots.newest = offset, offset
			}
		case !isBase(segs, offset):
			err = l.dir().fs.Remove(sf.name(offset))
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
	refused := sf.refused(segs, from)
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
	if from, err = (txnIndexes{l}).truncateForReplay(segs, all, from, end, &state); err != nil {
		return err
	}
	if refused == nil && sf.lacksTiered(segs, all, from) {
		sf.missingTiered(segs[0])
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

func isBase(segs []*segment.Segment, offset protocol.Offset) bool {
	i := segmentAt(segs, offset)
	return i >= 0 && segs[i].Base() == offset
}

// read reads and decodes the snapshot at offset.
func (sf snapshotFiles) read(offset protocol.Offset, into *producer.State) error {
	b, err := vfs.ReadFile(sf.log.dir().fs, sf.name(offset), maxSnapshotBytes)
	if err != nil {
		return err
	}
	return into.Load(b)
}

// load reads a snapshot, and discards it if it is invalid. It fails only for lack of a descriptor:
// the file may be intact then, and a tiered log has no other source of the state.
func (sf snapshotFiles) load(offset protocol.Offset, into *producer.State) (found bool, err error) {
	l := sf.log
	err = sf.read(offset, into)
	if noDescriptor(err) {
		return false, err
	}
	if err == nil {
		return true, nil
	}
	if sf.isOnlySource(offset) {
		sf.giveUp(offset, err)
		return false, nil
	}
	l.dir().logger().Warn("cannot load producer snapshot; rebuilding producer state from the log",
		slog.String("partition", l.tp.String()), slog.Int64("offset", int64(offset)), slog.Any("error", err))
	_ = l.dir().fs.Remove(sf.name(offset)) // it will be met again otherwise: no more than that
	return false, nil
}

// stateBefore loads the newest producer snapshot that is not past offset, and returns its offset. Without
// one it returns the base offset of the first segment.
func (sf snapshotFiles) stateBefore(
	snapshots []protocol.Offset, segs []*segment.Segment, offset protocol.Offset, state *producer.State,
) (protocol.Offset, error) {
	*state = producer.State{}
	for _, at := range slices.Backward(snapshots) {
		if at > offset {
			continue
		}
		found, err := sf.load(at, state)
		if found && at < segs[0].Base() {
			state.Decided(segs[0].Base()) // retention may have deleted the markers of its open transactions
		}
		if found || err != nil {
			return at, err
		}
	}
	return segs[0].Base(), nil
}
