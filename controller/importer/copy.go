package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"ottla/log/checkpoint"
	"ottla/log/segment"
)

// copyChunk is how many bytes are copied between two checks for cancellation.
const copyChunk = 64 << 20

func (j *job) copyReplicas(ctx context.Context) error {
	for _, r := range j.replicas {
		if r.dir == nil {
			continue
		}
		if err := j.copyReplica(ctx, r); err != nil {
			return fmt.Errorf("partition %s: %w", r.tp, err)
		}
	}
	return j.fs.SyncDir(j.Data)
}

// copyReplica copies the files of a log and makes them durable. With Link it links the .log files of
// closed segments. Files that a node writes to (the active segment, indexes, checkpoints) are copied.
func (j *job) copyReplica(ctx context.Context, r *replica) error {
	entries, err := os.ReadDir(r.path())
	if err != nil {
		return err
	}
	target := filepath.Join(j.Data, r.tp.String())
	if err := os.Mkdir(target, dirMode); err != nil {
		return err
	}
	active := ""
	for _, e := range entries {
		if _, suffix, ok := segment.ParseName(e.Name()); ok && suffix == segment.LogSuffix {
			active = e.Name() // the last by name
		}
	}
	for _, e := range entries {
		name, skip := r.importedAs(e.Name(), e.Name() == active)
		if name == "" {
			continue
		}
		from, to := filepath.Join(r.path(), e.Name()), filepath.Join(target, name)
		var n int64
		if j.Link && filepath.Ext(name) == segment.LogSuffix && e.Name() != active && skip == 0 {
			n, err = linkFile(from, to)
		} else {
			n, err = copyFile(ctx, from, to, skip)
		}
		if err != nil {
			return err
		}
		j.report.Bytes += n
	}
	return j.fs.SyncDir(target)
}

// importedAs returns the name that a file of the replica gets, and how many bytes at its start are left
// out. The name is empty for what interrupted operations have left, and for what precedes the last
// message of format v0 or v1. A compacted segment that is about to take its place (.swap) is imported.
func (r *replica) importedAs(name string, active bool) (string, int64) {
	if name == checkpoint.EpochsName || name == checkpoint.PartitionName {
		return name, 0
	}
	base, suffix, ok := segment.ParseName(name)
	switch suffix {
	case segment.LogSuffix, segment.IndexSuffix, segment.TimeIndexSuffix, segment.TxnIndexSuffix,
		segment.SnapshotSuffix, swapSuffix:
	default:
		ok = false
	}
	legacy := r.log.legacy
	switch {
	case !ok:
		return "", 0
	case legacy == nil || base >= legacy.next:
		return name, 0
	case name == legacy.segment && (active || !legacy.last):
		// The rest becomes a segment of its own, whose indexes the node builds.
		return segment.Name(legacy.next, suffix), legacy.position
	case base == legacy.base && suffix == segment.TxnIndexSuffix && !legacy.last:
		return segment.Name(legacy.next, suffix), 0
	}
	return "", 0
}

func linkFile(from, to string) (int64, error) {
	if err := os.Link(from, to); err != nil {
		return 0, fmt.Errorf("%w; with --link, --data must be on the same file system as Kafka's files, "+
			"and their owner must run the import", err)
	}
	info, err := os.Stat(to)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// copyFile copies a file from byte skip on. The copy keeps the modification time, by which retention
// goes for records without a timestamp.
func copyFile(ctx context.Context, from, to string, skip int64) (n int64, err error) {
	in, err := os.Open(from)
	if err != nil {
		return 0, err
	}
	defer in.Close() // read only
	info, err := in.Stat()
	if err != nil {
		return 0, err
	}
	if _, err := in.Seek(skip, io.SeekStart); err != nil {
		return 0, err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, fileMode)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	for size := info.Size() - skip; n < size; {
		if err := ctx.Err(); err != nil {
			return n, err
		}
		copied, err := io.CopyN(out, in, min(copyChunk, size-n))
		if n += copied; err != nil {
			return n, fmt.Errorf("copying %s: %w", from, err)
		}
	}
	if err := os.Chtimes(to, time.Time{}, info.ModTime()); err != nil {
		return n, err
	}
	return n, out.Sync()
}
