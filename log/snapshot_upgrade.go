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
func (d *directory) readLocalStarts() (err error) {
	if d.starts.local, err = d.readOffsets(localStartsName); err != nil {
		return err
	}
	_, complete := d.starts.local[snapshotsComplete]
	delete(d.starts.local, snapshotsComplete)
	d.lacksSnapshots = len(d.starts.local) > 0 && !complete
	return nil
}

// completeSnapshots runs before any log is loaded. After a failure the next start tries again.
func (d *directory) completeSnapshots() {
	d.checkpointTurn <- struct{}{}
	defer func() { <-d.checkpointTurn }()
	if !d.lacksSnapshots {
		return
	}
	var err error
	for tp := range d.starts.local {
		if err = addFirstSnapshot(d.fs, d.join(tp.String()), d.starts.log[tp]); err != nil {
			break
		}
	}
	if err == nil {
		d.lacksSnapshots = false
		err = d.writeLocalStarts(d.starts.local)
	}
	if err != nil {
		d.logger().Warn("cannot upgrade the producer snapshots of tiered partitions; retrying at the next start",
			slog.String("directory", d.path), slog.Any("error", err))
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
