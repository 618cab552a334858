package thrift

import (
	"encoding/binary"
	"errors"
)

const maxDepth = 16

// Value is a well-formed encoded value. Methods return zero if it is absent or of another kind.
type Value struct {
	kind    Kind
	encoded []byte // goes on past the value's end
}

// Parse splits off the struct at the start of b. It accepts what an Encoder can write.
func Parse(b []byte) (v Value, rest []byte, err error) {
	rest, ok := skip(Struct, b, 0)
	if !ok {
		return v, nil, errors.New("malformed Thrift struct")
	}
	return Value{Struct, b}, rest, nil
}

// skip returns what follows the value at the start of b.
func skip(kind Kind, b []byte, depth int) (rest []byte, ok bool) {
	if len(b) == 0 || depth > maxDepth {
		return nil, false
	}
	switch kind {
	case kindTrue, kindFalse:
		return b, true
	case I32, kindI64:
		_, n := binary.Uvarint(b)
		return b[max(n, 0):], n > 0
	case Binary:
		if size, n := binary.Uvarint(b); n > 0 && size <= uint64(len(b)-n) {
			return b[n+int(size):], true
		}
	case kindList:
		of, size, items, ok := listHeader(b)
		for ; ok && size > 0; size-- {
			items, ok = skip(of, items, depth+1)
		}
		return items, ok
	case Struct:
		for ok = true; ok && len(b) > 0; b, ok = skip(Kind(b[0]&15), b[1:], depth+1) {
			if b[0]>>4 == 0 {
				return b[1:], b[0] == 0
			}
		}
	}
	return nil, false
}

func listHeader(b []byte) (of Kind, size uint64, items []byte, ok bool) {
	of, size, items = Kind(b[0]&15), uint64(b[0]>>4), b[1:]
	if size == longList {
		var n int
		if size, n = binary.Uvarint(items); n <= 0 {
			return 0, 0, nil, false
		}
		items = items[n:]
	}
	return of, size, items, of > kindFalse
}

// Field returns a field of a struct.
func (v Value) Field(id int) Value {
	for b, at := v.encoded, 0; v.kind == Struct && b[0] != 0; {
		field := Value{Kind(b[0] & 15), b[1:]}
		if at += int(b[0] >> 4); at == id {
			return field
		}
		b, _ = skip(field.kind, field.encoded, 0)
	}
	return Value{}
}

// Items returns the items of a list.
func (v Value) Items() []Value {
	if v.kind != kindList {
		return nil
	}
	of, size, b, _ := listHeader(v.encoded)
	items := make([]Value, size)
	for i := range items {
		items[i] = Value{of, b}
		b, _ = skip(of, b, 0)
	}
	return items
}

// Present reports whether the struct had the field.
func (v Value) Present() bool { return v.kind != 0 }

// Bool returns a boolean.
func (v Value) Bool() bool { return v.kind == kindTrue }

// Int returns an integer of either width.
func (v Value) Int() (i int64) {
	if v.kind == I32 || v.kind == kindI64 {
		i, _ = binary.Varint(v.encoded)
	}
	return i
}

// Bytes returns text or bytes.
func (v Value) Bytes() []byte {
	if v.kind != Binary {
		return nil
	}
	size, n := binary.Uvarint(v.encoded)
	return v.encoded[n:][:size]
}
