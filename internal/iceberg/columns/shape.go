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

func valueShape(t typed.Type, upsert bool) shape {
	s := shape{typ: t, keyed: upsert, opAt: -1, deletedAt: -1}
	if upsert {
		opAt, afterAt := position(t, "op"), position(t, "after")
		hasOrigin := position(t, "before") >= 0 || position(t, "source") >= 0
		if opAt >= 0 && afterAt >= 0 && hasOrigin && t.Fields[opAt].Type.Kind == typed.String {
			s.typ, s.opAt, s.afterAt = t.Fields[afterAt].Type, opAt, afterAt
		}
		s.deletedAt = position(s.typ, "__deleted")
	}
	s.whole = s.typ.Kind != typed.Struct
	return s
}

func keyShape(t typed.Type) shape {
	s := shape{typ: typed.Type{Kind: typed.Struct}, whole: t.Kind != typed.Struct}
	for i, f := range asStruct(withFormerNames(t, nil)).Fields {
		if i > 0 && !strings.HasPrefix(f.Identities[0], "name:") {
			break // _extra or _raw, which the column key makes needless
		}
		f.Name, f.Identities = "key_"+f.Name, slices.Clone(f.Identities)
		for i := range f.Identities {
			f.Identities[i] = keyPrefix + f.Identities[i]
		}
		s.typ.Fields = append(s.typ.Fields, f)
	}
	return s
}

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

// HasKeyColumns reports whether a table has met a key with a schema.
func HasKeyColumns(schema typed.Type) bool {
	return slices.ContainsFunc(schema.Fields, func(f typed.Field) bool {
		return len(f.Identities) > 0 && strings.HasPrefix(f.Identities[len(f.Identities)-1], keyPrefix)
	})
}
