package protobuf

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"ottla/internal/registry/typed"
)

// column says how the values of a field become a typed.Value. docs/use/tables.md#columns has the mapping.
type column struct {
	typ     typed.Type
	field   *field
	form    columnForm
	element *column // of a list
	layout  *layout // of a message, or of a map's entry
	always  bool    // an absent value is zero or empty, not null
	choice  int     // for a member of a oneof, the slot that says which member is set; else 0
}

type columnForm uint8

const (
	asScalar columnForm = iota
	asList
	asMap
	asStruct
	asJSON
	asWrapped
	asTimestamp
	asDuration
	asDate
	asDecimal
)

// layout assigns the fields of a message to slots. After the fields comes a spare slot for _raw or _empty, and then
// one for each oneof.
type layout struct {
	fields  []*field // with the extensions, by number
	columns []column
	slots   int
}

// Typed returns the reader of a message as a struct. Its last field, _raw, keeps a payload that has unknown fields.
func (s *parsed) Typed(indexes []int) (typed.Reader, error) {
	found, err := s.candidates(indexes)
	if err != nil {
		return nil, err
	}
	m, extensions := found.messages[0], map[string][]*field{}
	for key, f := range s.extensions {
		if extended := f.extend.message; s.fieldByNumber(extended, key.number) == f {
			extensions[key.message] = append(extensions[key.message], f)
		}
	}
	root, err := typed.Expand(func(e *typed.Expansion) *layout {
		e.Count(1) // _raw
		return (&planner{Expansion: e, extensions: extensions, special: map[*field]column{}}).expand(m)
	})
	if err != nil {
		return nil, err
	}
	t := root.structType(m)
	t.Fields = append(t.Fields, addedField("_raw", typed.Binary, "The whole message, if the columns lack a part"))
	return &typedReader{schema: s, indexes: slices.Clone(indexes), message: m, root: root, typ: t}, nil
}

func addedField(name string, kind typed.Kind, doc string) typed.Field {
	return typed.Field{Name: name, Type: typed.Type{Kind: kind}, Doc: doc, Identities: []string{"protobuf:" + name}}
}

// structType identifies a field by its name first. Kafka Connect numbers fields by position, so a number passes to
// another field when a database drops a column, and the registry takes that for a compatible change.
func (l *layout) structType(m *message) typed.Type {
	t := typed.Type{Kind: typed.Struct}
	for i, f := range l.fields {
		name := bare(f.key)
		t.Fields = append(t.Fields, typed.Field{
			Name: strings.ReplaceAll(name, ".", "_"), Type: l.columns[i].typ,
			Identities: []string{"name:" + name, fmt.Sprintf("number:%s.%d", m.fullName, f.number)},
			Wire:       f.describeWire(),
		})
	}
	return t
}

// wireKind leaves out the width of a varint, which does not change its bytes.
func (f *field) wireKind() string {
	kind := f.kind.String()
	if strings.Contains(kind, "int") {
		return strings.TrimRight(kind, "3264")
	}
	return kind
}

func (f *field) describeWire() string {
	kind := f.wireKind()
	switch {
	case f.isMap():
		kind = "map of " + f.message.numbered[0].wireKind() + " to " + f.message.numbered[1].wireKind()
	case f.isRepeated() && f.packed:
		kind = "packed " + kind
	case f.implicit:
		kind = "implicit " + kind
	}
	return fmt.Sprint(kind, " = ", f.number)
}

// planner turns messages into layouts.
type planner struct {
	*typed.Expansion
	extensions map[string][]*field // by the full name of the message
	path       []*message          // being expanded
	special    map[*field]column   // of well-known types, so that a shared field's options are read once
}

// expand returns nil for a message that is recursive or beyond the limits.
func (p *planner) expand(m *message) *layout {
	extensions := p.extensions[m.fullName]
	if slices.Contains(p.path, m) || !p.Admit(len(p.path), max(1, len(m.numbered)+len(extensions))) {
		return nil
	}
	p.path = append(p.path, m)
	l := newLayout(sorted(slices.Concat(m.numbered, extensions), byNumber), p.column)
	p.path = p.path[:len(p.path)-1]
	return l
}

func newLayout(fields []*field, columnOf func(*field) column) *layout {
	l, choices := &layout{fields: fields, slots: len(fields) + 1}, map[*oneof]int{}
	for _, f := range fields {
		if f.oneof != nil && choices[f.oneof] == 0 {
			choices[f.oneof] = l.slots
			l.slots++
		}
		c := columnOf(f)
		c.choice = choices[f.oneof]
		l.columns = append(l.columns, c)
	}
	return l
}

func (p *planner) column(f *field) column {
	if f.isMap() {
		p.Count(2)
		entry := newLayout(f.message.numbered, p.single)
		t := typed.MapOf(entry.columns[0].typ, entry.columns[1].typ)
		return column{typ: t, field: f, form: asMap, layout: entry, always: true}
	}
	c := p.single(f)
	if f.isRepeated() {
		p.Count(1)
		return column{typ: typed.ListOf(c.typ), field: f, form: asList, element: &c, always: true}
	}
	c.always = f.implicit
	return c
}

// single returns the column for one value of f.
func (p *planner) single(f *field) column {
	if c, ok := p.special[f]; ok {
		return c
	}
	c := column{typ: scalarType(f.kind), field: f, always: true}
	if f.kind != protoreflect.MessageKind {
		return c
	}
	if c.form, c.typ = asJSON, typed.JSONText(); f.message == nil {
		return c
	}
	if form, t := wellKnownColumn(f); form != asStruct {
		if c.form, c.typ = form, t; form != asJSON {
			c.layout = newLayout(f.message.numbered, p.single)
		}
		p.special[f] = c
	} else if c.layout = p.expand(f.message); c.layout != nil {
		c.form, c.typ = asStruct, c.layout.structType(f.message)
		if len(c.typ.Fields) == 0 {
			// Parquet has no empty struct, and a column of another type could not gain fields later.
			c.typ.Fields = []typed.Field{addedField("_empty", typed.Boolean, "True for a message without fields")}
		}
	}
	return c
}

func scalarType(kind protoreflect.Kind) typed.Type {
	switch kind {
	case protoreflect.BoolKind:
		return typed.Type{Kind: typed.Boolean}
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return typed.Type{Kind: typed.Int}
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind,
		protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return typed.Type{Kind: typed.Long}
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return typed.Type{Kind: typed.Decimal, Precision: 20}
	case protoreflect.FloatKind:
		return typed.Type{Kind: typed.Float}
	case protoreflect.DoubleKind:
		return typed.Type{Kind: typed.Double}
	case protoreflect.BytesKind:
		return typed.Type{Kind: typed.Binary}
	}
	return typed.Type{Kind: typed.String}
}
