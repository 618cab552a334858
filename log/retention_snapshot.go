package log

// Retention deletes segments only after the producer snapshot at the base of the next segment is durable, because they
// may hold a producer's newest batches. A newer snapshot is not enough: a truncation may remove it.

import (
	"errors"
	"log/slog"
	"slices"

	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

var errSegmentsChanged = errors.New("the expired segments were compacted, truncated or deleted meanwhile")

// prepareSnapshot starts to make the snapshot after old durable, and reports whether old may be passed to drop. Logs
// that are prepared together share one flush.
func (r retention) prepareSnapshot(old []*segment.Segment) bool {
	l := r.log
	err := r.queueSnapshotAfter(old)
	switch {
	case errors.Is(err, errSegmentsChanged):
		return false // the next check looks again
	case noDescriptor(err):
		l.dir().logger().Warn("cannot read a producer snapshot; keeping expired segments until the next retention check",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
		return false
	case err != nil:
		// Keeping the segments could fill the disk.
		l.dir().logger().Warn("cannot rebuild a producer snapshot before its segments are deleted",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
	}
	if r.hasPendingSnapshots() {
		l.dir().flusher.schedule(l, urgent)
	}
	return true
}

// queueSnapshotAfter leaves the snapshot that follows old, the oldest segments, for the next flush, unless it is known
// to be durable or pending. It rebuilds one that is corrupt, or missing after a crash that followed the roll.
func (r retention) queueSnapshotAfter(old []*segment.Segment) error {
	l, files := r.log, snapshotFiles(r)
	l.lockIO()
	defer l.unlockIO()
	segs, n := *l.segments.Load(), len(old)
	if l.Err() != nil || !l.hasClosed(old) {
		return errSegmentsChanged
	}
	base := segs[n].Base()
	if files.pending(base) != nil {
		return nil
	}
	snapshots, err := files.offsets()
	if err != nil {
		return err
	}
	var state producer.State
	from, err := files.stateBefore(snapshots, segs, base, &state)
	isDurable := from == base && base > l.snapshots.cachedTo
	if err != nil || isDurable {
		return err
	}
	if refused := files.refused(segs, from); refused != nil {
		from = segs[0].Base()
		if err := state.Load(refused); err != nil {
			return err
		}
	} else if files.lacksTiered(segs, snapshots, from) {
		return errors.New("the earlier snapshots are missing too")
	}

	replay := replayer{l: l, state: &state, segs: segs[:n], end: base, contiguous: l.gapFree()}
	replay.in = func(protocol.Offset) abortions { return nil }
	l.unlockIO() // flushes go on while the batches are read
	err = replay.run(from)
	l.lockIO()
	if l.Err() != nil || !l.hasClosed(old) {
		return errSegmentsChanged
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending.snapshots = append(l.pending.snapshots,
		snapshot{offset: base, bytes: state.AppendSnapshot(nil), isRewrite: true})
	return nil
}

// pending returns the snapshot at offset that the next flush writes, or nil. The caller holds Log.ioLock.
func (sf snapshotFiles) pending(offset protocol.Offset) []byte {
	l := sf.log
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.pending.snapshots, func(s snapshot) bool { return s.offset == offset })
	if i < 0 {
		return nil
	}
	return l.pending.snapshots[i].bytes
}

// refused returns the snapshot at the first segment's base if a full disk has kept it pending, and if no newer
// one lets a replay begin later, at from. Otherwise it returns nil. The caller holds Log.ioLock.
func (sf snapshotFiles) refused(segs []*segment.Segment, from protocol.Offset) []byte {
	if len(segs) == 0 || from > segs[0].Base() {
		return nil
	}
	return sf.pending(segs[0].Base())
}

// hasPendingSnapshots first waits for a flush that has taken the pending snapshots, because that flush may fail.
func (r retention) hasPendingSnapshots() bool {
	l := r.log
	l.lockIO()
	defer l.unlockIO()
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.pending.snapshots) > 0
}

// saveProducers flushes the pending snapshots, and reports whether the expired segments may be deleted. On a full disk
// they must be, to make space for the snapshot, which the flusher then retries.
func (r retention) saveProducers() bool {
	l := r.log
	if !r.hasPendingSnapshots() {
		return true
	}
	err := l.Flush()
	switch {
	case err == nil:
		return true
	case l.Err() != nil:
		return false
	case vfs.DiskFull(err):
		l.dir().logger().Warn("the disk is too full for a producer snapshot; deleting segments first, then retrying",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
		return true
	default:
		l.dir().logger().Warn("cannot write a producer snapshot; keeping expired segments until the next retention check",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
		return false
	}
}
