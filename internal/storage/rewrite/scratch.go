package rewrite

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"ottla/log/batch"
	"ottla/log/compact"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// RemoveScratch removes what jobs and the spool have written in Options.ScratchDir, or in a directory below it.
// Nothing may be using dir. Any other file stays, with the directories above it.
func RemoveScratch(fs vfs.FS, dir string) error {
	entries, err := fs.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		isNumber := strings.Trim(e.Name(), "0123456789") == ""
		switch {
		case e.IsDir() && (isNumber || e.Name() == SpoolDir):
			err = errors.Join(err, RemoveScratch(fs, name))
		case e.Type().IsRegular() && (segment.IsFile(e.Name()) || (isNumber && path.Base(dir) == SpoolDir)):
			err = errors.Join(err, fs.Remove(name))
		}
	}
	_ = fs.Remove(dir + "/") // it fails unless dir is empty, and the slash keeps it from taking a symbolic link
	return err
}

// SpoolDir is the spool's directory in Options.ScratchDir.
const SpoolDir = "spool"

// jobs numbers the scratch directories. The jobs of two leaderships of one partition may overlap.
var jobs atomic.Int64

// scratch presents blocks to package compact as segments. Its directory has one segment and one draft at a
// time.
type scratch struct {
	fs    *scratchFS
	dir   string
	files *segment.Files
	kept  []byte
}

// scratchFS syncs nothing, because nothing in it is needed after a crash and an fsync would compete with
// those of the logs.
type scratchFS struct {
	vfs.FS
	created vfs.File // by the latest call
}

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error     { return nil }
func (unsyncedFile) SyncData() error { return nil }

func (fs *scratchFS) Create(name string) (vfs.File, error) {
	f, err := fs.FS.Create(name)
	if err != nil {
		return nil, err
	}
	fs.created = unsyncedFile{f}
	return fs.created, nil
}

func newScratch(fs vfs.FS, parent string) (*scratch, error) {
	const openFiles = 8
	s := &scratch{fs: &scratchFS{FS: fs}, dir: path.Join(parent, strconv.FormatInt(jobs.Add(1), 10))}
	s.files = segment.NewFiles(s.fs, openFiles)
	if err := s.remove(); err != nil {
		return nil, err
	}
	return s, fs.MkdirAll(s.dir)
}

func (s *scratch) remove() error { return RemoveScratch(s.fs, s.dir) }

// visitor works on a segment whose last batch ends at offset end.
type visitor func(s *segment.Segment, end protocol.Offset) (more bool, err error)

// eachSegment calls visit for the batches of a block that end after offset from. They make one segment,
// or several if their offsets are too far apart for one.
func (s *scratch) eachSegment(block []byte, from protocol.Offset, visit visitor) (more bool, err error) {
	var (
		h         batch.Header
		start     int
		base, end protocol.Offset
	)
	for at := 0; at < len(block); at += h.Size() {
		if err := batch.ParseHeader(block[at:], &h); err != nil {
			return false, err
		}
		if h.NextOffset() <= from {
			start = at + h.Size()
			continue
		}
		if at > start && h.LastOffset()-base > math.MaxInt32 {
			if more, err := s.withSegment(block[start:at], base, end, visit); err != nil || !more {
				return false, err
			}
			start = at
		}
		if end = h.NextOffset(); at == start {
			base = h.BaseOffset
		}
	}
	return s.withSegment(block[start:], base, end, visit)
}

func (s *scratch) withSegment(batches []byte, base, end protocol.Offset, visit visitor) (more bool, err error) {
	seg := segment.Found(s.files, s.dir, base, int64(len(batches)), 0)
	f, err := s.fs.Create(seg.Name())
	if err != nil {
		return false, err
	}
	_, err = f.WriteAt(batches, 0)
	if err = errors.Join(err, f.Close()); err == nil {
		more, err = visit(seg, end)
	}
	seg.Close()
	return more, errors.Join(err, s.fs.Remove(seg.Name()))
}

// clean returns the batches of seg that the pass keeps, which are valid until its next call, and whether
// they differ from the segment's.
func (s *scratch) clean(
	ctx context.Context, pass *compact.Pass, seg *segment.Segment, end protocol.Offset,
) (kept []byte, changed bool, err error) {
	const noIndex = math.MaxInt32
	draft, err := segment.NewDraft(s.files, s.dir, seg.Base(), noIndex)
	if err != nil {
		return nil, false, err
	}
	file := s.fs.created
	defer func() { err = errors.Join(err, draft.Discard()) }()
	if changed, err = pass.Clean(ctx, []*segment.Segment{seg}, end, draft); err != nil || draft.Size() == 0 {
		return nil, changed, err
	}
	s.kept = slices.Grow(s.kept[:0], int(draft.Size()))[:draft.Size()]
	if n, err := file.ReadAt(s.kept, 0); n < len(s.kept) {
		return nil, false, fmt.Errorf("read the compacted batches in %s: %w", s.dir, err)
	}
	return s.kept, changed, nil
}
