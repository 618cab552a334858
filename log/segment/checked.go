package segment

import (
	"fmt"
	"math"

	"ottla/log/batch"
	"ottla/protocol"
)

// Limits is what a segment's log knows about the offsets in it.
type Limits struct {
	End        protocol.Offset // no record is at or past it
	Contiguous bool            // offsets have no gaps, because the log was never compacted
}

// noLimits is for a walk that can compare batches only with each other.
var noLimits = Limits{End: math.MaxInt64}

// CheckedCursor walks batches as Cursor does, but moves only to intact ones. The CRC proves a batch's
// length and contents. Its base offset is outside the CRC, so its neighbors have to prove it: a batch
// starts where the previous one ends, or follows a compaction gap and ends before the next one starts.
// The leader epoch is not checked. The caller must close the cursor.
type CheckedCursor struct {
	Header   batch.Header
	Position int64
	Bytes    []byte // the whole batch, valid until the next move; a later Start reuses the memory

	cursor  Cursor
	segment *Segment
	limits  Limits
	next    protocol.Offset // where the previous batch ends

	window    *window // a later Start reuses it
	aheadFrom int64   // the position from which small batches are read into window
}

// A walk that has passed aheadAfter bytes reads windowSize bytes at once, while its batches are smaller than
// smallBatch. That spares about two system calls for each bufferSize bytes, or for each batch.
const aheadAfter, windowSize, smallBatch = 32 << 10, 128 << 10, 32 << 10

type window [windowSize]byte

// Start walks s from a boundary that is known to be right, up to the byte at end. It borrows h.
func (c *CheckedCursor) Start(s *Segment, h *Handle, from Boundary, end int64, limits Limits) {
	c.segment, c.limits, c.next = s, limits, from.Offset
	c.aheadFrom = from.Position + aheadAfter
	c.cursor.Start(h, from.Position, end)
}

// Close gives the cursor's buffer back.
func (c *CheckedCursor) Close() {
	c.cursor.Close()
	c.cursor.h, c.segment = nil, nil
}

// Next moves to the following batch, and returns false at the end. Corruption is a *CorruptionError whose
// Offset is the first offset that cannot be trusted. Any other error comes from the file.
func (c *CheckedCursor) Next() (bool, error) {
	c.readAhead()
	more, err := c.cursor.Next()
	if more {
		err = c.check()
	}
	if corrupt, ok := err.(*CorruptionError); ok {
		corrupt.Offset = c.next
	}
	if err != nil || !more {
		return false, err
	}
	c.Header, c.Position, c.next = c.cursor.Header, c.cursor.Position, c.cursor.Header.NextOffset()
	return true, nil
}

func (c *CheckedCursor) readAhead() {
	at := &c.cursor
	if at.next < c.aheadFrom || at.end-at.next <= bufferSize || at.Header.Size() >= smallBatch || at.hasNextHeader() {
		return
	}
	if c.window == nil {
		c.window = new(window)
	}
	if !at.readAhead(c.window) {
		c.aheadFrom = at.next + windowSize
	}
}

func (c *CheckedCursor) check() error {
	h := &c.cursor.Header
	b, err := c.cursor.Batch(c.Bytes)
	if err != nil {
		return err
	}
	c.Bytes = b
	switch {
	case !batch.CheckCRC(b):
		return c.cursor.Corrupt(errCRC)
	case h.BaseOffset < c.next, h.BaseOffset > c.next && c.limits.Contiguous, h.NextOffset() > c.limits.End:
		return c.cursor.Corrupt(&orderError{h.BaseOffset, c.next})
	case h.BaseOffset == c.next:
		return nil
	}
	following, err := c.segment.offsetAt(c.cursor.h, c.cursor.next, c.limits)
	if err == nil && following < h.NextOffset() {
		return c.cursor.Corrupt(fmt.Errorf("batch has offsets %d to %d, but the next one starts at %d",
			h.BaseOffset, h.LastOffset(), following))
	}
	return err
}

// offsetAt returns the base offset that the batch at position claims, or limits.End at the segment's end.
func (s *Segment) offsetAt(h *Handle, position int64, limits Limits) (protocol.Offset, error) {
	header, found, err := s.headerAt(h, position)
	if !found {
		return limits.End, err
	}
	return header.BaseOffset, nil
}

// headerAt reads one header, unchecked. found is false at the segment's end and after an error.
func (s *Segment) headerAt(h *Handle, position int64) (header batch.Header, found bool, err error) {
	var c Cursor
	c.Start(h, position, s.Size())
	defer c.Close()
	found, err = c.Next()
	return c.Header, found, err
}

// Holds is the quick proof that a read from offset starts at position: the batch there claims the
// offset, and ends exactly where the next one starts. It returns that batch's boundary. If ok is false,
// only a walk over the earlier batches can tell a gap from corruption.
func (s *Segment) Holds(h *Handle, position int64, offset protocol.Offset, limits Limits) (at Boundary, ok bool) {
	header, found, _ := s.headerAt(h, position) // the walk meets the error again
	if !found || header.BaseOffset > offset || header.LastOffset() < offset {
		return Boundary{}, false
	}
	following, err := s.offsetAt(h, position+int64(header.Size()), limits)
	return Boundary{header.BaseOffset, position}, err == nil && following == header.NextOffset()
}
