package log

// Release 0.3 wrote no snapshot when it restarted a tiered log without producers. A load takes a missing
// snapshot for lost, so a log directory that comes from that release first gets empty ones.

import (
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"path"

	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// snapshotsComplete is a row of the local start offsets that says that every tiered log was given its snapshot. No
// such partition can exist, so release 0.3 drops the row when it next writes the table.
var snapshotsComplete = protocol.TopicPartition{Topic: "__producer_snapshots", Partition: math.MaxInt32}

// readLocalStarts reads the table, and whether completeSnapshots has work to do.
func (c *checkpoints) readLocalStarts() (err error) {
	if c.startOffsets.local, err = c.readOffsets(localStartsName); err != nil {
		return err
	}
	_, complete := c.startOffsets.local[snapshotsComplete]
	delete(c.startOffsets.local, snapshotsComplete)
	c.lacksSnapshots = len(c.startOffsets.local) > 0 && !complete
	return nil
}

// completeSnapshots runs before any log is loaded. After a failure the next start tries again.
func (c *checkpoints) completeSnapshots() {
	c.lock.acquire()
	defer c.lock.release()
	if !c.lacksSnapshots {
		return
	}
	var err error
	for tp := range c.startOffsets.local {
		if err = addFirstSnapshot(c.dir.fs, c.dir.join(tp.String()), c.startOffsets.log[tp]); err != nil {
			break
		}
	}
	if err == nil {
		c.lacksSnapshots = false
		err = c.writeLocalStarts(c.startOffsets.local)
	}
	if err != nil {
		c.dir.logger().Warn("cannot upgrade the producer snapshots of tiered partitions; retrying at the next start",
			slog.String("directory", c.dir.path), slog.Any("error", err))
	}
}

// addFirstSnapshot writes an empty snapshot at the first segment in dir, if tiered records and no snapshot precede it.
func addFirstSnapshot(fsys vfs.FS, dir string, logStart protocol.Offset) error {
	entries, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	first := map[string]protocol.Offset{segment.LogSuffix: math.MaxInt64, segment.SnapshotSuffix: math.MaxInt64}
	for _, e := range entries {
		if offset, suffix, ok := segment.ParseName(e.Name()); ok {
			first[suffix] = min(first[suffix], offset)
		}
	}
	base := first[segment.LogSuffix]
	if base <= logStart || first[segment.SnapshotSuffix] <= base {
		return nil
	}
	name := path.Join(dir, segment.Name(base, segment.SnapshotSuffix))
	if err := vfs.ReplaceFile(fsys, name, new(producer.State).AppendSnapshot(nil)); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}
