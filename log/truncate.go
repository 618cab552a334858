package log

import (
	"errors"
	"log/slog"
	"slices"

	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// Truncate durably removes the records from offset to on, with the whole batch that holds it. Appends are refused
// meanwhile. Readers keep the bytes that they have pinned. A truncation inside a segment waits for them, and copies the
// kept part to a new file if they are slow.
//
// Below the local start offset the producer state is not known, so the log becomes empty at its log start offset, or at
// to if that is lower.
func (l *Log) Truncate(to protocol.Offset) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	if to >= protocol.Offset(l.end.Load()) {
		return nil
	}
	if to < 0 {
		return l.ResetTo(to) // which refuses it
	}
	return l.withAppendsPaused(func() error {
		if to < l.start.local() { // retention cannot raise it any more
			return l.resetTo(min(to, l.start.log()))
		}
		return truncation{l}.run(to)
	})
}

// Follow prepares the log for the records of another broker, which leads in epoch. From then on the log refuses appends
// of earlier epochs. It forgets an epoch that began here and has no record.
func (l *Log) Follow(epoch protocol.LeaderEpoch) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	if err := l.dropNewer(epoch); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.appending.beginEpoch(epoch) {
		return l.supersededError(epoch)
	}
	l.producers.DropVerifications() // the new leader's markers end transactions, and do not say which checks
	l.epochs.truncateFromEnd(protocol.Offset(l.end.Load()))
	return nil
}

// pauseAppends makes the log refuse appends, or take them again. Only the holder of Log.ioLock may end a pause.
func (l *Log) pauseAppends(paused bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.appending.paused = paused
}

// withAppendsPaused runs change under Log.ioLock, and refuses appends meanwhile, so change may be slow. After a failure
// the files are as a crash would have left them. A lack of space or descriptors then takes the log offline, and any
// other error its log directory.
func (l *Log) withAppendsPaused(change func() error) error {
	l.lockIO()
	l.pauseAppends(true)
	err := l.Err()
	if err == nil {
		err = l.leaveRedo()
	}
	if err == nil {
		done := l.dir().store.mustOpen()
		err = change()
		done()
		var corrupt *segment.CorruptionError
		switch {
		case errors.Is(err, errWentOffline): // its files are as a crash would have left them
		case errors.As(err, &corrupt):
			l.fail(asCorrupt(err)) // it was met before a file was touched, or in a file of the log's own
		case err != nil && isTransient(err):
			l.fail(err)
		case err != nil:
			l.dir().fail(err)
		}
	}
	l.pauseAppends(false)
	l.unlockIO()
	if err != nil {
		return storageError(err)
	}
	return nil
}

var errWentOffline = errors.New("the log went offline during its truncation")

// checkpointNewEnd makes the checkpoints promise nothing that the log no longer has. The files may follow only
// if it succeeds, or a crash would look like corruption. A checkpoint leaves out an offline log.
func (l *Log) checkpointNewEnd() error {
	err := l.dir().checkpointNow()
	if err == nil && l.status.offline.Load() != nil {
		return errWentOffline
	}
	return err
}

// truncation removes the end of a log. It runs inside Log.withAppendsPaused.
type truncation struct {
	log *Log
}

// run truncates the log at offset to, which lies within it. It deletes the later segments first, from the newest on, so
// that a crash leaves a longer prefix.
func (t truncation) run(to protocol.Offset) error {
	l := t.log
	now := nowMs()
	segs := *l.segments.Load()
	i, position, end, err := t.point(segs, to)
	if err != nil {
		return err
	}
	kept, dropped := segs[:i+1], segs[i+1:]
	l.mu.Lock()
	l.setSegments(slices.Clone(kept)) // readers stay below the new end from here on
	t.lowerEnd(end)
	l.mu.Unlock()
	if err := vfs.AwaitSpace(l.checkpointNewEnd, func() error { return l.discard(dropped) }); err != nil {
		return err
	}
	cut, err := t.shorten(kept[i], position, now)
	if err != nil {
		return err
	}
	t.replaceLast(cut)
	done, err := cut.CutOff()
	if err != nil {
		return err
	}
	if !done { // who reads slowly keeps the old file
		whole, err := cut.Prefix(position, l.config.Load().IndexIntervalBytes, now)
		if err != nil {
			return err
		}
		t.replaceLast(whole)
		l.mu.Lock()
		l.pending.newFiles = true
		l.mu.Unlock()
	}
	if err := vfs.AwaitSpace(func() error { return (snapshotFiles{l}).restoreProducers(end) }); err != nil {
		return err
	}
	l.endCompactedTransactions()
	if err := l.corruption.keepRanges(0, end); err != nil {
		return err
	}
	if err := vfs.AwaitSpace(l.saveEpochs, l.syncDir); err != nil {
		return err
	}
	l.dir().checkpoints.markDirty()
	l.dir().logger().Info("log truncated", slog.String("partition", l.tp.String()), slog.Int64("offset", int64(end)))
	return nil
}

// shorten is Segment.Shorten, but rebuilds a transaction index that cannot be read.
func (t truncation) shorten(s *segment.Segment, size, nowMs int64) (*segment.Segment, error) {
	l := t.log
	err := s.EachAborted(s.Base(), func(segment.Aborted) bool { return true })
	if isCorruptIndex(err) {
		err = txnIndexes{l}.rebuild(s)
	}
	if err != nil && l.status.offline.Load() != nil {
		return nil, errWentOffline
	}
	if err != nil {
		return nil, err
	}
	return s.Shorten(size, l.config.Load().IndexIntervalBytes, nowMs)
}

func (l *Log) syncDir() error { return l.dir().fs.SyncDir(l.path()) }

// replaceLast replaces the last segment, and closes the old one.
func (t truncation) replaceLast(by *segment.Segment) {
	l := t.log
	l.mu.Lock()
	segs := slices.Clone(*l.segments.Load())
	old := segs[len(segs)-1]
	segs[len(segs)-1] = by
	l.setSegments(segs)
	l.pending.sealed = slices.DeleteFunc(l.pending.sealed, func(s *segment.Segment) bool { return s == old })
	l.mu.Unlock()
	old.Close()
	l.recent.drop()
}

// point returns the segment that becomes the last one, its new size, and the new log end
// offset. That is the end of a batch, or at most the log start offset: a log that ended in a gap between
// cleaned segments would have an end that no follower or consumer could reach.
func (t truncation) point(segs []*segment.Segment, to protocol.Offset) (int, int64, protocol.Offset, error) {
	l := t.log
	i := segmentAt(segs, to)
	position, end, err := t.pointIn(segs[i], to)
	for err == nil && position == 0 && i > 0 && end > l.start.local() && !l.gapFree() {
		before := segs[i-1]
		if l.corruption.ranges().among(segs[i-1:i]) != nil {
			break // a corrupt segment cannot be walked
		}
		var next protocol.Offset
		if next, err = before.NextOffset(); next == end {
			break
		}
		i, position, end = i-1, before.Size(), next
	}
	return i, position, end, err
}

// pointIn returns the position of the batch that holds offset to, and the offset at which the batch before it ends. In
// a gap that compaction has left, that is below to.
func (t truncation) pointIn(s *segment.Segment, to protocol.Offset) (int64, protocol.Offset, error) {
	hasCorruption := false
	for _, bad := range t.log.corruption.ranges() {
		if bad.Base == s.Base() && bad.From <= to && to < bad.To {
			return bad.Position, bad.From, nil
		}
		hasCorruption = hasCorruption || bad.Base == s.Base()
	}
	position, end := s.Size(), to
	_, err := walkSegment(s, to, t.log.corruption.ranges().past(s, to), func(c *segment.Cursor) (bool, error) {
		position, end = c.Position, min(to, c.Header.BaseOffset)
		return false, nil
	})
	if err != nil || hasCorruption { // what is corrupt cannot be walked
		return position, end, err
	}
	end, err = s.NextBefore(position)
	return position, end, err
}

// lowerEnd makes end the log end offset, once the shorter segment list is published. The caller holds Log.mu.
func (t truncation) lowerEnd(end protocol.Offset) {
	l := t.log
	l.end.Store(int64(end))
	l.durable.Store(min(l.durable.Load(), int64(end)))
	l.start.truncate(end)
	l.cleaning.offset.Store(min(l.cleaning.offset.Load(), int64(end)))
	l.transactions.highWatermark.Store(min(l.transactions.highWatermark.Load(), int64(end)))
	l.epochs.truncateFromEnd(end)
	l.arrivals.truncate(end)
	l.appending.unchanged = false
	active := l.active()
	l.pending.sealed = slices.DeleteFunc(l.pending.sealed, func(s *segment.Segment) bool { return s.Base() > active.Base() })
	l.pending.snapshots = slices.DeleteFunc(l.pending.snapshots, func(s snapshot) bool { return s.offset > end })
}

// discard deletes segments, the last one first, with the producer snapshots that stand beside them. They are no longer read: the caller publishes the rest.
func (l *Log) discard(segs []*segment.Segment) error {
	for _, s := range slices.Backward(segs) {
		if err := l.remove(s); err != nil {
			return err
		}
	}
	return txnIndexes{l}.remove(segs)
}

// remove renames a segment's files, and the producer snapshot at its base, and has them deleted after
// file.delete.delay.ms.
func (l *Log) remove(s *segment.Segment) error {
	renamed, err := s.Delete()
	if err == nil {
		renamed, err = vfs.Retire(l.dir().fs, renamed, snapshotFiles{l}.name(s.Base()), segment.DeletedSuffix)
	}
	l.dir().removeLater(l.config.Load().FileDeleteDelayMs, renamed...)
	return err
}
