package batch

import (
	"encoding/binary"
	"errors"

	"ottla/protocol"
)

// Checker judges the content of records while Validate reads them, so that a batch is decompressed only once.
type Checker interface {
	// Check returns nil, ErrUndecided, or the reason why a record is refused. It must neither wait nor keep its
	// arguments, and may be asked about a record more than once.
	Check(key, value []byte, headers Headers) error
}

// ErrUndecided says that a Checker cannot judge a record yet. Validate shows it the remaining records, and
// then returns ErrUndecided too.
var ErrUndecided = errors.New("the records cannot be checked yet")

// maxChecked bounds a compressed record that a Checker is to see, because it has to be in memory in one piece.
const maxChecked = 16 << 20

var errTooLongToCheck = protocol.InvalidRecordf(
	"the record decompresses to more than %d bytes, and cannot be checked", maxChecked)

// checkSkimmed shows a Checker records that skim has accepted.
func checkSkimmed(b []byte, c Checker) error {
	var rejected rejections
	for i := int32(0); len(b) > 0; i++ {
		var key, value []byte
		key, value, b = cutGlimpsed(b)
		if reason := c.Check(key, value, Headers{}); reason != nil {
			rejected.refuse(i, reason)
		}
	}
	return rejected.err()
}

// cutGlimpsed returns the key and value of a record that glimpse has accepted, and what follows it.
func cutGlimpsed(b []byte) (key, value, rest []byte) {
	length, _, n := short(uint64(binary.LittleEndian.Uint16(b)))
	r, rest := b[n:n+length>>1], b[n+length>>1:]
	_, head, n1 := short(binary.LittleEndian.Uint64(r) >> 8)
	_, head, n2 := short(head)
	size, _, n3 := short(head)
	at := 1 + n1 + n2 + n3
	if size != null {
		key = r[at : at+size>>1]
		at += size >> 1
	}
	if size, _, n = short(uint64(binary.LittleEndian.Uint16(r[at:]))); size != null {
		value = r[at+n : len(r)-1]
	}
	return key, value, rest
}

// gather reads a record that the window does not hold. Its buffer grows with the bytes that really arrive.
func (w *walker) gather(size int, h *Header, rec *Record) error {
	if w.gathered == nil {
		w.gathered = buffers.Get().(*[]byte)
	}
	b := (*w.gathered)[:0]
	for len(b) < size && len(w.rest) > 0 {
		n := min(size-len(b), len(w.rest))
		if len(b)+n > cap(b) {
			b = grow(b, 0, len(b)+n, size)
		}
		b, w.rest = append(b, w.rest[:n]...), w.rest[n:]
		if err := w.fill(1); err != nil {
			return err
		}
	}
	*w.gathered = b
	_, err := parseRecord(b, h, rec)
	return err
}

// show shows a Checker the record that next has read.
func (w *walker) show(c Checker, rec *Record) error {
	if w.skipped {
		return errTooLongToCheck
	}
	return c.Check(rec.Key, rec.Value, rec.Headers)
}
