package log

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strings"

	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// loadOnce loads the log, unless it is loaded or offline. A deleted log must not touch its directory, which may be
// another log's by now. An error is transient, and the next use tries again.
func (l *Log) loadOnce() error {
	l.lockIO()
	defer l.unlockIO()
	if l.status.loaded.Load() || l.Err() != nil {
		return nil
	}
	l.dir().start()
	err := l.dir().err()
	if err == nil {
		l.updateRollTime()
		err = asCorrupt(loader{l, l.config.Load()}.run())
	}
	if err != nil && isTransient(err) && !l.status.loaded.Load() {
		l.abandonLoad()
		return err
	}
	if err != nil {
		l.fail(err)
	} else {
		l.dir().markRecovered(l.tp)
	}
	l.status.loaded.Store(true)
	l.followTiering() // the configuration may have changed during the load
	return nil
}

// abandonLoad forgets what a load has found before it failed. Its segments are closed, so the flusher must not see
// them: it would take their errors for those of the disk. The caller holds Log.ioLock.
func (l *Log) abandonLoad() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending, l.epochs = pendingFlush{}, epochs{}
	l.segments.Store(&noSegments)
	l.start.set(0, 0)
	l.end.Store(0)
	l.durable.Store(0)
}

// loader reads one log from the disk on its first use. Its caller holds Log.ioLock.
type loader struct {
	log    *Log
	config *Config
}

// run loads the log. After a clean shutdown it reads only names, sizes and the last batches, and otherwise it recovers.
// After an error that is not transient, the log goes offline and its files stay as they are.
func (ld loader) run() error {
	l, c := ld.log, ld.config
	if err := ld.loadFiles(); err != nil || l.status.loaded.Load() { // see resumeRestart
		return err
	}
	ld.loadCleaned()
	l.endCompactedTransactions()
	if !c.Durable && l.dir().suspected(l.tp) {
		l.dir().logger().Warn(
			"power loss detected: this partition has ottla.durability=memory and may have lost its newest records",
			slog.String("partition", l.tp.String()), slog.Int64("log_end_offset", l.end.Load()))
		l.dir().metrics().maybeLost()
	}
	if d := l.dir(); d.checkpoints.lowerHighWatermark(l) { // a power loss may have taken committed records of a log that is not durable
		d.checkpoints.dirty.Store(true)
	}
	return nil
}

func (ld loader) loadFiles() (err error) {
	l := ld.log
	if !l.dir().knows(l.tp) {
		return nil // never written to, as all replicas of new topics: 100,000 looks at the disk would find nothing
	}
	found, restarting, err := ld.findSegments()
	if errors.Is(err, fs.ErrNotExist) {
		if l.dir().manifest.has(l.tp) {
			return fmt.Errorf("%s: %w", l.path(), errLost)
		}
		return nil // never written to
	}
	if err != nil {
		return err
	}
	defer func(all []*segment.Segment) {
		if err != nil && isTransient(err) { // the next attempt opens them anew
			for _, s := range all {
				s.Close()
			}
		}
	}(found)
	if restarting {
		if err := resumeRestart(l, found); err != nil || l.status.loaded.Load() {
			return err
		}
	}
	point, known := l.dir().checkpoints.recoveryPoint(l.tp)
	logStart, start, startKnown := l.dir().checkpoints.startOffsetsOf(l.tp, ld.config)
	if found, err = ld.dropDeleted(found, logStart, start); err != nil {
		return err
	}
	if found, err = ld.dropHeadless(found, start, known && point <= start); err != nil {
		return err
	}
	// Segments that were deleted above the recovery point may have had epochs that were never saved.
	unsavedEpochs := logStart == start && len(found) > 0 && point < found[0].Base()
	if logStart < start {
		point = max(point, start) // it is lower only just after a restart at the tiered end
	} else if point <= start {
		point = 0 // what was durable has been deleted: nothing is left to miss
	}
	if len(found) == 0 {
		if point > 0 {
			return fmt.Errorf("%s: no segments, but records up to offset %d were durable: %w", l.path(), point, ErrCorrupt)
		}
		return ld.loadEmpty(start)
	}
	ld.loadEpochs()
	end, clean, err := ld.checkCleanEnd(found, point, known)
	if err != nil {
		return err
	}
	if clean {
		l.durable.Store(int64(end))
		l.appending.unchanged = true
	} else if found, end, err = ld.recover(found, point); err != nil {
		return err
	}
	if err := ld.install(found, logStart, start, end); err != nil {
		return err
	}
	switch {
	case clean:
	case unsavedEpochs:
		l.epochs.truncateFromStart(l.start.log())
		l.epochs.truncateFromEnd(end) // an empty log has no batch to confirm the epoch that is left
	case point == 0:
		l.durable.Store(int64(found[0].Base())) // with a lower recovery point, the next load would drop the epochs
	}
	if point == 0 || !startKnown {
		return nil
	}
	return l.corruption.checkFirstSegment(logStart, start)
}

// findSegments lists the segments on disk, and removes what interrupted operations have left. restarting tells
// whether the intent file of a restart is there.
func (ld loader) findSegments() (out []*segment.Segment, restarting bool, err error) {
	l := ld.log
	entries, err := l.dir().fs.ReadDir(l.path())
	if err != nil {
		return nil, false, err
	}
	if swapped, err := segment.FinishSwaps(l.dir().files, l.path(), entries); err != nil {
		return nil, false, asCorrupt(err)
	} else if swapped {
		if entries, err = l.dir().fs.ReadDir(l.path()); err != nil {
			return nil, false, err
		}
	}
	aborted := map[protocol.Offset]bool{}
	var note *startNote
	for _, e := range entries {
		restarting = restarting || e.Name() == restartName
		if n, ok := parseStartNote(e.Name()); ok {
			note = &n
			continue
		}
		if boundMs, ok := parseLateNote(e.Name()); ok {
			l.arrivals.late.boundMs = max(l.arrivals.late.boundMs, boundMs)
			continue
		}
		if e.Name() == lostProducersName {
			if err := l.corruption.loadLostProducers(e); err != nil {
				return nil, false, err
			}
			continue
		}
		if leftover(e.Name()) && isPartitionFile(e) {
			if err := l.dir().fs.Remove(path.Join(l.path(), e.Name())); err != nil {
				return nil, false, err
			}
			continue
		}
		base, suffix, ok := segment.ParseName(e.Name())
		if ok && suffix == segment.TxnIndexSuffix {
			aborted[base] = true
		}
		if !ok || suffix != segment.LogSuffix {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, false, err
		}
		out = append(out, segment.Found(l.dir().files, l.path(), base, info.Size(), info.ModTime().UnixMilli()))
	}
	for _, s := range out {
		if !aborted[s.Base()] {
			s.NoAborted()
		}
		delete(aborted, s.Base())
	}
	for base := range aborted { // a crash has left it of a segment that was deleted
		if err := l.dir().fs.Remove(path.Join(l.path(), segment.Name(base, segment.TxnIndexSuffix))); err != nil {
			return nil, false, err
		}
	}
	slices.SortFunc(out, func(a, b *segment.Segment) int { return int(min(1, max(-1, a.Base()-b.Base()))) })
	if note != nil {
		if err = note.fit(l, out); vfs.DiskFull(err) {
			err = nil // retention needs the log loaded to free space, and the next load tries again
		}
	}
	return out, restarting, err
}

// leftover tells whether a file in a partition directory is left from an interrupted operation.
func leftover(name string) bool {
	return segment.Leftover(name) || name == restartName+".tmp" || name == checkpoint.ArrivalsName+".tmp" ||
		strings.HasSuffix(name, segment.SnapshotSuffix+".tmp") || strings.HasSuffix(name, segment.TxnIndexSuffix+".tmp")
}

// dropDeleted deletes the segments that lie wholly below the local start offset. A crash may have left any
// of them. Those that no producer snapshot covers yet stay until the next retention check, because they may
// hold a producer's newest batches. So do those with tiered records, because that check asks the Custodian.
func (ld loader) dropDeleted(found []*segment.Segment, logStart, start protocol.Offset) ([]*segment.Segment, error) {
	l := ld.log
	if len(found) < 2 || found[1].Base() > start {
		return found, nil
	}
	covered, err := snapshotFiles{l}.newestAtBase(found, start)
	if err == nil && found[1].Base() <= min(covered, logStart) && !l.dir().boot.fresh {
		err = snapshotFiles{l}.sync(covered)
	}
	if vfs.DiskFull(err) {
		covered = 0 // the load must go on; retention writes a new snapshot, and frees the space
	} else if err != nil {
		return nil, err
	}
	n := 0
	for n+1 < len(found) && found[n+1].Base() <= min(covered, logStart) {
		n++
	}
	// What is kept has to lead up to the rest: names go in any order, so there may be gaps.
	expired, isCompacted := n, !l.contiguous(l.config.Load())
	for i := n; i+1 < len(found) && found[i+1].Base() <= start; i++ {
		next, err := found[i].NextOffset()
		if noDescriptor(err) {
			return nil, err
		}
		base := found[i+1].Base()
		leadsUp := next == base || isCompacted && next < base && base <= logStart // see replayer.passGap
		if err != nil || !leadsUp {
			n = i + 1
		}
	}
	if err := l.setSegmentsAside(found[expired:n], logStart, found[n].Base()); err != nil {
		return nil, err
	}
	return found[n:], l.discard(found[:n])
}

// dropHeadless deletes all segments of a log that had no durable record, and whose first segment a power loss has
// taken. The rest is no prefix of what was appended. unwritten says that no record past start is known to have been
// durable. Retention cannot look like this, because it checkpoints the start before it deletes.
func (ld loader) dropHeadless(
	found []*segment.Segment, start protocol.Offset, unwritten bool,
) ([]*segment.Segment, error) {
	l := ld.log
	if len(found) == 0 {
		return found, nil
	}
	base := found[0].Base()
	if lost := base > 0 && !l.dir().manifest.has(l.tp) || base > start && unwritten; !lost {
		return found, nil
	}
	l.dir().logger().Warn("deleting a log that lost its first segment in a crash; none of its records were durable",
		slog.String("partition", l.tp.String()), slog.Int64("base_offset", int64(found[0].Base())))
	if err := l.discard(found); err != nil {
		return nil, err
	}
	// Durable before the log goes on: a second crash could bring the segments back, and they would fit behind the new ones.
	return nil, l.dir().fs.SyncDir(l.path())
}

// loadEmpty loads a directory whose first segment never became durable.
func (ld loader) loadEmpty(start protocol.Offset) error {
	l := ld.log
	// A reset that was cut short may have left snapshots of what is gone.
	if err := errors.Join((snapshotFiles{l}).removeAll(), l.removeStartNote()); err != nil {
		return err
	}
	l.start.set(start, start)
	l.end.Store(int64(start))
	l.durable.Store(int64(start))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending.newDirectory = !l.dir().manifest.has(l.tp)
	return nil
}

// checkCleanEnd reports whether the log ends where a clean shutdown has left it. known says that point is checkpointed.
// An end that is wrong or unreadable means that the log needs recovery.
func (ld loader) checkCleanEnd(
	found []*segment.Segment, point protocol.Offset, known bool,
) (end protocol.Offset, clean bool, err error) {
	if !ld.log.dir().closedCleanly(ld.log.tp) {
		return 0, false, nil
	}
	end, err = found[len(found)-1].NextOffset()
	var corrupt *segment.CorruptionError
	if errors.As(err, &corrupt) {
		return 0, false, nil
	}
	return end, err == nil && (!known || point == 0 || end == point), err
}

// install publishes the segments and offsets, and restores the leader epochs, the producer state and the arrival times.
func (ld loader) install(found []*segment.Segment, logStart, start, end protocol.Offset) error {
	l := ld.log
	active := found[len(found)-1]
	if n := len(l.pending.sealed); n > 0 && l.pending.sealed[n-1] == active {
		l.pending.sealed = l.pending.sealed[:n-1]
		if l.tp != metadataLog { // which reserves nothing
			active.TrimWhenSealed()
		}
	} else if err := active.Activate(); err != nil {
		return err
	}
	for _, s := range l.pending.sealed {
		if err := s.Seal(nowMs()); err != nil {
			return err
		}
	}
	l.segments.Store(&found)
	if !l.dir().boot.fresh {
		l.snapshots.cachedTo = active.Base()
	}
	l.end.Store(int64(end))
	// Without checkpoints a tiered log's start is not known. Its leader learns that from the catalog.
	if logStart == start && !ld.config.Tiering.Enabled {
		logStart = max(start, found[0].Base())
	}
	start = max(start, found[0].Base())
	l.start.set(min(logStart, end), min(start, end))
	l.pending.newDirectory = !l.dir().manifest.has(l.tp)
	l.epochs.truncateFromEnd(end)
	l.trimEpochs()
	if start > end {
		// Records were deleted up to a point that a crash has taken from the log: what is left is deleted as well.
		r := restarter{log: l, Restart: Restart{LogStart: logStart, Offset: logStart}}
		return r.reset()
	}
	l.transactions.unconfirmed.reset(offsetSpan{found[0].Base(), end})
	l.corruption.load()
	if err := ld.checkEpochs(); err != nil {
		return err
	}
	if err := ld.completeEpochs(); err != nil {
		return err
	}
	if err := (snapshotFiles{l}).restoreProducers(end); err != nil {
		return err
	}
	return ld.loadArrivals(found, end)
}
