package protobuf

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"ottla/internal/registry/schema"
)

var errGivenTwice = errors.New("it is given twice")

func (s *parsed) Encode(document []byte, indexes []int) ([]byte, error) {
	if len(document) > schema.MaxDecodedBytes {
		return nil, errLongJSON
	}
	found, err := s.candidates(indexes)
	if err != nil {
		return nil, err
	}
	v, err := readJSON(string(document))
	if err != nil {
		return nil, err
	}
	// An empty message is not nil, which would be a tombstone.
	payload, err := (&encoder{symbols: s.symbols}).message([]byte{}, found.messages[0], v)
	if err != nil {
		return nil, err
	}
	check := s.newValidator()
	if err := check.message(found.messages[0], payload, 0); err != nil {
		return nil, err
	}
	return payload, nil
}

// encoder turns values into the wire format.
type encoder struct {
	*symbols
	options bool   // the values come from .proto text, not from JSON
	scope   string // in which the names of extensions are resolved
}

type assignment struct {
	field *field
	value value
}

func (e *encoder) message(b []byte, m *message, v value) ([]byte, error) {
	if !e.options {
		if encoded, done, err := e.wellKnown(m, v); done {
			return append(b, encoded...), err
		}
	}
	assignments, err := e.assignments(m, v)
	if err != nil {
		return nil, err
	}
	for _, a := range assignments {
		if b, err = e.field(b, a.field, a.value); err != nil {
			return nil, within(a.value.key, err)
		}
	}
	return b, nil
}

// assignments matches the members of an object with fields, and sorts them by number.
func (e *encoder) assignments(m *message, object value) (result []assignment, err error) {
	if object.shape != objectShape {
		return nil, object.mismatch("an object for " + m.fullName)
	}
	given, chosen := map[*field]bool{}, map[*oneof]*field{}
	for _, v := range object.items {
		f := e.fieldByKey(m, e.scope, v.key)
		switch {
		case f == nil:
			return nil, within(v.key, fmt.Errorf("%s has no such field", m.fullName))
		case given[f]:
			return nil, within(v.key, errGivenTwice)
		case v.shape == nullShape && (f.isRepeated() || !takesNull(f)):
			continue
		case f.oneof != nil && chosen[f.oneof] != nil:
			return nil, within(v.key, fmt.Errorf("the oneof %.100s already has %s", f.oneof.name, chosen[f.oneof].name))
		}
		given[f], chosen[f.oneof] = true, f
		result = append(result, assignment{f, v})
	}
	slices.SortFunc(result, func(a, b assignment) int { return byNumber(a.field, b.field) })
	return result, nil
}

func (e *encoder) field(b []byte, f *field, v value) ([]byte, error) {
	switch {
	case f.isMap() && !e.options:
		return e.entries(b, f, v)
	case f.isRepeated() && !e.options && v.shape != listShape:
		return nil, v.mismatch("a list")
	case f.isRepeated():
		return e.list(b, f, v.elements())
	}
	w, err := e.value(f, v)
	if err != nil || f.implicit && w.isZero() {
		return b, err
	}
	return appendField(b, f, w), nil
}

func (e *encoder) list(b []byte, f *field, elements []value) ([]byte, error) {
	packed := wireValue{wireType: protowire.BytesType}
	for i, element := range elements {
		switch w, err := e.value(f, element); {
		case err != nil:
			return nil, within(fmt.Sprintf("[%d]", i), err)
		case f.packed:
			packed.bytes = appendValue(packed.bytes, f, w)
		default:
			b = appendField(b, f, w)
		}
	}
	if !packed.isZero() {
		b = appendField(b, f, packed)
	}
	return b, nil
}

func (e *encoder) entries(b []byte, f *field, object value) ([]byte, error) {
	if object.shape != objectShape {
		return nil, object.mismatch("an object")
	}
	given := map[string]bool{}
	for _, v := range object.items {
		entry, err := e.field(nil, f.message.field(1), value{shape: stringShape, text: v.key})
		if given[string(entry)] {
			err = errGivenTwice
		}
		if err == nil {
			given[string(entry)] = true
			entry, err = e.field(entry, f.message.field(2), v)
		}
		if err != nil {
			return nil, within(fmt.Sprintf("[%.40q]", v.key), err)
		}
		b = appendField(b, f, wireValue{wireType: protowire.BytesType, bytes: entry})
	}
	return b, nil
}

func (e *encoder) value(f *field, v value) (wireValue, error) {
	if err := f.checkDefined(); err != nil {
		return wireValue{}, err
	}
	if f.message == nil {
		return e.scalar(f, v)
	}
	b, err := e.message(nil, f.message, v)
	return wireValue{wireType: f.wireType(), bytes: b}, err
}
