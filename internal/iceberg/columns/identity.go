package columns

// This file encodes a key that names or carries a schema, so that it stays the same when that gets a new version.
// Tables store the hashes of these identities, so they must not change in later releases.

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

// identityTag keeps identities apart from the keys that are compared by their bytes. No text begins with it.
const identityTag = "\xffkey:"

// keyTypeName returns the name that tells a key from one of another type with the same fields.
func (d *decoded) keyTypeName() string {
	titleIsAnnotation := d.source.format == schema.JSON && d.source.isOfKeys()
	if d.shape.whole || titleIsAnnotation {
		return ""
	}
	d.typeName(d.payload)
	return d.lastName
}

// appendIdentity appends the name of a key's type, and its content.
func appendIdentity(b []byte, typeName string, d *decoded, arena *typed.Arena) []byte {
	b = append(append(append(b, identityTag...), typeName...), 0)

	// Protobuf's bytes outlast widened, added and renamed fields.
	if d.source.format == schema.Protobuf || d.misfit != nil || arena.Rounded {
		return append(append(b, '='), d.payload...)
	}
	return appendContent(b, d.reader.Type(), d.value)
}

func appendContent(b []byte, t typed.Type, v typed.Value) []byte {
	if !v.Valid {
		return append(b, "null"...)
	}
	switch t.Kind {
	case typed.String, typed.Binary:
		return appendSized(b, v.Bytes)
	case typed.Float, typed.Double:
		return strconv.AppendFloat(b, v.Float(), 'f', -1, 64)
	case typed.Decimal:
		digits, scale := typed.AppendDigits(nil, v.Bytes), t.Scale
		for scale > 0 && len(digits) > 1 && bytes.HasSuffix(digits, []byte("0")) {
			digits, scale = digits[:len(digits)-1], scale-1
		}
		b = append(b, digits...)
		if scale == 0 || string(digits) == "0" {
			return b
		}
		return strconv.AppendInt(append(b, 'e'), int64(-scale), 10)
	case typed.Struct:
		return appendFields(b, t, v)
	case typed.List, typed.Map:
		b = append(b, '[')
		for i, item := range v.Items {
			b = append(appendContent(b, t.Fields[i%len(t.Fields)].Type, item), ',')
		}
		return append(b, ']')
	}
	return strconv.AppendInt(b, v.Int, 10)
}

// appendFields sorts the fields by name, and leaves out those that are null.
func appendFields(b []byte, t typed.Type, v typed.Value) []byte {
	var order []int
	for i := range t.Fields {
		if v.Items[i].Valid {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(i, j int) int { return cmp.Compare(t.Fields[i].Name, t.Fields[j].Name) })
	b = append(b, '{')
	for _, i := range order {
		b = append(appendSized(b, t.Fields[i].Name), '=')
		b = append(appendContent(b, t.Fields[i].Type, v.Items[i]), ',')
	}
	return append(b, '}')
}

func appendSized[T string | []byte](b []byte, text T) []byte {
	return append(append(strconv.AppendInt(b, int64(len(text)), 10), ':'), text...)
}
