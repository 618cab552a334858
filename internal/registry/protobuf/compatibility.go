package protobuf

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"ottla/internal/registry/schema"
)

// CanRead gives the verdicts of Confluent's registry. It matches messages by name and fields by number, and does not
// look at enums, groups, extensions, options, reserved numbers or services.
func (s *parsed) CanRead(writer schema.Schema) ([]schema.Difference, error) {
	w, ok := writer.(*parsed)
	if !ok {
		return nil, errors.New("the writer's schema is not a Protobuf schema")
	}
	c := comparison{reader: s.root, writer: w.root, budget: comparisonBudget, verdicts: map[[2]*message]bool{}}
	if read, written := s.root.top.name, w.root.top.name; read != written {
		c.report("PACKAGE_CHANGED", place{},
			"The package is %q in the reader's schema and %q in the writer's schema", read, written)
	}
	c.nested(&s.root.top, &w.root.top)
	return c.differences, c.err
}

type comparison struct {
	budget
	reader, writer *file
	verdicts       map[[2]*message]bool // a pair counts as compatible while it is being compared
	depth          int
	found          int // differences, including those beyond schema.MaxDifferences
	differences    []schema.Difference
	err            error
}

// place is where a difference is. Each part may be nil.
type place struct {
	message *message
	oneof   *oneof
	field   *field
}

func (p place) String() string {
	path := "#/"
	if p.message != nil {
		path += strings.ReplaceAll(p.message.localName(), ".", "/")
	}
	if p.oneof != nil {
		path += "/" + p.oneof.name
	}
	if p.field != nil {
		path += "/" + strconv.FormatInt(p.field.number, 10)
	}
	return path
}

func (c *comparison) report(kind string, at place, format string, args ...any) {
	if c.found++; c.found <= schema.MaxDifferences {
		d := schema.Difference{Kind: kind, Path: at.String(), Detail: fmt.Sprintf(format, args...)}
		if at.field != nil {
			d.Field = at.message.localName() + "." + at.field.name
		}
		c.differences = append(c.differences, d)
	}
}

func (c *comparison) nested(reader, writer *message) {
	named := map[string]*message{}
	for _, m := range reader.messages {
		named[m.name] = m
	}
	for _, w := range writer.messages {
		if r := named[w.name]; r != nil {
			c.messages(r, w)
		} else if !w.mapEntry {
			c.report("MESSAGE_REMOVED", place{message: w},
				"The reader's schema lacks the message %s of the writer's schema", w.fullName)
		}
	}
}

// messages compares a pair once, and reports whether it is compatible.
func (c *comparison) messages(reader, writer *message) bool {
	pair := [2]*message{reader, writer}
	if compatible, known := c.verdicts[pair]; known {
		return compatible
	}
	for _, m := range pair {
		c.err = cmp.Or(c.err, c.spend(itemCost*(1+len(m.numbered)+len(m.oneofs)+len(m.messages))))
	}
	if c.depth == maxComparisonDepth {
		c.err = fmt.Errorf("%w: a chain of more than %d imported messages", schema.ErrLimit, c.depth)
	}
	if reader == writer || c.err != nil {
		return true
	}
	before := c.found
	c.verdicts[pair] = true
	c.depth++
	c.oneofs(reader, writer)
	c.fields(reader, writer)
	c.nested(reader, writer)
	c.depth--
	c.verdicts[pair] = c.found == before
	return c.found == before
}

// compared returns the field with a number, unless it is a group.
func (m *message) compared(number int64) *field {
	if f := m.field(number); f != nil && !f.isGroup() {
		return f
	}
	return nil
}

// oneofs finds fields that a writer may set together, and of which a reader keeps one.
func (c *comparison) oneofs(reader, writer *message) {
	for _, same := range groupBy(reader.numbered, func(f *field) *oneof { return f.oneof }) {
		o := same[0].oneof
		if o == nil {
			continue
		}
		origins := map[*oneof]int{} // nil counts the fields that were in no oneof
		for _, f := range same {
			if w := writer.compared(f.number); w != nil {
				origins[w.oneof]++
			}
		}
		const detail = "The oneof %s of the reader's schema has fields that the writer's schema allows together"
		if at := (place{message: reader, oneof: o}); origins[nil] > 1 {
			c.report("MULTIPLE_FIELDS_MOVED_TO_ONEOF", at, detail, o.name)
		} else if len(origins) > 1 {
			c.report("FIELD_MOVED_TO_EXISTING_ONEOF", at, detail, o.name)
		}
	}
}

// survivingOneofs names the oneofs of which the reader has the name or a field. Removing a whole one is compatible.
func survivingOneofs(reader, writer *message) map[string]bool {
	names := map[string]bool{}
	for _, o := range reader.oneofs {
		names[o.name] = true
	}
	for _, w := range writer.numbered {
		if w.oneof != nil && reader.compared(w.number) != nil {
			names[w.oneof.name] = true
		}
	}
	return names
}

func (c *comparison) fields(reader, writer *message) {
	surviving := survivingOneofs(reader, writer)
	all := sorted(slices.Concat(reader.numbered, writer.numbered), byNumber)
	for _, f := range slices.CompactFunc(all, func(a, b *field) bool { return a.number == b.number }) {
		switch r, w := reader.compared(f.number), writer.compared(f.number); {
		case r != nil && w != nil:
			c.field(place{reader, r.oneof, r}, r, w)
		case r != nil && r.required:
			c.report("REQUIRED_FIELD_ADDED", place{reader, nil, r},
				"The reader's schema requires the field %s, which the writer's schema lacks", r.name)
		case w != nil && w.required:
			c.report("REQUIRED_FIELD_REMOVED", place{writer, nil, w},
				"The reader's schema lacks the field %s, which the writer's schema requires", w.name)
		case w != nil && w.oneof != nil && surviving[w.oneof.name]:
			c.report("ONEOF_FIELD_REMOVED", place{writer, w.oneof, w},
				"The reader's schema lacks the field %s of the oneof %s in the writer's schema", w.name, w.oneof.name)
		}
	}
}

const changedField = "The field %s is %s in the reader's schema and %s in the writer's schema"

func (c *comparison) field(at place, r, w *field) {
	kind := family(r.kind)
	numeric := kind == family(w.kind) && kind != protoreflect.MessageKind && kind != protoreflect.BytesKind
	switch {
	case r.isMap() && w.isMap():
		c.types(at, r.message.field(1), w.message.field(1))
		c.types(at, r.message.field(2), w.message.field(2))
	case numeric && r.label != w.label && r.label != "" && w.label != "":
		c.report("FIELD_NUMERIC_LABEL_CHANGED", at, changedField, r.name, r.label, w.label)
	default:
		c.types(at, r, w)
	}
}

func (c *comparison) types(at place, r, w *field) {
	changed := func(kind string) { c.report(kind, at, changedField, at.field.name, describe(r), describe(w)) }
	switch isMessage := r.kind == protoreflect.MessageKind; {
	case r.isMap() != w.isMap() || isMessage != (w.kind == protoreflect.MessageKind):
		changed("FIELD_KIND_CHANGED")
	case family(r.kind) != family(w.kind):
		changed("FIELD_SCALAR_KIND_CHANGED")
	case !isMessage:
	case r.message == nil || w.message == nil:
		if r.typeName != w.typeName {
			changed("FIELD_NAMED_TYPE_CHANGED")
		}
	case r.message.localName() != w.message.localName():
		changed("FIELD_NAMED_TYPE_CHANGED")
	case r.message.file == c.reader && w.message.file == c.writer: // compared where they are declared
	case !c.messages(r.message, w.message):
		c.report("FIELD_NAMED_TYPE_CHANGED", at,
			"The type %s of the field %s in the reader's schema cannot read that in the writer's schema",
			r.message.fullName, at.field.name)
	}
}

func describe(f *field) string {
	if f.isMap() {
		return "a map"
	}
	return strings.TrimPrefix(f.qualified(), ".")
}

// family returns the same kind for all kinds that can read each other.
func family(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind,
		protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	}
	return kind
}

// CanReadLeniently implements schema.Schema.
func (s *parsed) CanReadLeniently(writer schema.Schema) ([]schema.Difference, error) {
	return s.CanRead(writer)
}
