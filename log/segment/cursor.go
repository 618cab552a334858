package segment

import (
	"errors"
	"fmt"
	"io"

	"ottla/log/batch"
	"ottla/protocol"
)

// CorruptionError says where the bytes of a segment stop being batches, and why.
type CorruptionError struct {
	Name     string
	Position int64
	Offset   protocol.Offset // that should come there; NoOffset if that is not known
	Err      error
}

func (e *CorruptionError) Error() string {
	if e.Offset < 0 {
		return fmt.Sprintf("%s: position %d: %v", e.Name, e.Position, e.Err)
	}
	return fmt.Sprintf("%s: position %d, offset %d: %v", e.Name, e.Position, e.Offset, e.Err)
}

// Short tells whether the file merely ends too early: what a process leaves that died while it wrote.
func (e *CorruptionError) Short() bool { return errors.Is(e.Err, io.ErrUnexpectedEOF) }

func (e *CorruptionError) Unwrap() error { return e.Err }

// MaybeBefore tells whether it may be the batch before that is corrupt.
func (e *CorruptionError) MaybeBefore() bool {
	var epoch *epochError
	return errors.As(e.Err, &epoch)
}

// Cursor walks the headers of the batches in a range of a file. It allocates nothing until it meets corruption. Close
// it.
type Cursor struct {
	Header   batch.Header // of the batch that Next moved to
	Position int64        // where that batch begins

	h         *Handle
	next, end int64
	buf       *buffer
	window    *window // if set, the latest read is here and not in buf
	from      int64   // position of the latest read
	have      int     // its size
}

// Start walks from the batch that begins at from up to the byte at end. The cursor borrows h: it stays pinned by the caller.
func (c *Cursor) Start(h *Handle, from, end int64) {
	*c = Cursor{h: h, next: from, end: end, buf: takeBuffer()}
}

// Close gives the cursor's buffer back.
func (c *Cursor) Close() {
	if c.buf != nil {
		c.buf.free()
		c.buf, c.window, c.have = nil, nil, 0
	}
}

// Next moves to the following batch; false at the end. What is not a whole batch is a *CorruptionError; another error
// comes from the file.
func (c *Cursor) Next() (bool, error) {
	if c.next >= c.end {
		return false, nil
	}
	head, err := c.bytes()
	if err != nil {
		return false, err
	}
	if err := batch.ParseHeader(head, &c.Header); err != nil {
		return false, c.corruption(err)
	}
	if int64(c.Header.Size()) > c.end-c.next {
		return false, c.corruption(io.ErrUnexpectedEOF)
	}
	c.Position = c.next
	c.next += int64(c.Header.Size())
	return true, nil
}

// bytes is the header's bytes of the batch at next.
func (c *Cursor) bytes() ([]byte, error) {
	if c.end-c.next < batch.HeaderSize {
		return nil, c.corruption(io.ErrUnexpectedEOF)
	}
	if c.hasNextHeader() {
		return c.data()[c.next-c.from:], nil
	}
	c.from, c.window, c.have = c.next, nil, 0
	n := int(min(bufferSize, c.end-c.next))
	if err := readFull(c.h, c.buf[:n], c.next); err != nil {
		if err == io.ErrUnexpectedEOF {
			err = c.corruption(err)
		}
		return nil, err
	}
	c.have = n
	return c.buf[:n], nil
}

// data returns the latest read.
func (c *Cursor) data() []byte {
	if c.window != nil {
		return c.window[:c.have]
	}
	return c.buf[:c.have]
}

func (c *Cursor) hasNextHeader() bool {
	return c.have > 0 && c.next-c.from+batch.HeaderSize <= int64(c.have)
}

// readAhead fills w from the next batch on, and reports whether it could. If not, Next reads for
// itself, and so fails only at the batch that is unreadable.
func (c *Cursor) readAhead(w *window) bool {
	n := int(min(windowSize, c.end-c.next))
	c.from, c.window, c.have = c.next, nil, 0
	if readFull(c.h, w[:n], c.next) != nil {
		return false
	}
	c.window, c.have = w, n
	return true
}

// Batch reads the whole batch that Next moved to, into b if it is large enough.
func (c *Cursor) Batch(b []byte) ([]byte, error) {
	n := c.Header.Size()
	if cap(b) < n {
		b = make([]byte, n) // no more than the file holds: Next has seen its end
	}
	b = b[:n]
	if at := c.Position - c.from; at+int64(n) <= int64(c.have) { // it was read with its header
		copy(b, c.data()[at:])
		return b, nil
	}
	if err := readFull(c.h, b, c.Position); err != nil {
		return nil, err
	}
	return b, nil
}

// Corrupt returns a *CorruptionError for the batch that Next moved to.
func (c *Cursor) Corrupt(reason error) error {
	return &CorruptionError{Name: c.h.slot.name, Position: c.Position, Offset: protocol.NoOffset, Err: reason}
}

func (c *Cursor) corruption(err error) error {
	return &CorruptionError{Name: c.h.slot.name, Position: c.next, Offset: protocol.NoOffset, Err: err}
}
