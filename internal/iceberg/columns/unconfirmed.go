package columns

// This file finds the nulls in Debezium's updates that may stand for an unchanged value. PostgreSQL leaves a large one
// out of its log, and for some types Debezium then sends null in place of its placeholder.

import (
	"slices"
	"strings"

	"ottla/internal/registry/connect"
	"ottla/internal/registry/jsonschema"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

const unconfirmedName = "_unconfirmed"

// MayBeInsert, in a leader's row, marks a record that does not say whether its key had a row before.
const MayBeInsert = "\x00insert"

// UnconfirmedAt returns the position of the column _unconfirmed, or -1. In a committed row, that lists the fields for
// which the table cannot be sure of the value. In a leader's row, it lists the nulls that the committer must decide.
func UnconfirmedAt(table typed.Type) int {
	return slices.IndexFunc(table.Fields, func(f typed.Field) bool {
		return IsBase(f) && strings.HasPrefix(f.Name, unconfirmedName)
	})
}

// markGaps prepares a row that the committer must complete. It returns false if it has to propose a column for that.
func (c *Converter) markGaps() bool {
	switch {
	case c.unconfirmedAt >= 0 && len(c.nulls) > 0:
		c.row[c.unconfirmedAt] = typed.OfItems(c.nulls)
	case UnconfirmedAt(c.proposal) < 0:
		name := unconfirmedName
		for taken := foldedNames(c.proposal.Fields); taken[name]; {
			name += "_"
		}
		c.proposal = withBaseColumns(c.proposal, column(name, typed.List, column("element", typed.String)))
	}
	return c.unconfirmedAt >= 0
}

// lacksPlaceholder reports whether Debezium has no placeholder for a type: one of pgvector or PostGIS, a string of
// bits, or most arrays. It prefers the structure, because JSON without a schema and Protobuf have no names for them.
func lacksPlaceholder(t typed.Type) bool {
	switch t.Kind {
	case typed.Struct:
		return position(t, "wkb") >= 0 || position(t, "dimensions") >= 0
	case typed.List:
		element := t.Fields[0].Type
		if c := element.Connect; c != nil && strings.HasPrefix(c.Name, "io.debezium.") {
			return !slices.Contains([]string{"io.debezium.data.Json", "io.debezium.data.Uuid"}, c.Name)
		}
		withPlaceholder := []typed.Kind{typed.String, typed.Binary, typed.Int, typed.Long, typed.Date}
		return !slices.Contains(withPlaceholder, element.Kind)
	}
	return t.Connect != nil && t.Connect.Name == "io.debezium.data.Bits"
}

// isWholeRow reports whether the before of an update is more than the key, by the numbers of fields that are not null.
// PostgreSQL has then logged all old values, and Debezium has taken the unchanged ones from there.
func isWholeRow(inBefore, inAfter int) bool { return inBefore >= max(inAfter, 2) }

// noteNulls sets c.nulls for a value with a schema.
func (c *Converter) noteNulls(d *decoded) {
	if len(d.shape.toastable) == 0 || d.fields == nil {
		return
	}
	isEnvelope := d.shape.opAt >= 0
	var before []typed.Value
	if isEnvelope {
		t := d.reader.Type()
		op, connector := d.value.Items[d.shape.opAt], member(t, d.value, "source", "connector")
		before = member(t, d.value, "before").Items
		isUpdate := string(op.Bytes) == "u" && string(connector.Bytes) == "postgresql"
		if !isUpdate || isWholeRow(countValid(before), countValid(d.fields)) {
			return
		}
	}
	for _, i := range d.shape.toastable {
		f := &d.shape.typ.Fields[i]
		hadValue := i < len(before) && !isAbsent(before[i], f.Type, d.source.format)
		if isAbsent(d.fields[i], f.Type, d.source.format) && !hadValue {
			c.nulls = append(c.nulls, typed.OfBytes([]byte(f.Name)))
		}
	}
	if !isEnvelope && len(c.nulls) > 0 {
		c.nulls = append(c.nulls, typed.OfBytes([]byte(MayBeInsert)))
	}
}

func countValid(values []typed.Value) (n int) {
	for i := range values {
		if values[i].Valid {
			n++
		}
	}
	return n
}

// toastableFields returns the positions of the fields that lack a placeholder. Without an envelope, only a type's name
// shows that a value is from Debezium.
func (s *shape) toastableFields() (positions []int) {
	for i, f := range s.typ.Fields {
		isDebeziums := s.opAt >= 0 || (f.Type.Connect != nil && strings.HasPrefix(f.Type.Connect.Name, "io.debezium."))
		if !s.whole && isDebeziums && lacksPlaceholder(f.Type) {
			positions = append(positions, i)
		}
	}
	return positions
}

// isAbsent allows for Protobuf, in which a null array is empty.
func isAbsent(v typed.Value, t typed.Type, format schema.Type) bool {
	return !v.Valid || (format == schema.Protobuf && t.Kind == typed.List && len(v.Items) == 0)
}

// member returns the field at a path of structs, or null.
func member(t typed.Type, v typed.Value, path ...string) typed.Value {
	for _, name := range path {
		at := position(t, name)
		if t.Kind != typed.Struct || at < 0 || !v.Valid {
			return typed.Value{}
		}
		t, v = t.Fields[at].Type, v.Items[at]
	}
	return v
}

// noteFollowedNulls sets c.nulls for an envelope without a schema, whose row has these fields.
func (c *Converter) noteFollowedNulls(value []byte, fields []typed.Value) {
	var names []string
	for i, f := range c.follower.Type().Fields {
		if !fields[i].Valid && lacksPlaceholder(f.Type) {
			names = append(names, f.Name)
		}
	}
	if names == nil {
		return
	}
	envelope, _ := c.membersOf(connect.WithoutNullSchema(value))
	source, _ := c.membersOf(envelope["source"])
	if string(envelope["op"]) != `"u"` || string(source["connector"]) != `"postgresql"` {
		return
	}
	before, _ := c.membersOf(envelope["before"])
	after, nulls := c.membersOf(envelope["after"])
	for _, name := range names {
		if nulls[name] && before[name] == nil && !isWholeRow(len(before), len(after)) {
			c.nulls = append(c.nulls, typed.OfBytes([]byte(name)))
		}
	}
}

// membersOf returns the properties of a JSON object that have a value, and those that are null.
func (c *Converter) membersOf(object []byte) (values map[string][]byte, nulls map[string]bool) {
	values, nulls = map[string][]byte{}, map[string]bool{}
	_ = jsonschema.Members(object, &c.arena, func(name, value []byte) { // what is no object has none
		if string(value) == "null" {
			nulls[string(name)] = true
		} else {
			values[string(name)] = value
		}
	})
	return values, nulls
}
