package importer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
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
	// oldestMs is the lowest timestamp of a batch, and firstSegmentMs the highest in the first segment
	// that has records. Both are protocol.NoTimestamp if no batch has a timestamp.
	oldestMs, firstSegmentMs int64
	legacy                   *legacyEnd // nil: all batches are of format v2
	corrupt                  []corruption
}

// legacyEnd is where the last message of format v0 or v1 ends. The import takes what follows.
type legacyEnd struct {
	segment  string // file name
	base     protocol.Offset
	position int64
	next     protocol.Offset
	last     bool // nothing follows in the segment
}

// corruption is a segment whose bytes stop being batches.
type corruption struct {
	err   error
	limit protocol.Offset // base of the next segment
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
	l := logScan{start: start, oldestMs: protocol.NoTimestamp, firstSegmentMs: protocol.NoTimestamp}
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
	return l, scanSwaps(ctx, dir)
}

// swapSuffix ends the name of a compacted segment that the node's first start puts in the place of others.
const swapSuffix = segment.LogSuffix + ".swap"

// scanSwaps looks for pointers in the swap files. The node itself refuses one that is corrupt.
func scanSwaps(ctx context.Context, dir string) error {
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
		if err := walkSegment(ctx, path, check, func(legacyEnd) {}); err != nil && !isCorruption(err) {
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
	path, first := filepath.Join(dir, f.name), l.firstSegmentMs < 0
	err := walkSegment(ctx, path, func(c *segment.Cursor) error {
		h := &c.Header
		if err := refusePointer(path, h); err != nil {
			return err
		}
		l.end, l.bytes = max(l.end, h.NextOffset()), l.bytes+int64(h.Size())
		if h.NextOffset() <= l.start || h.MaxTimestamp < 0 {
			return nil
		}
		if l.oldestMs < 0 || h.MaxTimestamp < l.oldestMs {
			l.oldestMs = h.MaxTimestamp
		}
		if first {
			l.firstSegmentMs = max(l.firstSegmentMs, h.MaxTimestamp)
		}
		return nil
	}, func(end legacyEnd) {
		end.segment, end.base = f.name, f.base
		l.legacy, l.start, l.end = &end, max(l.start, end.next), max(l.end, end.next)
		l.bytes, l.oldestMs, l.firstSegmentMs, first = 0, protocol.NoTimestamp, protocol.NoTimestamp, true
	})
	if isCorruption(err) {
		l.corrupt = append(l.corrupt, corruption{err: err, limit: f.limit})
		return nil
	}
	return err
}

func isCorruption(err error) bool {
	var damage *segment.DamageError
	return errors.As(err, &damage)
}

// walkSegment calls onBatch for each batch of a segment, and onLegacy for each message of format v0
// or v1. It returns a *segment.DamageError where the file holds neither.
func walkSegment(ctx context.Context, path string, onBatch func(*segment.Cursor) error,
	onLegacy func(legacyEnd)) error {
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
		var damage *segment.DamageError
		if !errors.As(stopped, &damage) {
			return stopped
		}
		end, found, err := readLegacy(f, damage.Position, info.Size())
		if err != nil {
			return err
		} else if !found {
			return stopped
		}
		onLegacy(end)
		position = end.position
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

// A message of format v0 or v1 begins with offset (8 bytes), length (4), CRC (4) and magic (1). The CRC
// covers the magic and all that follows. A compressed message carries the offset of its last record.
const (
	legacyCRCAt     = 12
	legacyMagicAt   = 16
	legacyMinLength = 14
)

// readLegacy reports whether a whole message of format v0 or v1 is at position. The CRC tells it from
// a v2 batch with a corrupt magic byte.
func readLegacy(f io.ReaderAt, position, size int64) (end legacyEnd, found bool, err error) {
	var head [legacyMagicAt + 1]byte
	if size-position < int64(len(head)) {
		return end, false, nil
	}
	if _, err := f.ReadAt(head[:], position); err != nil {
		return end, false, err
	}
	length := int64(binary.BigEndian.Uint32(head[8:]))
	end.position = position + batch.Overhead + length
	if head[legacyMagicAt] > 1 || length < legacyMinLength || end.position > size {
		return end, false, nil
	}
	crc, from := crc32.NewIEEE(), position+legacyMagicAt
	if _, err := io.CopyN(crc, io.NewSectionReader(f, from, end.position-from), end.position-from); err != nil {
		return end, false, err
	}
	end.next, end.last = protocol.Offset(binary.BigEndian.Uint64(head[:]))+1, end.position == size
	return end, crc.Sum32() == binary.BigEndian.Uint32(head[legacyCRCAt:]), nil
}
