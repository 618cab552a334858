package columns

// This file finds the nulls in Debezium's updates that may stand for an unchanged value. PostgreSQL leaves a large one
// out of its log, and for some types Debezium then sends null in place of its placeholder.

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strings"

	"ottla/internal/registry/connect"
	"ottla/internal/registry/jsonschema"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

const (
	unconfirmedName = "_unconfirmed"

	// LeastToastedBytes is the size below which PostgreSQL keeps all values in their row. Its own limit is 2 kB, and
	// this one allows for other encodings.
	LeastToastedBytes = 1000

	// base64Mark is among the Identities of a column for which hasHadBase64 holds. Like a unit, it matches no field.
	base64Mark = unitPrefix + "base64"
)

// MayBeInsert, in a leader's row, marks a record that does not say whether its key had a row before.
const MayBeInsert = "\x00insert"

// LikelyNull, before a field's name in a leader's row, says that its null is real unless it has a rare type.
const LikelyNull = "\x00null:"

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

// hasHadBase64 reports whether PostgreSQL has sent a large value in base64 for a column. That may be text, whose null
// is real, or bytes or bits without a placeholder. The nulls of other strings are real, and cost a commit nothing.
func hasHadBase64(column typed.Field) bool { return slices.Contains(column.Identities, base64Mark) }

// isLargeBase64 is false for hex, which has a placeholder. Without a schema, a numeric is a struct with such a string.
func isLargeBase64(v typed.Value) bool {
	const hex = "0123456789abcdef"
	const digits = hex + "ghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ+/-_="
	if len(v.Bytes) < LeastToastedBytes {
		return slices.ContainsFunc(v.Items, isLargeBase64)
	}
	return len(bytes.TrimLeft(v.Bytes, hex)) > 0 && len(bytes.TrimLeft(v.Bytes, digits)) == 0
}

// lacksPlaceholder reports whether Debezium may have no placeholder for a type: an array, one of pgvector or PostGIS,
// bits or a numeric. Only some arrays have one, and they arrive with the same types as the others.
func (c *Converter) lacksPlaceholder(t typed.Type) bool {
	switch connectName(t) {
	case connect.BitsName:
		return true
	case "io.debezium.data.VariableScaleDecimal": // one that is so large does not fit its column
		return HasIncompleteRows(c.schema)
	}
	return t.Kind == typed.List || (t.Kind == typed.Struct && (position(t, "wkb") >= 0 || position(t, "dimensions") >= 0))
}

// resemblesPlaceholderArray reports whether a type arrives like text[], integer[], bigint[], bytea[], date[], json[] or
// uuid[]. These have a placeholder, unlike the rarer inet[], oid[] and hstore[].
func resemblesPlaceholderArray(t typed.Type) bool {
	if t.Kind != typed.List {
		return false
	}
	element := t.Fields[0].Type
	if name := connectName(element); strings.HasPrefix(name, "io.debezium.") {
		return name == "io.debezium.data.Json" || name == "io.debezium.data.Uuid"
	}
	return slices.Contains([]typed.Kind{typed.String, typed.Binary, typed.Int, typed.Long, typed.Date}, element.Kind)
}

func connectName(t typed.Type) string {
	if t.Connect == nil {
		return ""
	}
	return t.Connect.Name
}

// isDefaultBits reports whether v may stand for null, which Connect's converters replace with a column's default.
func isDefaultBits(v typed.Value, t typed.Type) bool {
	return connectName(t) == connect.BitsName && t.Connect.Default != "" &&
		t.Connect.Default == base64.StdEncoding.EncodeToString(v.Bytes)
}

// noteNulls sets c.nulls. It returns ErrNeedsColumns if a column needs the base64Mark first.
func (c *Converter) noteNulls(r *Record, d *decoded) error {
	if !c.rules.MarksGaps || d.shape.whole {
		return nil
	}
	var suspects []typed.Field
	var unmarked []int
	var likelyNull []string
	for i, v := range d.fields {
		f, at := d.shape.typ.Fields[i], d.mapping.parts[i].at
		isSuspect := c.lacksPlaceholder(f.Type) || hasHadBase64(c.schema.Fields[at])
		if isSuspect && (d.isAbsent(v, f.Type) || isDefaultBits(v, f.Type)) {
			suspects = append(suspects, f)
			if hasHadBase64(c.schema.Fields[at]) || resemblesPlaceholderArray(f.Type) {
				likelyNull = append(likelyNull, f.Name)
			}
		} else if !isSuspect && f.Type.Kind != typed.Binary && f.Type.Connect == nil && isLargeBase64(v) {
			unmarked = append(unmarked, at)
		}
	}
	if suspects == nil && unmarked == nil {
		return nil
	}
	e := c.changeOf(r, d)
	if e.connector == "postgresql" && unmarked != nil {
		c.proposal = clone(c.proposal)
		for _, at := range unmarked {
			if column := &c.proposal.Fields[at]; !hasHadBase64(*column) {
				column.Identities = append(column.Identities, base64Mark)
			}
		}
		return ErrNeedsColumns
	}
	for _, f := range suspects {
		if !e.mayLeaveOut(f) {
			continue
		}
		c.nulls = append(c.nulls, typed.OfBytes([]byte(f.Name)))
		if slices.Contains(likelyNull, f.Name) {
			c.nulls = append(c.nulls, typed.OfBytes([]byte(LikelyNull+f.Name)))
		}
	}
	if e.op == "" && len(c.nulls) > 0 {
		c.nulls = append(c.nulls, typed.OfBytes([]byte(MayBeInsert)))
	}
	return nil
}

// change is what a record says about the change of a database's row. An unwrapped record may leave any part empty.
type change struct {
	connector, op string
	before, after map[string]bool // whether each field has a value
}

func (c *Converter) changeOf(r *Record, d *decoded) change {
	e := change{connector: string(r.Headers.Last("__debezium.context.connectorName"))}
	if d.source == nil {
		c.readFollowed(&e, connect.WithoutNullSchema(r.Value), d.payload)
	} else {
		d.readChange(&e)
	}
	if r.Headers.Last("__debezium.oldkey") != nil { // an update of the primary key arrives as a delete and this insert
		e.op = "u"
	}
	return e
}

// mayLeaveOut reports whether the null of a field may stand for an unchanged value.
func (e *change) mayLeaveOut(f typed.Field) bool {
	// Older versions of Debezium send no headers. Then only a type's name shows the origin of an unwrapped record.
	isNamed := e.connector == "" && e.before == nil && strings.HasPrefix(connectName(f.Type), "io.debezium.")
	mayBePostgres := e.connector == "postgresql" || isNamed
	// If before is more than the key, PostgreSQL has logged all old values, and Debezium has taken them from there.
	isWholeRow := countTrue(e.before) >= max(countTrue(e.after), 2)
	_, isInRow := e.after[f.Name]
	return mayBePostgres && (e.op == "u" || e.op == "") && isInRow && !isWholeRow && !e.before[f.Name]
}

func countTrue(fields map[string]bool) (n int) {
	for _, hasValue := range fields {
		if hasValue {
			n++
		}
	}
	return n
}

// readChange is for a value with a schema.
func (d *decoded) readChange(e *change) {
	present := func(t typed.Type, values []typed.Value) map[string]bool {
		fields := map[string]bool{}
		for i, f := range t.Fields[:min(len(t.Fields), len(values))] {
			fields[f.Name] = !d.isAbsent(values[i], f.Type)
		}
		return fields
	}
	e.after = present(d.shape.typ, d.fields)
	if t := d.reader.Type(); d.shape.opAt >= 0 {
		e.connector, e.op = string(member(t, d.value, "source", "connector").Bytes), string(member(t, d.value, "op").Bytes)
		e.before = present(d.shape.typ, member(t, d.value, "before").Items)
	}
}

// isAbsent allows for Protobuf, in which a null array is empty.
func (d *decoded) isAbsent(v typed.Value, t typed.Type) bool {
	isProtobuf := d.source != nil && d.source.format == schema.Protobuf
	return !v.Valid || (isProtobuf && t.Kind == typed.List && len(v.Items) == 0)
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

// readFollowed is for a value without a schema, which is or contains the row.
func (c *Converter) readFollowed(e *change, value, row []byte) {
	membersOf := func(object []byte) (values map[string][]byte, present map[string]bool) {
		values, present = map[string][]byte{}, map[string]bool{}
		_ = jsonschema.Members(object, &c.arena, func(name, value []byte) { // what is no object has none
			values[string(name)], present[string(name)] = value, string(value) != "null"
		})
		return values, present
	}
	if len(row) < len(value) {
		envelope, _ := membersOf(value)
		source, _ := membersOf(envelope["source"])
		e.connector, e.op = strings.Trim(string(source["connector"]), `"`), strings.Trim(string(envelope["op"]), `"`)
		_, e.before = membersOf(envelope["before"])
	}
	if e.connector == "postgresql" {
		_, e.after = membersOf(row)
	}
}
