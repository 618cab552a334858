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

// appendIdentity appends the name of a key's type, and its content.
func appendIdentity(b []byte, d *decoded, arena *typed.Arena) []byte {
	s, name := d.source, ""
	if !d.shape.whole && (s.format != schema.JSON || !s.isOfKeys()) { // there a title is only an annotation
		d.typeName(d.payload)
		name = d.lastName
	}
	b = append(append(append(b, identityTag...), name...), 0)

	// Protobuf's bytes outlast widened, added and renamed fields.
	if s.format == schema.Protobuf || d.misfit != nil || arena.Rounded {
		return append(append(b, '='), d.payload...)
	}
	t, v := d.reader.Type(), d.value
	// The name of a type's only field says nothing, and changes when a database renames the column.
	if name != "" && v.Valid && !slices.ContainsFunc(v.Items[1:], func(v typed.Value) bool { return v.Valid }) {
		return appendContent(b, t.Fields[0].Type, v.Items[0])
	}
	return appendContent(b, t, v)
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
