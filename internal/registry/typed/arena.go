package typed

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"
)

// MaxValues bounds an Arena, because a few bytes of a payload can stand for many values.
const MaxValues = 1 << 19

// ErrTooManyValues is the error of an Arena that is full.
var ErrTooManyValues = errors.New("the record has too many values for a table's row")

// Arena holds the values of one record at a time. The zero Arena is ready for use.
type Arena struct {
	// Lenient has a Reader take a value that its type cannot hold for null. The payload must be valid, unless
	// it is JSON, whose Reader then also passes over the properties that the schema forbids.
	Lenient bool
	// Rounded is set by Timestamp when it drops digits. The identities of stored keys depend on it.
	Rounded bool
	// Inexact is set by a Reader whose value is only the nearest that its type holds, or lacks a repeated name's
	// earlier values.
	Inexact bool

	block []Value
	used  int // in all blocks since Reset
	bytes []byte
	text  int   // see CountText
	order []int // scratch space of Distinct
}

// Values returns n nulls, which stay valid until Reset.
func (a *Arena) Values(n int) ([]Value, error) {
	if n > MaxValues-a.used {
		return nil, ErrTooManyValues
	}
	if n > cap(a.block)-len(a.block) {
		a.block = make([]Value, 0, min(max(n, 2*cap(a.block), 64), MaxValues-a.used))
	}
	start := len(a.block)
	a.block, a.used = a.block[:start+n], a.used+n
	return a.block[start : start+n : start+n], nil
}

// Used returns the number of values since Reset.
func (a *Arena) Used() int { return a.used }

// Grow returns items, which is nil or from the arena, with n more nulls. Spare capacity counts towards MaxValues.
func (a *Arena) Grow(items []Value, n int) ([]Value, error) {
	length := len(items) + n
	if length <= cap(items) {
		return items[:length], nil
	}
	grown, err := a.Values(max(length, 2*cap(items)))
	if err != nil {
		return nil, err
	}
	copy(grown, items)
	return grown[:length], nil
}

// Bytes returns n bytes of any content, which stay valid until Reset. The caller bounds n.
func (a *Arena) Bytes(n int) []byte {
	if n > cap(a.bytes)-len(a.bytes) {
		a.bytes = make([]byte, 0, max(n, 2*cap(a.bytes), 256))
	}
	start := len(a.bytes)
	a.bytes = a.bytes[:start+n]
	return a.bytes[start : start+n : start+n]
}

// Timestamp returns a time in whole microseconds, without its zone.
func (a *Arena) Timestamp(t time.Time) Value {
	rounds := t.Nanosecond()%1000 != 0
	_, offset := t.Zone()
	a.Rounded, a.Inexact = a.Rounded || rounds, a.Inexact || rounds || offset != 0
	return OfInt(t.UnixMicro())
}

// CountText adds to the bytes of text that were made for the record, and returns their sum.
func (a *Arena) CountText(n int) int {
	a.text += n
	return a.text
}

// AppendBytes is append with the arena's memory.
func (a *Arena) AppendBytes(b []byte, more ...byte) []byte {
	if length := len(b) + len(more); length > cap(b) {
		b = append(a.Bytes(max(length, 2*cap(b)))[:0], b...)
	}
	return append(b, more...)
}

// Distinct removes from the items of a map each entry whose key occurs again later. It works in place.
func (a *Arena) Distinct(items []Value) []Value {
	byKey := func(i, j int) int {
		return cmp.Or(cmp.Compare(items[i].Int, items[j].Int), bytes.Compare(items[i].Bytes, items[j].Bytes))
	}
	a.order = a.order[:0]
	for i := 0; i < len(items); i += 2 {
		a.order = append(a.order, i)
	}
	slices.SortFunc(a.order, func(i, j int) int { return cmp.Or(byKey(i, j), i-j) })
	for i := 1; i < len(a.order); i++ {
		items[a.order[i-1]].Valid = byKey(a.order[i-1], a.order[i]) != 0
	}
	kept := items[:0]
	for i := 0; i < len(items); i += 2 {
		if items[i].Valid {
			kept = append(kept, items[i], items[i+1])
		}
	}
	return slices.Clip(kept)
}

// Reset frees the values for the next record.
func (a *Arena) Reset() {
	clear(a.block)
	a.Lenient, a.Inexact, a.text = false, false, 0
	a.block, a.used, a.bytes = a.block[:0], 0, a.bytes[:0]
}
