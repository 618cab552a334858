package protobuf

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"ottla/internal/registry/schema"
)

type option struct {
	path  []string // the parts of the name; an extension is in parentheses
	value value
}

func (o option) name() string { return strings.Join(o.path, ".") }

// nested turns (a).b.c = 1 into the member (a): {b: {c: 1}}.
func (o option) nested() value {
	v := o.value
	for _, key := range slices.Backward(o.path[1:]) {
		if isExtensionKey(key) {
			key = "[" + bare(key) + "]"
		}
		v = value{shape: objectShape, items: []value{v.withKey(key)}}
	}
	return v.withKey(o.path[0])
}

func (o option) isConfluents() bool { return strings.HasPrefix(o.path[0], "(confluent.") }

// spread turns (a) = {b: [{}, {}]} into (a).b = {} twice, because protobufjs 7 cannot parse a list of messages. It is
// for the custom options of a descriptor, which Confluent's registry drops and so has no layout for.
func (o option) spread() (options []option) {
	if !hasMessageList(o.value) || len(o.path) == maxOptionNameParts {
		return []option{o}
	}
	for _, member := range o.value.items {
		path := append(slices.Clip(o.path), namePart(member.key))
		if member.shape != listShape {
			options = append(options, option{path, member}.spread()...)
			continue
		}
		for _, element := range member.items {
			options = append(options, option{path, element})
		}
	}
	return options
}

func hasMessageList(v value) bool {
	return slices.ContainsFunc(v.items, func(item value) bool {
		return v.shape == listShape && item.shape == objectShape || hasMessageList(item)
	})
}

// namePart spells a member's key as a part of an option's name.
func namePart(key string) string {
	if isExtensionKey(key) {
		return "(" + bare(key) + ")"
	}
	return key
}

// site is where options stand.
type site struct {
	scope  string // in which the names of extensions are resolved
	target string // "Field" for google.protobuf.FieldOptions, and so on
}

func (m *message) site() site {
	if m == &m.file.top {
		return site{m.fullName, "File"}
	}
	return site{m.fullName, "Message"}
}

func (s *symbols) optionsMessage(at site) *message {
	return s.builtins().names["google.protobuf."+at.target+"Options"].(*message)
}

func (l *linker) linkOptions(m *message) {
	l.linkOptionsOf(&m.declaration, m.site())
	for _, f := range append(m.allFields(), m.extensionFields()...) {
		l.linkOptionsOf(&f.declaration, site{m.fullName, "Field"})
		for _, v := range []*value{f.defaultValue, f.jsonName} {
			if v != nil && (v.shape == objectShape || v.shape == listShape) {
				l.fail(f.at, "the default and the json_name of %s must be scalars", f.name)
			}
		}
	}
	for _, o := range m.oneofs {
		if len(o.name) > maxNameBytes {
			l.fail(o.at, "%w", errLongName)
		}
		l.linkOptionsOf(&o.declaration, site{m.fullName, "Oneof"})
	}
	for _, r := range m.extensions {
		if len(r.options) > 0 && len(r.spans) > maxRangesWithOptions {
			l.fail(r.at, "%w: more than %d ranges share options", schema.ErrLimit, maxRangesWithOptions)
		}
		for range r.spans {
			l.linkOptionsOf(&r.declaration, site{m.fullName, "ExtensionRange"})
		}
	}
	for _, e := range m.enums {
		l.linkOptionsOf(&e.declaration, site{m.fullName, "Enum"})
		for _, c := range e.constants {
			l.linkOptionsOf(&c.declaration, site{m.fullName, "EnumValue"})
		}
	}
}

func (l *linker) linkOptionsOf(d *declaration, at site) {
	if l.err != nil {
		return
	}
	if len(d.rawOptions) > 0 {
		options, err := l.decodeOptions(d.rawOptions, at, &l.budget)
		if err != nil {
			l.fail(d.at, "the options of %.100q in %q: %w", d.name, at.scope, err)
		}
		for _, o := range options {
			if f := l.extension("", o.path[0]); f != nil && !f.isRepeated() && !o.isConfluents() {
				d.options = append(d.options, o.spread()...)
			} else {
				d.options = append(d.options, o)
			}
		}
		d.rawOptions = nil
	}
	for _, o := range d.options {
		if len(o.path) > maxOptionNameParts {
			l.fail(d.at, "%w: an option's name has more than %d parts", schema.ErrLimit, maxOptionNameParts)
		}
		if l.err != nil {
			return
		}
		l.linkValue(d, at.scope, o.nested())
	}
}

// linkValue notes the files that an option needs, and pays for what the printer will do with it.
func (l *linker) linkValue(d *declaration, scope string, v value) {
	if v.shape == numberShape {
		v.text = normalizeNumber(v.text) // 1e300 grows
	}
	if !l.charge(d.at, itemCost+len(v.key)+len(v.text)) {
		return
	}
	if isExtensionKey(v.key) && l.charge(d.at, resolveCost(scope, v.key)) {
		if f := l.extension(scope, v.key); f != nil {
			l.file.needs[f.extend.file.path] = true
		}
	}
	for _, item := range v.items {
		l.linkValue(d, scope, item)
	}
}

// encodeOptions returns the options as a descriptor holds them, and those that it cannot hold because they are
// undeclared or have a value of the wrong type.
func (s *symbols) encodeOptions(options []option, at site) (raw []byte, rest []option) {
	e := encoder{symbols: s, options: true, scope: at.scope}
	for _, o := range options {
		more, err := e.message(raw, s.optionsMessage(at), value{shape: objectShape, items: []value{o.nested()}})
		if err != nil {
			rest = append(rest, o)
		} else {
			raw = more
		}
	}
	return raw, rest
}

// decodeOptions returns the standard options in the order of descriptor.proto, and then the custom ones.
func (s *symbols) decodeOptions(raw []byte, at site, b *budget) (options []option, err error) {
	m := s.optionsMessage(at)
	object, err := (&decoder{symbols: s, budget: b}).optionObject(m, raw, 0)
	if err != nil {
		return nil, err
	}
	rank := func(v value) uint { return uint(slices.Index(m.fields, m.named[v.key])) } // -1 sorts last
	for _, v := range sorted(object.items, func(a, b value) int { return cmp.Compare(rank(a), rank(b)) }) {
		path := []string{namePart(v.key)}
		for _, element := range v.elements() {
			options = append(options, option{path, element})
		}
	}
	return options, nil
}

func (d *decoder) optionObject(m *message, raw []byte, depth int) (value, error) {
	object := value{shape: objectShape}
	if depth > schema.MaxDepth {
		return object, errTooDeep
	}
	fields, err := d.split(m, raw, nil)
	if err != nil {
		return object, err
	}
	for _, f := range fields {
		if f.implicit && f.values[0].isZero() {
			continue
		}
		v := value{shape: listShape}
		err := f.each(func(w wireValue) error {
			element, err := d.optionValue(f.field, w, depth)
			v.items = append(v.items, element)
			return err
		})
		if err != nil {
			return object, fmt.Errorf("%s: %w", f.key, err)
		}
		if !f.isRepeated() {
			v = v.items[0]
		}
		object.items = append(object.items, v.withKey(f.key))
	}
	// Confluent's text has the value before the key for the parameters of a decimal.
	key := object.member("key").text
	if m.fullName == "confluent.Meta.ParamsEntry" && (key == "precision" || key == "scale") {
		slices.Reverse(object.items)
	}
	return object, nil
}

func (d *decoder) optionValue(f *field, w wireValue, depth int) (value, error) {
	if f.kind == protoreflect.MessageKind {
		return d.optionObject(f.message, w.bytes, depth+1)
	}
	v := scalarValue(f, w)
	return v, d.spend(itemCost + len(v.text))
}
