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
	"ottla/protocol"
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
	lastParts := map[protocol.Offset]protocol.Offset{} // by the base offset of a converted segment
	for _, e := range entries {
		name := e.Name()
		base, suffix, _ := segment.ParseName(name)
		if _, legacy := r.log.legacy[name]; legacy {
			last, err := j.convertSegment(ctx, r, name, target)
			if err != nil {
				return fmt.Errorf("converting %s: %w", name, err)
			}
			if suffix == segment.LogSuffix {
				lastParts[base] = last
			}
			continue
		}
		if !r.copies(name) {
			continue
		}
		from, to := filepath.Join(r.path(), name), filepath.Join(target, name)
		if last, converted := lastParts[base]; converted && suffix == segment.TxnIndexSuffix { // it sorts after .log
			to = filepath.Join(target, segment.Name(last, suffix))
		}
		var n int64
		if j.Link && suffix == segment.LogSuffix && name != active {
			n, err = linkFile(from, to)
		} else {
			n, err = copyFile(ctx, from, to)
		}
		if err != nil {
			return err
		}
		j.report.Bytes += n
	}
	return j.fs.SyncDir(target)
}

// copies reports whether a file of the replica is imported as it is. What interrupted operations have left is not,
// except for a compacted segment that is about to take its place (.swap). The node builds the indexes of a converted
// segment anew.
func (r *replica) copies(name string) bool {
	if name == checkpoint.EpochsName || name == checkpoint.PartitionName {
		return true
	}
	base, suffix, ok := segment.ParseName(name)
	switch suffix {
	case segment.IndexSuffix, segment.TimeIndexSuffix:
		_, converted := r.log.legacy[segment.Name(base, segment.LogSuffix)]
		return ok && !converted
	case segment.LogSuffix, segment.TxnIndexSuffix, segment.SnapshotSuffix, swapSuffix:
		return ok
	}
	return false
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

// copyFile copies a file. The copy keeps the modification time, by which retention
// goes for records without a timestamp.
func copyFile(ctx context.Context, from, to string) (n int64, err error) {
	in, err := os.Open(from)
	if err != nil {
		return 0, err
	}
	defer in.Close() // read only
	info, err := in.Stat()
	if err != nil {
		return 0, err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, fileMode)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	for size := info.Size(); n < size; {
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
