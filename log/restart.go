package log

// This file replaces a log by an empty one. For a tiered log that is atomic: the new state is first
// written to an intent file in the partition directory, and a load that finds the file repeats the work.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math"
	"path"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/checkpoint"
	"ottla/log/producer"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// ResetTo removes everything and begins anew at start, as a replica does that is too far behind. It is
// durable when it returns.
func (l *Log) ResetTo(start protocol.Offset) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	if start < 0 {
		return protocol.Errorf(kerr.OffsetOutOfRange, "cannot reset %s to the negative offset %d", l.tp, start)
	}
	return l.withAppendsPaused(func() error { return l.resetTo(start) })
}

// resetTo is ResetTo inside withAppendsPaused.
func (l *Log) resetTo(start protocol.Offset) error {
	r := restarter{log: l, Restart: Restart{LogStart: start, Offset: start}}
	if !l.config.Load().Tiering.Enabled {
		return r.reset()
	}
	l.mu.Lock()
	if start <= protocol.Offset(l.end.Load()) { // the history before start is still this log's
		r.Epochs = slices.Clone(l.epochs.entries)
	}
	l.mu.Unlock()
	return r.run()
}

// RestartAt replaces the log by one that has no local record and continues tiered storage at r.Offset. It
// is durable when it returns, and a crash leaves either the old log or the new one. Like ResetTo, it
// forgets a leader epoch that has begun without records.
//
// Errors: OFFSET_OUT_OF_RANGE, CORRUPT_MESSAGE for an invalid snapshot, NOT_LEADER_OR_FOLLOWER if the log
// is not tiered (yet), KAFKA_STORAGE_ERROR.
func (l *Log) RestartAt(at Restart) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	if at.LogStart < 0 || at.LogStart > at.Offset {
		return protocol.Errorf(kerr.OffsetOutOfRange, "cannot restart %s at offset %d with log start offset %d",
			l.tp, at.Offset, at.LogStart)
	}
	if at.LogStart < at.Offset && !l.config.Load().Tiering.Enabled {
		// Its log start offset would become at.Offset, and as a leader it would delete what lies below.
		return protocol.Errorf(kerr.NotLeaderForPartition, "cannot restart %s at the tiered end: it is not tiered", l.tp)
	}
	r := restarter{log: l, Restart: at}
	if err := r.parseProducers(); err != nil {
		return protocol.Errorf(kerr.CorruptMessage, "cannot restart %s at offset %d: %v", l.tp, at.Offset, err)
	}
	return l.withAppendsPaused(r.run)
}

// restarter replaces the contents of one log. Its caller holds Log.ioLock and keeps appends out.
type restarter struct {
	log *Log
	Restart
	producers producer.State // parsed from Producers
}

func (r *restarter) parseProducers() error {
	if len(r.Producers) == 0 {
		return nil
	}
	if len(r.Producers) > maxSnapshotBytes {
		return fmt.Errorf("the producer snapshot has %d bytes, more than %d", len(r.Producers), maxSnapshotBytes)
	}
	return r.producers.Load(r.Producers)
}

// reset is for a log that is not tiered. A crash may leave a part of the old segments.
func (r *restarter) reset() error {
	if err := vfs.AwaitSpace(r.log.createDirectory); err != nil { // the checkpoints name only the node's own directories
		return err
	}
	old := r.publish()
	if err := vfs.AwaitSpace(r.log.checkpointNewEnd); err != nil {
		return err
	}
	if err := r.replaceFiles(old); err != nil {
		return err
	}
	r.log.dir().checkpoints.markDirty()
	return nil
}

// run restarts the log atomically.
func (r *restarter) run() error {
	if err := vfs.AwaitSpace(r.writeIntent); err != nil {
		return err
	}
	unconfirmedEnd := min(protocol.Offset(r.log.end.Load()), r.Offset)
	if r.log.released(unconfirmedEnd) == unconfirmedEnd {
		unconfirmedEnd = 0
	}
	return r.complete(r.publish(), unconfirmedEnd)
}

// publish replaces the log's state in memory, and returns the old segments.
func (r *restarter) publish() []*segment.Segment {
	l := r.log
	l.mu.Lock()
	defer l.mu.Unlock()
	old := *l.segments.Load()
	l.setSegments(nil)
	l.pending.sealed, l.pending.snapshots = nil, nil
	l.end.Store(int64(r.Offset))
	l.start.set(r.LogStart, r.Offset)
	l.durable.Store(min(l.durable.Load(), int64(r.Offset)))
	l.cleaning.offset.Store(neverCleaned)
	l.transactions.highWatermark.Store(0)
	l.arrivals.reset(nil, true)
	l.epochs.entries, l.epochs.changed = nil, true
	for _, e := range r.Epochs {
		if 0 <= e.Start && e.Start < r.Offset {
			l.epochs.assign(e.Epoch, e.Start)
		}
	}
	l.trimEpochs()
	l.producers, l.appending.unchanged = r.producers, false
	l.transactions.update(&l.producers)
	return old
}

// replaceFiles deletes the old segments, and durably creates an empty one with the epochs and producers.
func (r *restarter) replaceFiles(old []*segment.Segment) error {
	l := r.log
	old = slices.Concat(l.takeUndeleted(), old)
	// The segments go before the snapshots, without which the producer state of segments that a crash
	// leaves could not be restored. The snapshots go before the new segment, which would believe them.
	return vfs.AwaitSpace(
		r.forgetOldState,
		func() error { return r.deleteSegments(old) },
		l.syncDir,
		func() error { return txnIndexes{l}.remove(old) },
		snapshotFiles{l}.removeAll,
		l.syncDir,
		r.addSegment,
		r.writeProducers,
		l.saveEpochs,
		l.syncDir,
	)
}

// forgetOldState removes what is known of corruption, and the start note. The ranges may be on disk only: a load
// that completes a restart has not read them.
func (r *restarter) forgetOldState() error {
	l := r.log
	return errors.Join(l.corruption.keepRanges(0, 0), checkpoint.WriteCorruptRanges(l.dir().fs, l.path(), nil),
		l.corruption.forgetLostProducers(), l.removeStartNote())
}

func (r *restarter) deleteSegments(old []*segment.Segment) error {
	for _, s := range slices.Backward(old) {
		renamed, err := s.Delete()
		r.log.dir().removeLater(r.log.config.Load().FileDeleteDelayMs, renamed...)
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *restarter) addSegment() error {
	l := r.log
	defer l.recent.drop()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending.newDirectory = l.pending.newDirectory || !l.dir().manifest.has(l.tp)
	_, err := l.addSegment(r.Offset, l.config.Load(), nowMs())
	return err
}

// writeProducers gives a tiered log a snapshot even without producers, because a load takes its absence for a loss.
func (r *restarter) writeProducers() error {
	s := snapshot{offset: r.Offset, bytes: r.Producers}
	if len(s.bytes) == 0 {
		if r.Offset == 0 || !r.log.config.Load().Tiering.Enabled {
			return nil
		}
		s.bytes = new(producer.State).AppendSnapshot(nil)
	}
	return snapshotFiles{r.log}.write([]snapshot{s})
}

// complete does everything on disk that the intent file calls for, and removes that file. It sets the old
// segments aside if they have records below unconfirmedEnd.
func (r *restarter) complete(old []*segment.Segment, unconfirmedEnd protocol.Offset) error {
	l, d := r.log, r.log.dir()
	if err := l.setSegmentsAside(old, r.LogStart, unconfirmedEnd); err != nil {
		return err
	}
	if err := r.replaceFiles(old); err != nil {
		return err
	}
	if !d.manifest.has(l.tp) {
		if err := vfs.AwaitSpace(r.addToManifest); err != nil {
			return err
		}
	}
	l.durable.Store(int64(r.Offset)) // with a lower recovery point, a load would drop the epochs
	removeIntent := func() error { return d.fs.Remove(path.Join(l.path(), restartName)) }
	if err := vfs.AwaitSpace(l.checkpointNewEnd, removeIntent, l.syncDir); err != nil {
		return err
	}
	l.followTiering()
	d.logger().Info("log restarted without local records", slog.String("partition", l.tp.String()),
		slog.Int64("log_start_offset", int64(r.LogStart)), slog.Int64("log_end_offset", int64(r.Offset)))
	return nil
}

// addToManifest makes a new partition directory durable, as its first flush would.
func (r *restarter) addToManifest() error {
	l, d := r.log, r.log.dir()
	if err := checkpoint.WritePartition(d.fs, l.path(), l.id); err != nil {
		return err
	}
	work := []flush{{log: l, newDirectory: true}}
	if d.commitNewPartitions(work); work[0].err != nil {
		return work[0].err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending.newDirectory = false
	return nil
}

// resumeRestart completes, during a load, the restart that an intent file calls for. The log is loaded
// afterwards, unless the file belongs to a deleted topic of the same name.
func resumeRestart(l *Log, found []*segment.Segment) error {
	d, name := l.dir(), path.Join(l.path(), restartName)
	b, err := vfs.ReadFile(d.fs, name, math.MaxInt32)
	if err != nil {
		return err
	}
	r := restarter{log: l}
	id, err := r.parseIntent(b)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrCorrupt, name, err)
	}
	if id != l.id {
		return d.fs.Remove(name)
	}
	// After a process crash the file's name may not be durable yet.
	if err := d.fs.SyncDir(l.path()); err != nil {
		return err
	}
	defer d.store.mustOpen()()
	l.pauseAppends(true)
	defer l.pauseAppends(false)
	r.publish()
	l.status.loaded.Store(true) // the checkpoints take their offsets only from loaded logs
	return r.complete(found, r.Offset)
}

// restartName is the intent file. All numbers are big-endian:
//
//	 0  CRC-32C of the rest    4
//	 4  version, 0             4
//	 8  topic id              16
//	24  log start offset       8
//	32  offset                 8
//	40  number of epochs       4
//	44  the epochs            12 each: epoch, start offset
//	    the producer snapshot, up to the end of the file
const restartName = "ottla-restart"

const (
	intentHeaderSize = 44
	intentEpochSize  = 12
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (r *restarter) writeIntent() error {
	l, be := r.log, binary.BigEndian
	b := append(make([]byte, 8), l.id[:]...)
	b = be.AppendUint64(be.AppendUint64(b, uint64(r.LogStart)), uint64(r.Offset))
	b = be.AppendUint32(b, uint32(len(r.Epochs)))
	for _, e := range r.Epochs {
		b = be.AppendUint64(be.AppendUint32(b, uint32(e.Epoch)), uint64(e.Start))
	}
	b = append(b, r.Producers...)
	be.PutUint32(b, crc32.Checksum(b[4:], castagnoli))

	fsys, name := l.dir().fs, path.Join(l.path(), restartName)
	if err := l.createDirectory(); err != nil {
		return err
	}
	if err := vfs.ReplaceFile(fsys, name, b); err != nil || sabotage.On(sabotage.RestartEarly) {
		return err
	}
	return fsys.SyncDir(l.path())
}

// parseIntent fills r from the bytes of an intent file, and returns its topic id.
func (r *restarter) parseIntent(b []byte) (id protocol.TopicID, err error) {
	be := binary.BigEndian
	if len(b) < intentHeaderSize || be.Uint32(b) != crc32.Checksum(b[4:], castagnoli) {
		return id, errBadCRC
	}
	if version := be.Uint32(b[4:]); version != 0 {
		return id, fmt.Errorf("version %d is not known", version)
	}
	copy(id[:], b[8:])
	r.LogStart, r.Offset = protocol.Offset(be.Uint64(b[24:])), protocol.Offset(be.Uint64(b[32:]))
	n, b := int64(be.Uint32(b[40:])), b[intentHeaderSize:]
	if n*intentEpochSize > int64(len(b)) {
		return id, errors.New("the leader epochs are incomplete")
	}
	for ; n > 0; n, b = n-1, b[intentEpochSize:] {
		epoch, start := protocol.LeaderEpoch(be.Uint32(b)), protocol.Offset(be.Uint64(b[4:]))
		r.Epochs = append(r.Epochs, checkpoint.Epoch{Epoch: epoch, Start: start})
	}
	r.Producers = b
	return id, r.parseProducers()
}
