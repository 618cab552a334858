package avro

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"ottla/internal/registry/schema"
)

func (s *parsed) Encode(document []byte, _ []int) ([]byte, error) {
	if len(document) > schema.MaxDecodedBytes {
		return nil, errTooLarge
	}
	if !utf8.Valid(document) {
		return nil, errors.New("the JSON is not UTF-8")
	}
	v, err := (&scanner{text: string(document)}).document()
	if err != nil {
		return nil, err
	}
	e := encoder{out: []byte{}, steps: maxSteps, standard: s.standard}
	if s.root.kind == kindBytes {
		return e.bytesOf(s.root, v)
	}
	if err := e.value(s.root, v, 0); err != nil {
		return nil, err
	}
	if err := s.Validate(e.out, nil); err != nil { // for its limit on values of no width
		return nil, err
	}
	return e.out, nil
}

type encoder struct {
	out       []byte
	steps     budget
	inDefault bool // a default has no union wrappers and no readable logical types
	standard  bool // a string for bytes has those bytes, whatever their logical type
}

func mismatch(expected any, found *value) error {
	return fmt.Errorf("expected %v, found %v", expected, found)
}

func appendSized[T string | []byte](out []byte, content T) []byte {
	return append(binary.AppendVarint(out, int64(len(content))), content...)
}

func (e *encoder) value(n *node, v *value, depth int) error {
	switch {
	case !e.steps.spend(2 + (len(v.key)+len(v.text))/4):
		return errTooManySteps
	case len(e.out) > schema.MaxDecodedBytes:
		return errTooLarge
	case n.kind == kindUnion:
		_, err := e.union(n, v, depth)
		return err
	case n.kind.isFloating():
		return e.float(n, v)
	case n.kind.isNumber():
		return e.integer(n, v)
	case n.kind == kindBytes || n.kind == kindFixed:
		return e.binary(n, v)
	case v.shape != n.kind.shape():
		return mismatch(n, v)
	case n.kind.nests() && depth == schema.MaxDepth:
		return errTooDeep
	case n.kind == kindRecord:
		return e.record(n, v, depth+1)
	case n.element != nil:
		return e.collection(n, v, depth+1)
	case n.kind == kindEnum:
		return e.symbol(n, v)
	case n.kind == kindString:
		e.out = appendSized(e.out, v.text)
	case v.text == "true":
		e.out = append(e.out, 1)
	case v.text == "false":
		e.out = append(e.out, 0)
	}
	return nil
}

func (e *encoder) integer(n *node, v *value) error {
	i, ok := v.integer(n.kind.bits())
	if n.logical != nil && v.shape == jsonString && !e.inDefault {
		if i, ok = n.logical.clock.parse(v.text); !ok {
			return mismatch(fmt.Sprintf("a value such as %s", n.logical.clock.appendJSON(nil, 0)), v)
		}
	}
	if !ok {
		return mismatch(fmt.Sprintf("%v (an integer of %d bits)", n, n.kind.bits()), v)
	}
	e.out = binary.AppendVarint(e.out, i)
	return nil
}

func (e *encoder) float(n *node, v *value) error {
	if v.shape != jsonNumber && !isNonFinite(v.text) {
		return mismatch(n, v)
	}
	if strings.ContainsAny(v.text, "eE") || len(v.text) > 24 {
		e.steps.spend(allocatorSteps + 2*len(v.text)) // may need arithmetic on big numbers
	}
	f, err := parseFloat(v.text, n.kind.bits())
	switch {
	case err != nil:
		return fmt.Errorf("%v is out of range for a %v", v, n)
	case n.kind == kindFloat:
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
	default:
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
	}
	return nil
}

func (e *encoder) symbol(n *node, v *value) error {
	i, ok := n.positions[v.text]
	if !ok {
		return fmt.Errorf("%v is not a symbol of %v", v, n)
	}
	e.out = binary.AppendVarint(e.out, int64(i))
	return nil
}

func (e *encoder) binary(n *node, v *value) error {
	b, err := e.bytesOf(n, v)
	switch {
	case err != nil:
		return err
	case n.kind == kindBytes:
		e.out = appendSized(e.out, b)
	case len(b) == n.size:
		e.out = append(e.out, b...)
	default:
		return fmt.Errorf("%v needs %d bytes, not %d", n, n.size, len(b))
	}
	return nil
}

func (e *encoder) bytesOf(n *node, v *value) ([]byte, error) {
	isRaw := e.inDefault || (e.standard && v.shape == jsonString)
	if n.logical != nil && !isRaw {
		b, err := n.logical.binary.parse(v)
		e.steps.spend(allocatorSteps + len(b))
		return b, err
	}
	b, ok := parseLatin1(v.text)
	if !ok || v.shape != jsonString {
		return nil, mismatch("bytes (a string of characters up to U+00FF)", v)
	}
	return b, nil
}

func (e *encoder) collection(n *node, v *value, depth int) error {
	if len(v.items) > 0 {
		e.out = binary.AppendVarint(e.out, int64(len(v.items)))
	}
	for i, item := range v.items {
		if n.kind == kindMap {
			e.out = appendSized(e.out, item.key)
		}
		if err := e.value(n.element, item, depth); err != nil {
			if n.kind == kindMap {
				return inEntry(item.key, err)
			}
			return inItem(i, err)
		}
	}
	e.out = append(e.out, 0)
	return nil
}

func (e *encoder) record(n *node, v *value, depth int) error {
	e.steps.spend(len(n.fields))
	members := make([]*value, len(n.fields))
	for _, m := range v.items {
		e.steps.spend(1 + len(m.key)/64)
		switch i, ok := n.positions[m.key]; {
		case ok && members[i] != nil:
			return inField(m.key, errors.New("it is given twice"))
		case ok:
			members[i] = m
		case !e.inDefault:
			return fmt.Errorf("%v has no field %.100q", n, m.key)
		}
	}
	for i, m := range members {
		if err := e.field(&n.fields[i], m, depth); err != nil {
			return inField(n.fields[i].name, err)
		}
	}
	return nil
}

// field encodes v or, if that is nil, the field's default.
func (e *encoder) field(f *field, v *value, depth int) error {
	if v == nil && f.defaultValue == nil {
		return errors.New("it is missing and has no default")
	}
	if v != nil || e.inDefault {
		return e.value(f.node, cmp.Or(v, f.defaultValue), depth)
	}
	e.inDefault = true
	err := e.value(f.node, f.defaultValue, depth)
	e.inDefault = false
	if err != nil {
		return within("(default)", err)
	}
	return nil
}
