package columns

import (
	"fmt"
	"slices"
	"strings"

	"ottla/internal/registry/typed"
)

// keyPrefix begins the identities of the columns of a key's fields.
const keyPrefix = "key:"

// shape says which part of a decoded key or value becomes columns. A position is -1 if there is no such field.
type shape struct {
	typ   typed.Type // of that part
	whole bool       // the part is no struct, and is one column

	keyed         bool // it is the value of an upsert table
	opAt, afterAt int  // in Debezium's envelope
	deletedAt     int  // in the part: the flag of Debezium's ExtractNewRecordState
}

func valueShape(t typed.Type, upsert bool) (shape, error) {
	s := shape{typ: t, keyed: upsert, opAt: -1}
	if upsert && isChangeEvent(t) {
		s.opAt, s.afterAt = position(t, "op"), position(t, "after")
		s.typ = t.Fields[s.afterAt].Type
	}
	s.whole, s.deletedAt = s.typ.Kind != typed.Struct, position(s.typ, "__deleted")
	if s.opAt >= 0 && s.typ.Unit == typed.JSON {
		return s, fmt.Errorf("the change event's schema gives after no fields, or has more than %d in all", typed.MaxFields)
	}
	return s, nil
}

// isChangeEvent recognizes Debezium's envelope. That for MongoDB has its documents as strings.
func isChangeEvent(t typed.Type) bool {
	field := func(name string) typed.Type {
		if at := position(t, name); at >= 0 {
			return t.Fields[at].Type
		}
		return typed.Type{}
	}
	isObject := func(name string) bool { return field(name).Kind == typed.Struct || field(name).Unit == typed.JSON }
	hasRow := isObject("after") && (isObject("source") || isObject("before"))
	hasDocument := field("after").Kind == typed.String && position(field("source"), "connector") >= 0
	return field("op").Kind == typed.String && (hasRow || hasDocument)
}

func keyShape(t typed.Type) shape {
	s := shape{typ: typed.Type{Kind: typed.Struct}, whole: t.Kind != typed.Struct}
	for i, f := range asStruct(withFormerNames(t, nil)).Fields {
		if i > 0 && !isDeclared(f) {
			break // the column key has all bytes
		}
		f.Name, f.Identities = "key_"+f.Name, slices.Clone(f.Identities)
		for i := range f.Identities {
			f.Identities[i] = keyPrefix + f.Identities[i]
		}
		s.typ.Fields = append(s.typ.Fields, f)
	}
	return s
}

// isDeclared is false for the fields that a Reader adds to a struct, such as _extra and _raw.
func isDeclared(f typed.Field) bool { return strings.HasPrefix(f.Identities[0], "name:") }

// neverDeletes reports whether the shape is of an upsert table's values, and none of their fields can remove a key.
func (s *shape) neverDeletes() bool { return s.keyed && s.opAt < 0 && s.deletedAt < 0 }

// fields returns the values of the columns, or that the value deletes its key.
func (s *shape) fields(v typed.Value) (fields []typed.Value, deletes bool, _ error) {
	if s.keyed && s.opAt >= 0 && v.Valid {
		op := v.Items[s.opAt].Bytes
		if string(op) == "d" {
			return nil, true, nil
		}
		v = v.Items[s.afterAt]
		if !v.Valid {
			return nil, false, fmt.Errorf("the change event with op %.20q has no row in its field after", op)
		}
	}
	switch {
	case !v.Valid:
		return nil, s.keyed, nil
	case s.whole:
		return []typed.Value{v}, false, nil
	case s.keyed && s.deletedAt >= 0:
		flag := &v.Items[s.deletedAt]
		deletes = flag.Int == 1 || string(flag.Bytes) == "true"
	}
	return v.Items[:len(s.typ.Fields)], deletes, nil
}

// isKeyColumn reports whether a table's column holds a field of keys.
func isKeyColumn(f typed.Field) bool {
	return !IsBase(f) && strings.HasPrefix(f.Identities[len(f.Identities)-1], keyPrefix)
}
