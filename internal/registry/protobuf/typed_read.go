package protobuf

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

// typedReader implements typed.Reader.
type typedReader struct {
	schema  *parsed
	indexes []int
	message *message
	root    *layout
	typ     typed.Type
}

func (t *typedReader) Type() typed.Type { return t.typ }

func (t *typedReader) Read(payload []byte, arena *typed.Arena) (typed.Value, error) {
	m, unknown, err := t.schema.messageOf(payload, t.indexes)
	if err != nil {
		return typed.Value{}, err
	}
	if m != t.message {
		return typed.Value{}, &typed.OtherMessageError{Message: indexesOf(&t.schema.indexed().top, m.localName())}
	}
	r := rowReader{symbols: t.schema.symbols, arena: arena, lossy: unknown > 0}
	slots, err := r.message(t.root, payload)
	if err != nil {
		return typed.Value{}, err
	}
	if r.lossy {
		slots[len(t.root.fields)] = typed.OfBytes(payload)
	}
	return typed.OfItems(slots[:len(t.typ.Fields)]), nil
}

// rowReader reads one validated payload. A later value may replace or continue an earlier one, so it first collects
// the wire values of a message in their slots, and then converts each in place.
type rowReader struct {
	symbols   *symbols
	arena     *typed.Arena
	decoder   *decoder // for all JSON columns, so that they share its limits
	textBytes int      // of enum names and decimals, which are longer than their wire values
	lossy     bool     // the columns lack a part of the payload
}

func (r *rowReader) message(l *layout, b []byte) ([]typed.Value, error) {
	slots, err := r.arena.Values(l.slots)
	if err != nil {
		return nil, err
	}
	if err := r.collect(l, b, slots); err != nil {
		return nil, err
	}
	for i := range l.columns {
		if c := &l.columns[i]; slots[i].Valid || c.always {
			if err := r.convert(c, &slots[i]); err != nil && r.arena.Lenient {
				slots[i] = typed.Value{}
			} else if err != nil {
				return nil, within(c.field.key, err)
			}
		}
	}
	return slots, nil
}

func (l *layout) slotOf(number int64) (int, bool) {
	if i := int(number - 1); i < len(l.fields) && l.fields[i].number == number {
		return i, true
	}
	return searchFields(l.fields, number)
}

func (r *rowReader) collect(l *layout, b []byte, slots []typed.Value) error {
	for len(b) > 0 {
		var w wireValue
		number, rest, err := w.cutField(b)
		if err != nil {
			return err
		}
		b = rest
		i, known := l.slotOf(number)
		if !known {
			r.lossy = true
			continue
		}
		c, v := &l.columns[i], &slots[i]
		if c.choice > 0 {
			if chosen := &slots[c.choice]; chosen.Valid && chosen.Int != int64(i) {
				slots[chosen.Int] = typed.Value{}
			}
			slots[c.choice] = typed.OfInt(int64(i))
		}
		switch {
		case c.form == asList || c.form == asMap:
			if err := r.collectRepeated(c.field, &w, v); err != nil {
				return within(c.field.key, err)
			}
		case c.form != asScalar && v.Valid:
			v.Bytes = r.arena.AppendBytes(v.Bytes, w.bytes...)
		default:
			w.storeIn(v)
		}
	}
	return nil
}

// storeIn clips the bytes, because merging must not write into the payload.
func (w *wireValue) storeIn(v *typed.Value) {
	v.Valid, v.Int, v.Bytes = true, int64(w.number), slices.Clip(w.bytes)
}

func (r *rowReader) collectRepeated(f *field, w *wireValue, list *typed.Value) (err error) {
	next := len(list.Items)
	if !f.isPackedIn(*w) {
		if list.Items, err = r.arena.Grow(list.Items, 1); err == nil {
			w.storeIn(&list.Items[next])
		}
		return err
	}
	if list.Items, err = r.arena.Grow(list.Items, f.countPacked(w.bytes)); err != nil {
		return err
	}
	return f.unpack(w.bytes, func(w wireValue) error {
		w.storeIn(&list.Items[next])
		next++
		return nil
	})
}

func (f *field) countPacked(b []byte) (n int) {
	switch f.wireType() {
	case protowire.Fixed32Type:
		return len(b) / 4
	case protowire.Fixed64Type:
		return len(b) / 8
	}
	for _, c := range b {
		if c < 0x80 {
			n++
		}
	}
	return n
}

func (r *rowReader) convert(c *column, v *typed.Value) error {
	switch v.Valid = true; c.form {
	case asScalar:
		return r.scalar(c.field, v)
	case asList:
		return r.list(c.element, v.Items)
	case asMap:
		return r.entries(c.layout, v)
	case asJSON:
		return r.json(c.field, v)
	}
	slots, err := r.message(c.layout, v.Bytes)
	if err != nil {
		return err
	}
	if c.form != asStruct {
		*v, err = r.wellKnown(c, slots)
		return err
	}
	if len(c.layout.fields) == 0 {
		slots[0] = typed.OfBool(true)
	}
	v.Bytes, v.Items = nil, slots[:len(c.typ.Fields)]
	return nil
}

func (r *rowReader) list(element *column, items []typed.Value) error {
	for i := range items {
		if err := r.convert(element, &items[i]); err != nil {
			return within("["+strconv.Itoa(i)+"]", err)
		}
	}
	return nil
}

func (r *rowReader) entries(entry *layout, v *typed.Value) error {
	items, err := r.arena.Values(2*len(v.Items) + entry.slots)
	if err != nil {
		return err
	}
	slots, items := items[:entry.slots], items[entry.slots:]
	for i := range v.Items {
		clear(slots)
		if err := r.collect(entry, v.Items[i].Bytes, slots); err != nil {
			return err
		}
		if err := r.convert(&entry.columns[0], &slots[0]); err != nil {
			return err
		}
		copy(items[2*i:], slots[:2])
	}
	v.Items = r.arena.Distinct(items)
	for i := 1; i < len(v.Items) && err == nil; i += 2 {
		err = r.convert(&entry.columns[1], &v.Items[i])
	}
	return err
}

func (r *rowReader) json(f *field, v *typed.Value) error {
	if r.decoder == nil {
		r.decoder = &decoder{symbols: r.symbols, budget: new(budget(recordBudget))}
	}
	d, start := r.decoder, len(r.decoder.out)
	err := cmp.Or(d.value(f, wireValue{bytes: v.Bytes}, 0), d.reserve(0))
	v.Bytes, r.lossy = slices.Clip(d.out[start:]), r.lossy || d.lossy
	return err
}

// scalar leaves bytes, doubles and signed 64-bit integers as they were collected.
func (r *rowReader) scalar(f *field, v *typed.Value) (err error) {
	switch f.kind {
	case protoreflect.StringKind:
		if !f.checkUTF8 && !utf8.Valid(v.Bytes) {
			return errNotUTF8
		}
	case protoreflect.BoolKind:
		*v = typed.OfBool(v.Int != 0)
	case protoreflect.FloatKind:
		*v = typed.OfFloat(float64(math.Float32frombits(uint32(v.Int))))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		*v = r.arena.Unscaled(false, 0, uint64(v.Int))
	case protoreflect.EnumKind:
		name, known := f.enum.names[int64(int32(v.Int))]
		if !known {
			name = strconv.Itoa(int(int32(v.Int)))
		}
		*v, err = r.text(name)
	default:
		v.Int = integerValue(f.kind, uint64(v.Int))
	}
	return err
}

func (r *rowReader) text(s string) (typed.Value, error) {
	if r.textBytes += len(s); r.textBytes > schema.MaxDecodedBytes {
		return typed.Value{}, errLongJSON
	}
	return typed.OfBytes(append(r.arena.Bytes(len(s))[:0], s...)), nil
}
