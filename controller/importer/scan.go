package importer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// logScan is what the batch headers of a partition say. Offsets in [start, end) are imported.
type logScan struct {
	base       protocol.Offset // of the first segment
	start, end protocol.Offset
	bytes      int64
	// oldestMs is the earliest arrival of a batch, and firstSegmentMs the latest in the first segment
	// that has records. Both are protocol.NoTimestamp in an empty log.
	oldestMs, firstSegmentMs int64
	epoch                    protocol.LeaderEpoch // the highest so far
	// legacy has the names of the files with messages of format v0 or v1, and the epoch that precedes each file.
	legacy  map[string]protocol.LeaderEpoch
	corrupt []corruption
}

// corruption is a segment whose bytes stop being batches.
type corruption struct {
	err   error
	limit protocol.Offset // base of the next segment
	cut   bool            // the segment is converted, which leaves out the rest of it
}

// segmentFile is a .log file.
type segmentFile struct {
	name        string
	base, limit protocol.Offset // limit is the base of the next segment; math.MaxInt64 in the last
}

func listSegments(dir string) ([]segmentFile, error) {
	entries, err := os.ReadDir(dir) // sorted by name, which is by offset
	if err != nil {
		return nil, err
	}
	var files []segmentFile
	for _, e := range entries {
		if base, suffix, ok := segment.ParseName(e.Name()); ok && suffix == segment.LogSuffix {
			if len(files) > 0 {
				files[len(files)-1].limit = base
			}
			files = append(files, segmentFile{name: e.Name(), base: base, limit: math.MaxInt64})
		}
	}
	return files, nil
}

// scanLog reads every batch header in a partition's directory. A look at the start of each segment
// would not do: a change of message format does not begin a new segment.
func scanLog(ctx context.Context, dir string, start protocol.Offset) (logScan, error) {
	l := logScan{
		start: start, oldestMs: protocol.NoTimestamp, firstSegmentMs: protocol.NoTimestamp,
		epoch: protocol.NoLeaderEpoch, legacy: map[string]protocol.LeaderEpoch{},
	}
	files, err := listSegments(dir)
	if err != nil {
		return l, err
	}
	for n, f := range files {
		if n == 0 {
			l.base = f.base
		}
		if err := l.scanSegment(ctx, dir, f); err != nil {
			return l, err
		}
	}
	err = l.scanSwaps(ctx, dir)
	return l, err
}

// swapSuffix ends the name of a compacted segment that the node's first start puts in the place of others.
const swapSuffix = segment.LogSuffix + ".swap"

// scanSwaps looks for pointers and old messages in the swap files. The node itself refuses one that is corrupt.
func (l *logScan) scanSwaps(ctx context.Context, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if _, suffix, ok := segment.ParseName(e.Name()); !ok || suffix != swapSuffix {
			continue
		}
		path := filepath.Join(dir, e.Name())
		check := func(c *segment.Cursor) error { return refusePointer(path, &c.Header) }
		err := walkSegment(ctx, path, check, func(*batch.Header, []byte) error {
			l.legacy[e.Name()] = protocol.NoLeaderEpoch
			return nil
		})
		if isCorruption(err) {
			delete(l.legacy, e.Name()) // a conversion would hide the corruption from the node
		} else if err != nil {
			return err
		}
	}
	return nil
}

// refusePointer does not report a pointer as corruption, which a forced import would copy.
func refusePointer(path string, h *batch.Header) error {
	if !h.Attributes.Pointer() {
		return nil
	}
	return fmt.Errorf("%s: the batch at offset %d sets an attribute that is reserved for the pointers of "+
		"diskless topics; have Kafka delete the segment first", path, h.BaseOffset)
}

func (l *logScan) scanSegment(ctx context.Context, dir string, f segmentFile) error {
	l.end = max(l.end, f.base)
	path, first, epochBefore := filepath.Join(dir, f.name), l.firstSegmentMs < 0, l.epoch
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	note := func(h *batch.Header) {
		l.end, l.bytes, l.epoch = max(l.end, h.NextOffset()), l.bytes+int64(h.Size()), max(l.epoch, h.LeaderEpoch)
		if h.NextOffset() <= l.start || h.MaxTimestamp < 0 && h.Count == 0 {
			return
		}
		ms := max(h.MaxTimestamp, info.ModTime().UnixMilli()) // as the log estimates its arrival
		if l.oldestMs < 0 || ms < l.oldestMs {
			l.oldestMs = ms
		}
		if first {
			l.firstSegmentMs = max(l.firstSegmentMs, ms)
		}
	}
	err = walkSegment(ctx, path, func(c *segment.Cursor) error {
		note(&c.Header)
		return refusePointer(path, &c.Header)
	}, func(h *batch.Header, _ []byte) error {
		note(h)
		l.legacy[f.name] = epochBefore
		return nil
	})
	if isCorruption(err) {
		_, cut := l.legacy[f.name]
		l.corrupt = append(l.corrupt, corruption{err: err, limit: f.limit, cut: cut})
		return nil
	}
	return err
}

func isCorruption(err error) bool {
	var damage *segment.CorruptionError
	return errors.As(err, &damage)
}

// walkSegment calls onBatch for each batch of a segment, and onLegacy for each message of format v0
// or v1. It returns a *segment.CorruptionError where the file holds neither.
func walkSegment(ctx context.Context, path string, onBatch func(*segment.Cursor) error,
	onLegacy onConverted) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close() // read only
	info, err := f.Stat()
	if err != nil {
		return err
	}
	files := segment.NewFiles(readOnlyFS{}, 1)
	defer files.CloseIdle()
	h, err := files.Acquire(path)
	if err != nil {
		return err
	}
	defer h.Release()
	for position := int64(0); ; {
		stopped := walkBatches(ctx, h, position, info.Size(), onBatch)
		var damage *segment.CorruptionError
		if !errors.As(stopped, &damage) {
			return stopped
		}
		if position, err = walkMessages(ctx, f, damage.Position, info.Size(), onLegacy); err != nil {
			return err
		} else if position == damage.Position {
			return stopped
		}
	}
}

// readOnlyFS opens files for reading only: Kafka's files may be another user's, or on a read-only mount.
type readOnlyFS struct{ vfs.OS }

func (r readOnlyFS) Open(name string) (vfs.File, error) { return r.OpenReadOnly(name) }

func walkBatches(ctx context.Context, h *segment.Handle, from, end int64, visit func(*segment.Cursor) error) error {
	var c segment.Cursor
	c.Start(h, from, end)
	defer c.Close()
	for ctx.Err() == nil {
		if ok, err := c.Next(); err != nil || !ok {
			return err
		}
		if err := visit(&c); err != nil {
			return err
		}
	}
	return ctx.Err()
}
