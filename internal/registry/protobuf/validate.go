package protobuf

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"ottla/internal/registry/schema"
)

var (
	errRequired = errors.New("it is required, but missing")
	errNotUTF8  = errors.New("the string is not UTF-8")
)

func (s *parsed) Validate(payload []byte, indexes []int) error {
	_, _, err := s.messageOf(payload, indexes)
	return err
}

// validator walks a payload in place.
type validator struct {
	*symbols
	unknown int // how many values belong to no field of the schema
	groups  budget
}

func (s *symbols) newValidator() validator { return validator{symbols: s, groups: groupBudget} }

func (v *validator) message(m *message, b []byte, depth int) error {
	if depth >= schema.MaxDepth {
		return errTooDeep
	}
	// b has fewer fields than bytes, so the first missing one is among these.
	seen := make([]bool, min(len(m.required), len(b)+1))
	for len(b) > 0 {
		var w wireValue
		number, rest, err := w.cutField(b)
		if number == 0 {
			return err
		}
		b = rest
		f := v.fieldByNumber(m, number)
		switch {
		case f == nil && err != nil:
			return within(strconv.FormatInt(number, 10), err)
		case f == nil:
			v.unknown++
			continue
		case err == nil:
			err = v.value(f, &w, depth)
		}
		if err != nil {
			return within(f.key, err)
		}
		if f.required && f.extend == nil {
			if i, _ := searchFields(m.required, number); i < len(seen) {
				seen[i] = true
			}
		}
	}
	if i := slices.Index(seen, false); i >= 0 {
		return within(m.required[i].key, errRequired)
	}
	return nil
}

func (v *validator) value(f *field, w *wireValue, depth int) error {
	if err := f.checkDefined(); err != nil {
		return err
	}
	switch {
	case w.wireType != f.wireType():
		if f.isPackedIn(*w) {
			return f.unpack(w.bytes, func(wireValue) error { return nil })
		}
		return fmt.Errorf("the value has wire type %d, but its type %s has %d", w.wireType, f.kind, f.wireType())
	case f.checkUTF8 && !utf8.Valid(w.bytes):
		return errNotUTF8
	case f.message == nil:
		return nil
	case f.delimited:
		if err := v.groups.spend(len(w.bytes)); err != nil {
			return err
		}
	}
	return v.message(f.message, w.bytes, depth+1)
}
