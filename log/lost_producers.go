package log

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"time"

	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// ErrProducerStateLost begins the Log.Corruption of a tiered log whose records are intact, but which has lost the only
// producer snapshot of those in tiered storage.
var ErrProducerStateLost = errors.New("a producer snapshot is lost, so a retried write may be stored twice")

// lostProducersName is an empty file, whose modification time says when the log lost producer state.
const lostProducersName = "ottla-lost-producers"

// lacksTiered reports whether a replay that begins at from needs the snapshot that stands for the tiered
// records, and snapshots does not list it.
func (sf snapshotFiles) lacksTiered(segs []*segment.Segment, snapshots []protocol.Offset, from protocol.Offset) bool {
	if len(segs) == 0 {
		return false
	}
	base := segs[0].Base()
	return from <= base && sf.isOnlySource(base) && !slices.Contains(snapshots, base)
}

// missingTiered takes the absent snapshot at the base of first, the oldest local segment, for lost. The
// caller holds Log.ioLock.
func (sf snapshotFiles) missingTiered(first *segment.Segment) {
	l := sf.log
	// Those producers last wrote before the segment began.
	expired := nowMs()-first.ModifiedMs() > l.dir().store.producerExpirationMs(l)
	if expired || l.dir().checkpoints.lacksSnapshots {
		sf.writeEmpty(first.Base())
		return
	}
	sf.giveUp(first.Base(), errMissing)
}

// giveUp reports the loss of a snapshot that cannot be rebuilt. Until that report is durable, the missing
// or corrupt file is the only evidence, and stays as it is.
func (sf snapshotFiles) giveUp(offset protocol.Offset, cause error) {
	if sf.log.corruption.lostProducers(offset, cause) == nil {
		sf.writeEmpty(offset)
	}
}

// writeEmpty replaces a lost snapshot, so that later loads do not report it again.
func (sf snapshotFiles) writeEmpty(offset protocol.Offset) {
	l := sf.log
	err := vfs.ReplaceFile(l.dir().fs, sf.name(offset), new(producer.State).AppendSnapshot(nil))
	if err == nil {
		err = l.syncDir()
	}
	if err != nil {
		l.dir().logger().Warn("cannot replace a lost producer snapshot; the next start may report it again",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
	}
}

// lostProducers reports that the state of the producers below offset is lost, so that a retry could be stored
// twice. The log is served until its owner replaces it. An error means that the report would not outlast a crash.
func (c *corruption) lostProducers(offset protocol.Offset, cause error) error {
	l := c.log
	l.dir().logger().Error("cannot restore producer state", slog.String("partition", l.tp.String()),
		slog.Int64("snapshot_offset", int64(offset)), slog.Any("error", cause))
	c.lostProducersMs.Store(nowMs())
	c.log.observer.Corrupted(c.log)
	if err := vfs.WriteFile(l.dir().fs, path.Join(l.path(), lostProducersName), nil); err != nil {
		return err
	}
	return l.syncDir()
}

// loadLostProducers takes up the report of an earlier run, unless it has expired.
func (c *corruption) loadLostProducers(note fs.DirEntry) error {
	info, err := note.Info()
	if err != nil {
		return err
	}
	c.lostProducersMs.Store(info.ModTime().UnixMilli())
	if c.producerStateError() == nil {
		return c.forgetLostProducers()
	}
	return nil
}

// producerStateError describes lost producer state, until those producers would have expired anyway.
func (c *corruption) producerStateError() error {
	lostMs := c.lostProducersMs.Load()
	if lostMs == 0 {
		return nil
	}
	untilMs := lostMs + c.log.dir().store.producerExpirationMs(c.log)
	if nowMs() > untilMs {
		return nil
	}
	return fmt.Errorf("%w until %s", ErrProducerStateLost, time.UnixMilli(untilMs).UTC().Format(time.RFC3339))
}

func (c *corruption) forgetLostProducers() error {
	if c.lostProducersMs.Load() == 0 {
		return nil
	}
	err := c.log.dir().fs.Remove(path.Join(c.log.path(), lostProducersName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	c.lostProducersMs.Store(0)
	return nil
}
