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

// tieredProducersName holds the offset of the producer snapshot that stands for the records in tiered storage.
// Without it a load could not tell a removed snapshot from a log that began at that offset without producers.
const tieredProducersName = "ottla-tiered-producers"

// noteTieredProducers writes that file if the log has such a snapshot. Its name need not be durable, because each
// load calls this again. The caller holds turn.
func (l *Log) noteTieredProducers() {
	segs := *l.segments.Load()
	if len(segs) == 0 || !l.onlySnapshot(segs[0].Base()) || l.hadTieredProducers(segs[0].Base()) {
		return
	}
	fsys, base := l.dir().fs, segs[0].Base()
	_, err := fsys.Stat(l.snapshotName(base))
	if err == nil {
		err = vfs.WriteFile(fsys, path.Join(l.path(), tieredProducersName), fmt.Appendln(nil, int64(base)))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.dir().logger().Warn("cannot record that the partition has a producer snapshot of its tiered records",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
	}
}

// hadTieredProducers reports whether that file can be read and holds base.
func (l *Log) hadTieredProducers(base protocol.Offset) bool {
	const maxBytes = 32
	noted, err := vfs.ReadFile(l.dir().fs, path.Join(l.path(), tieredProducersName), maxBytes)
	return err == nil && string(noted) == fmt.Sprintln(int64(base))
}

func (l *Log) forgetTieredProducers() error {
	if err := l.dir().fs.Remove(path.Join(l.path(), tieredProducersName)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// checkTieredProducers reports lost producer state if the snapshot at base, the first segment's, was removed and
// no later one was found. The caller holds turn.
func (l *Log) checkTieredProducers(base protocol.Offset, foundSnapshot bool) error {
	if foundSnapshot {
		l.noteTieredProducers()
		return nil
	}
	if !l.onlySnapshot(base) || !l.hadTieredProducers(base) {
		return nil
	}
	if l.corruption.producerStateError() == nil && l.corruption.lostProducers(base, errMissing) != nil {
		return nil // the file stays, as the only evidence
	}
	return l.forgetTieredProducers()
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
