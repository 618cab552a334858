package jsonschema

// This file reads JSON objects that have no schema, into the columns that a table has so far.

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"ottla/internal/registry/connect"
	"ottla/internal/registry/typed"
)

// A followed object gets no further column beyond one of these widths, nor any beyond typed.MaxFields in all. The last
// of those are reserved for the top level, so that one large field does not take them from all others.
const maxTopLevelWidth, maxNestedWidth, reservedFields = 500, 128, 250

// Follower reads objects whose type follows from the records so far. A value that has no column, or does not fit it,
// goes to the field _extra of the nearest object. It is not safe for concurrent use.
type Follower struct {
	root   *column
	fixed  []int32
	fields int // at all levels
}

// NewFollower returns a reader for a struct that has no fields _extra. The fields with the ids fixed cannot widen.
func NewFollower(t typed.Type, fixed []int32) *Follower {
	f := &Follower{fixed: fixed, fields: countColumns(t)}
	f.root = f.column(typed.Field{Type: t}, 0)
	return f
}

// countColumns includes each struct's _extra.
func countColumns(t typed.Type) (n int) {
	for _, f := range t.Fields {
		n += 1 + countColumns(f.Type)
	}
	if t.Kind == typed.Struct {
		n++
	}
	return n
}

func (f *Follower) column(field typed.Field, depth int) *column {
	t := field.Type
	c := &column{typ: t, followed: true}
	switch t.Kind {
	case typed.Struct:
		c.expects, c.slots, c.typ.Fields = objectType, map[string]int{}, nil
		for i, property := range t.Fields {
			c.slots[property.Name], c.properties = i, append(c.properties, f.column(property, depth+1))
			c.typ.Fields = append(c.typ.Fields, propertyField(property.Name, c.properties[i].typ))
		}
		c.typ.Fields = append(c.typ.Fields, extraField())
		c.grows = hasRoom(depth, len(t.Fields), typed.MaxFields-f.fields)
	case typed.List:
		c.expects, c.element = arrayType, f.column(t.Fields[0], depth+1)
		c.typ = typed.ListOf(c.element.typ)
	case typed.Map:
		c.expects, c.element = objectType, f.column(t.Fields[1], depth+1)
		c.typ = typed.MapOf(t.Fields[0].Type, c.element.typ)
	case typed.Boolean:
		c.expects = booleanType
	case typed.Long, typed.Double, typed.Decimal:
		c.expects = numberType
	default:
		c.expects = stringType
	}
	if t.Unit == typed.JSON {
		c.expects = nullType
	}
	if t.Kind == typed.Long || t.Kind == typed.Date {
		c.grows = !slices.Contains(f.fixed, field.ID)
	}
	return c
}

// hasRoom reports whether a struct can get another field.
func hasRoom(depth, width, fieldsLeft int) bool {
	if depth == 0 {
		return width < maxTopLevelWidth && fieldsLeft > 0
	}
	return width < maxNestedWidth && fieldsLeft > reservedFields
}

// hasRoomForNested counts a map's key and value, or a struct's first field and _extra.
func hasRoomForNested(fieldsLeft int) bool { return fieldsLeft-2 >= reservedFields }

// IsFull reports whether some new fields get no typed column, because the table has too many.
func (f *Follower) IsFull() bool { return !f.root.grows || !hasRoomForNested(typed.MaxFields-f.fields) }

// Type is the type of Read's values.
func (f *Follower) Type() typed.Type { return f.root.typ }

// Leftovers describes the values of a record that went to _extra.
type Leftovers struct {
	Drifts  bool // Grown may have a column for one
	Misfits int  // how many have a column that cannot hold them exactly
}

// Read is as for a typed.Reader.
func (f *Follower) Read(payload []byte, arena *typed.Arena) (v typed.Value, left Leftovers, _ error) {
	if err := checkSize(payload); err != nil {
		return v, left, err
	}
	r := rowReader{reader: reader{text: view(payload)}, payload: payload, arena: arena}
	if found := r.peek(); found != objectType {
		if err := r.skip(0); err != nil || r.end() != nil {
			return v, left, fmt.Errorf("the value is not JSON: %w", cmp.Or(err, r.end()))
		}
		return v, left, fmt.Errorf("the value is a JSON %s, and a row needs an object", found)
	}
	v, err := r.followedFields(f.root, 1)
	if err = cmp.Or(err, r.end()); err != nil {
		return v, left, fmt.Errorf("the value is not JSON: %w", err)
	}
	return v, Leftovers{r.drifts, r.misfits}, nil
}

// followedFields fails only for invalid JSON, or if the arena is full. A value that its column holds inexactly is also
// in _extra. If the name of a column is repeated, _extra is the whole object.
func (r *rowReader) followedFields(c *column, depth int) (typed.Value, error) {
	items, err := r.arena.Values(len(c.typ.Fields))
	if err != nil {
		return typed.Value{}, err
	}
	seen := r.arena.Bytes(len(c.properties))
	clear(seen)
	var extra []byte
	objectStart, outerInexact := r.at, r.arena.Inexact
	next, repeats, hasUndeclared := 0, false, false
	err = r.each('}', depth, func() error {
		k, err := r.key()
		if err != nil {
			return err
		}
		found := r.peek()
		start := r.at
		i, declared := c.slotOf(view(k.name), next)
		if declared && k.exact {
			repeats = repeats || seen[i] != 0
			next, seen[i], r.arena.Inexact = i+1, 1, false
			if r.read(c.properties[i], &items[i], depth) != nil {
				items[i] = typed.Value{}
			} else if !r.arena.Inexact {
				return nil
			}
			r.at = start
		}
		if err := r.skip(depth); err != nil {
			return err
		}
		if found == nullType && !hasUndeclared { // it is like an absent property, unless it replaces an earlier value
			return nil
		}
		if declared && !isPlaceholder(r.payload[start:r.at]) {
			r.misfits++
		}
		if !declared && c.grows && !r.drifts {
			r.drifts = isFieldName(view(k.name)) && showsType(r.payload[start:r.at])
		}
		hasUndeclared = hasUndeclared || !declared || !k.exact
		extra = r.appendMember(extra, r.payload[k.start:r.at])
		return nil
	})
	r.arena.Inexact = outerInexact
	switch {
	case repeats:
		items[len(c.properties)] = typed.OfBytes(r.payload[objectStart:r.at])
	case extra != nil:
		extra[0] = '{'
		items[len(c.properties)] = typed.OfBytes(r.arena.AppendBytes(extra, '}'))
	}
	return typed.OfItems(items), err
}

// isFieldName is false for the names that look like data, such as ids, dates, addresses and paths, and for _extra.
func isFieldName(name string) bool {
	const maxDigits = 4
	if name == "" || len(name) > maxInferredNameBytes || strings.ContainsRune(name, utf8.RuneError) {
		return false
	}
	if strings.EqualFold(name, extraName) {
		return false
	}
	digits := 0
	for i, c := range []byte(name) {
		isDigit := '0' <= c && c <= '9'
		if isDigit {
			digits++
		}
		if (isDigit && i == 0) || (c == '@' && i > 0) || c == '/' || digits > maxDigits {
			return false
		}
	}
	return true
}

// showsType is hasValue, but false for Debezium's placeholder of an unchanged value.
func showsType(v []byte) bool { return hasValue(v) && !isPlaceholder(v) }

func isPlaceholder(v []byte) bool { return connect.Member{Value: bytes.TrimSpace(v)}.IsUnavailable() }

// hasZone reports whether the string of a time has a zone.
func hasZone(quoted []byte) bool { return bytes.LastIndexAny(quoted, "Zz+-") > len(`"`+time.DateOnly) }

// hasValue reports whether valid JSON has more than nulls, names and brackets.
func hasValue(v []byte) bool {
	for i := 0; i < len(v); i++ {
		switch v[i] {
		case '{', '}', '[', ']', ',', ':', ' ', '\t', '\r', '\n':
		case 'n':
			i += len("ull")
		case '"':
			for i++; v[i] != '"'; i++ {
				if v[i] == '\\' {
					i++
				}
			}
			if !strings.HasPrefix(strings.TrimLeft(view(v[i+1:]), " \t\r\n"), ":") {
				return true
			}
		default:
			return true
		}
	}
	return false
}

// Members visits the properties of an object, with their values as JSON. It fails for any other payload.
func Members(payload []byte, arena *typed.Arena, visit func(name, value []byte)) error {
	r := rowReader{reader: reader{text: view(payload)}, payload: payload, arena: arena}
	if r.peek() != objectType {
		return r.expected("an object")
	}
	err := r.each('}', 1, func() error {
		k, err := r.key()
		r.skipSpace()
		start := r.at
		if err = cmp.Or(err, r.skip(1)); err == nil {
			visit(k.name, payload[start:r.at])
		}
		return err
	})
	return cmp.Or(err, r.end())
}
