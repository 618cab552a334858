package segment

import (
	"errors"
	"fmt"

	"ottla/log/batch"
	"ottla/protocol"
)

// Draft is the new content of one or more neighbouring segments, written by compaction under the first one's base offset and CleanedSuffix. It belongs to one goroutine, which
// ends it with Replace, Discard or Abandon. Its index entries are in memory until then.
type Draft struct {
	// Schedule is called for each span that has reached the page cache, and may send it on to the disk with write.
	// If it is nil, Sync writes the whole file at once.
	Schedule func(span Span, write func(Span) error) error

	s        *Segment
	h        *Handle
	buf      []byte // whole batches that are not in the file yet
	written  int64
	trailer  []byte // see Drop
	interval int64
	err      error // of the file
}

// draftBuffer is how many bytes gather before they are written.
const draftBuffer = 512 << 10

var errUnaddressable = errors.New("compacted segment exceeds the size or offset range of a segment")

// NewDraft creates the file, in the place of one that a failed attempt has left. interval is index.interval.bytes.
func NewDraft(files *Files, dir string, base protocol.Offset, interval int64) (*Draft, error) {
	s := newSegment(files, dir, base)
	s.log.name += cleanedSuffix
	s.timestamps.known, s.offsets.held, s.times.held = true, true, true
	s.startIndexes()
	h, err := s.log.create()
	if err != nil {
		return nil, err
	}
	return &Draft{s: s, h: h, interval: interval}, nil
}

// Size is the bytes that the segment would have.
func (d *Draft) Size() int64 { return d.s.Size() }

// Add appends the one batch b, which lies behind what was added before.
func (d *Draft) Add(b []byte) error {
	var h batch.Header
	if err := batch.ParseHeader(b, &h); err != nil {
		return err
	}
	if !d.s.Fits(int64(len(b)), h.LastOffset()) {
		return fmt.Errorf("%s: %d bytes, offset %d: %w", d.s.Name(), d.s.Size()+int64(len(b)), h.LastOffset(), errUnaddressable)
	}
	d.buf, d.trailer = append(d.buf, b...), d.trailer[:0]
	d.s.Added(&h, d.interval)
	if len(d.buf) < draftBuffer {
		return nil
	}
	return d.write()
}

// Drop says that the batch h, which lies behind what was added before, is not copied. If nothing is
// added after it, the file ends with its bare header, the trailer, until Replace has removed the old
// segments: after a crash, the last offset in the file tells which segments it replaces.
func (d *Draft) Drop(h *batch.Header) { d.trailer = batch.AppendEmpty(d.trailer[:0], h) }

func (d *Draft) write() error {
	if _, d.err = d.h.file.WriteAt(d.buf, d.written); d.err != nil {
		return d.err
	}
	span := Span{From: d.written, To: d.written + int64(len(d.buf))}
	d.written, d.buf = span.To, d.buf[:0]
	if d.Schedule != nil {
		d.err = d.Schedule(span, d.h.WriteBack)
	}
	return d.err
}

// Sync makes the content durable. Nothing may be added after it.
func (d *Draft) Sync() error {
	d.buf = append(d.buf, d.trailer...)
	if err := d.write(); err != nil {
		return err
	}
	d.err = d.h.file.Sync()
	return d.err
}

// Err is the error of the file that Add or Sync has met: it says more of the disk than of the records.
func (d *Draft) Err() error { return d.err }

// Discard removes the file. One that does not exist any more is no error: its directory may have been deleted.
func (d *Draft) Discard() error {
	d.close()
	if err := d.s.log.files.fs.Remove(d.s.log.name); err != nil && !notExist(err) {
		return err
	}
	return nil
}

// Abandon gives the file up and leaves its name alone: the directory may be gone, or another of the same name.
func (d *Draft) Abandon() { d.close() }

func (d *Draft) close() {
	d.s.log.retire()
	d.h.Release()
}
