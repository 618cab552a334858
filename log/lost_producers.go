package log

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"time"

	"ottla/log/vfs"
	"ottla/protocol"
)

// ErrProducerStateLost begins the Damage of a tiered log whose records are intact, but which has lost the only
// producer snapshot of those in tiered storage.
var ErrProducerStateLost = errors.New("a producer snapshot is lost, so a retried write may be stored twice")

// lostProducersName is an empty file, whose modification time says when the log lost producer state.
const lostProducersName = "ottla-lost-producers"

// tieredProducersName is an empty file. It says that the snapshot at the first segment's base stands for records in
// tiered storage. Without it a load could not tell a removed snapshot from a log that began there without producers.
const tieredProducersName = "ottla-tiered-producers"

// noteTieredProducers creates or removes that file, according to the snapshots on disk. It need not be durable,
// because each load calls this again. The caller holds turn.
func (l *Log) noteTieredProducers() {
	segs := *l.segments.Load()
	if len(segs) == 0 || !l.onlySnapshot(segs[0].Base()) {
		return
	}
	fsys, name := l.dir().fs, path.Join(l.path(), tieredProducersName)
	_, err := fsys.Stat(l.snapshotName(segs[0].Base()))
	if errors.Is(err, fs.ErrNotExist) {
		err = l.forgetTieredProducers()
	} else if err == nil {
		var f vfs.File
		if f, err = fsys.Create(name); err == nil {
			err = f.Close()
		}
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		l.dir().logger().Warn("cannot record whether the partition has a producer snapshot of its tiered records",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
	}
}

func (l *Log) forgetTieredProducers() error {
	if err := l.dir().fs.Remove(path.Join(l.path(), tieredProducersName)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// checkTieredProducers reports lost producer state if the snapshot at base, the first segment's, was removed and
// no later one was found. The caller holds turn.
func (l *Log) checkTieredProducers(base protocol.Offset, foundSnapshot bool) {
	if !foundSnapshot && l.onlySnapshot(base) && l.corruption.producerStateError() == nil {
		_, err := l.dir().fs.Stat(path.Join(l.path(), tieredProducersName))
		if err == nil && l.corruption.lostProducers(base, errMissing) != nil {
			return // the file stays, as the only evidence
		}
	}
	l.noteTieredProducers()
}

// lostProducers reports that the state of the producers below offset is lost, so that a retry could be stored
// twice. The log is served until its owner replaces it. An error means that the report would not outlast a crash.
func (c *corruption) lostProducers(offset protocol.Offset, cause error) error {
	l := c.log
	l.dir().logger().Error("cannot restore producer state", slog.String("partition", l.tp.String()),
		slog.Int64("snapshot_offset", int64(offset)), slog.Any("error", cause))
	c.lostProducersMs.Store(nowMs())
	c.notifyOwner()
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
