package typed

import "math"

// Value is a value of a Type that its user knows. The zero Value is null.
type Value struct {
	Valid bool
	Int   int64
	Bytes []byte
	Items []Value
}

// OfInt returns an integer, a date or a timestamp.
func OfInt(i int64) Value { return Value{Valid: true, Int: i} }

// OfBool returns a boolean.
func OfBool(b bool) Value {
	if b {
		return OfInt(1)
	}
	return OfInt(0)
}

// OfFloat returns a float or a double.
func OfFloat(f float64) Value { return OfInt(int64(math.Float64bits(f))) }

// OfBytes returns a string, a binary or a decimal.
func OfBytes(b []byte) Value { return Value{Valid: true, Bytes: b} }

// OfItems returns a struct, a list or a map.
func OfItems(items []Value) Value { return Value{Valid: true, Items: items} }

// Float is the inverse of OfFloat.
func (v *Value) Float() float64 { return math.Float64frombits(uint64(v.Int)) }

// SetFloat is OfFloat in place.
func (v *Value) SetFloat(f float64) { v.Valid, v.Int = true, int64(math.Float64bits(f)) }
