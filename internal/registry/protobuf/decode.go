package protobuf

import (
	"cmp"
	"encoding/base64"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"

	"ottla/internal/registry/schema"
)

func (s *parsed) Decode(payload []byte, indexes []int) ([]byte, error) {
	m, _, err := s.messageOf(payload, indexes)
	if err != nil {
		return nil, err
	}
	d := decoder{symbols: s.symbols, budget: new(budget(recordBudget)), jsonNames: s.jsonNames}
	if err := cmp.Or(d.message(m, payload, 0), d.reserve(0)); err != nil {
		return nil, err
	}
	return d.out, nil
}

// decoder turns a validated payload into JSON.
type decoder struct {
	*symbols
	*budget
	out   []byte
	lossy bool // out lacks an unknown field, or bytes that are not UTF-8

	jsonNames bool
}

// fieldValues is what a payload holds for one field. A singular field has exactly one value.
type fieldValues struct {
	*field
	values []wireValue
}

func (f fieldValues) each(visit func(wireValue) error) error {
	err := f.checkDefined()
	for i := 0; i < len(f.values) && err == nil; i++ {
		if w := f.values[i]; f.isPackedIn(w) {
			err = f.unpack(w.bytes, visit)
		} else {
			err = visit(w)
		}
	}
	return err
}

// split returns the known fields of a message by number, with zero for those of always that are absent. The last
// value of a singular scalar or a oneof wins, and the parts of a singular message are merged.
func (d *decoder) split(m *message, b []byte, always []*field) ([]fieldValues, error) {
	found, chosen := map[*field][]wireValue{}, map[*oneof]*field{}
	for len(b) > 0 {
		var w wireValue
		number, rest, err := w.cutField(b)
		if err := cmp.Or(err, d.spend(itemCost+len(w.bytes))); err != nil {
			return nil, err
		}
		b = rest
		f := d.fieldByNumber(m, number)
		d.lossy = d.lossy || f == nil || f.kind == protoreflect.StringKind && !f.checkUTF8 && !utf8.Valid(w.bytes)
		if f == nil || f.isPackedIn(w) && w.isZero() {
			continue
		}
		if f.oneof != nil && chosen[f.oneof] != f {
			delete(found, chosen[f.oneof])
			chosen[f.oneof] = f
		}
		switch earlier := found[f]; {
		case earlier == nil || f.isRepeated():
			w.bytes = slices.Clip(w.bytes) // merging must not write into the payload
			found[f] = append(earlier, w)
		case f.message != nil:
			earlier[0].bytes = append(earlier[0].bytes, w.bytes...)
		default:
			earlier[0] = w
		}
	}
	fields, zero := make([]fieldValues, 0, len(found)+len(always)), []wireValue{{}}
	for _, f := range always {
		if found[f] == nil {
			fields = append(fields, fieldValues{f, zero})
		}
	}
	for f, values := range found {
		fields = append(fields, fieldValues{f, values})
	}
	slices.SortFunc(fields, func(a, b fieldValues) int { return byNumber(a.field, b.field) })
	return fields, nil
}

func (d *decoder) reserve(n int) error {
	if len(d.out)+n > schema.MaxDecodedBytes {
		return errLongJSON
	}
	return nil
}

// separate writes a comma unless an object or a list has just begun.
func (d *decoder) separate() {
	if last := d.out[len(d.out)-1]; last != '{' && last != '[' {
		d.out = append(d.out, ',')
	}
}

func (d *decoder) key(key string) {
	d.separate()
	d.out = append(appendJSONString(d.out, key), ':')
}

func (d *decoder) message(m *message, b []byte, depth int) error {
	if depth >= schema.MaxDepth {
		return errTooDeep
	}
	if done, err := d.wellKnown(m, b, depth); done || err != nil {
		return err
	}
	d.out = append(d.out, '{')
	err := d.members(m, b, depth)
	d.out = append(d.out, '}')
	return err
}

func (d *decoder) nameOf(f *field) string {
	switch {
	case !d.jsonNames || f.extend != nil:
		return f.key
	case f.jsonName != nil:
		return f.jsonName.text
	}
	return camelCase(f.key)
}

func (d *decoder) members(m *message, b []byte, depth int) error {
	fields, err := d.split(m, b, m.implicit)
	if err != nil {
		return err
	}
	for _, f := range fields {
		d.key(d.nameOf(f.field))
		switch {
		case f.isMap():
			err = d.entries(f, depth+1)
		case f.isRepeated():
			d.out = append(d.out, '[')
			err = f.each(func(w wireValue) error {
				d.separate()
				return d.value(f.field, w, depth)
			})
			d.out = append(d.out, ']')
		default:
			err = d.value(f.field, f.values[0], depth)
		}
		if err != nil {
			return within(f.key, err)
		}
	}
	return nil
}

// entries writes a map, sorted by key.
func (d *decoder) entries(f fieldValues, depth int) error {
	entries := map[string]wireValue{}
	for _, w := range f.values {
		pair, err := d.split(f.message, w.bytes, f.message.numbered)
		if err != nil {
			return err
		}
		key := scalarValue(pair[0].field, pair[0].values[0]).text
		entries[strings.ToValidUTF8(key, "\uFFFD")] = pair[1].values[0]
	}
	d.out = append(d.out, '{')
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		if err := d.reserve(len(key)); err != nil {
			return err
		}
		d.key(key)
		if err := d.value(f.message.field(2), entries[key], depth); err != nil {
			return err
		}
	}
	d.out = append(d.out, '}')
	return nil
}

func (d *decoder) value(f *field, w wireValue, depth int) error {
	if err := cmp.Or(f.checkDefined(), d.reserve(len(w.bytes))); err != nil {
		return err
	}
	if f.message != nil {
		return d.message(f.message, w.bytes, depth+1)
	}
	d.out = appendJSONScalar(d.out, f, w)
	return nil
}

func appendJSONScalar(b []byte, f *field, w wireValue) []byte {
	if f.kind == protoreflect.BytesKind {
		return append(base64.StdEncoding.AppendEncode(append(b, '"'), w.bytes), '"')
	}
	switch v := scalarValue(f, w); {
	case takesNull(f):
		return append(b, "null"...)
	case isFloat(f.kind) && v.text == "nan":
		return append(b, `"NaN"`...)
	case isFloat(f.kind) && v.shape == wordShape:
		return appendJSONString(b, strings.Replace(v.text, "inf", "Infinity", 1))
	case isFloat(f.kind), f.kind == protoreflect.BoolKind, v.shape == numberShape && bitSize(f.kind) == 32:
		return append(b, v.text...)
	default:
		return appendJSONString(b, v.text)
	}
}
