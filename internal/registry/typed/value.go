package typed

import (
	"errors"
	"math"
)

// Value is a value of a Type that its user knows. The zero Value is null.
type Value struct {
	Valid bool
	Int   int64
	Bytes []byte
	Items []Value
}

// OfInt returns a boolean, an integer, a date or a timestamp.
func OfInt(i int64) Value { return Value{Valid: true, Int: i} }

// OfFloat returns a float or a double.
func OfFloat(f float64) Value { return OfInt(int64(math.Float64bits(f))) }

// OfBytes returns a string, a binary or a decimal.
func OfBytes(b []byte) Value { return Value{Valid: true, Bytes: b} }

// OfItems returns a struct, a list or a map.
func OfItems(items []Value) Value { return Value{Valid: true, Items: items} }

// Float is the inverse of OfFloat.
func (v *Value) Float() float64 { return math.Float64frombits(uint64(v.Int)) }

// MaxValues bounds an Arena, because a few bytes of a payload can stand for many values.
const MaxValues = 1 << 19

// ErrTooManyValues is the error of an Arena that is full.
var ErrTooManyValues = errors.New("the record has too many values for a table's row")

// Arena holds the values of one record at a time. The zero Arena is ready for use.
type Arena struct {
	block []Value
	used  int // in all blocks since Reset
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

// Reset frees the values for the next record.
func (a *Arena) Reset() {
	clear(a.block)
	a.block, a.used = a.block[:0], 0
}
