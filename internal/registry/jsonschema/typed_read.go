package jsonschema

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"unsafe"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

// maxMisfits bounds how often a record is read on after a value that does not fit.
const maxMisfits = 100

// rowReader reads one record in one pass, without building its tree.
type rowReader struct {
	reader
	payload []byte // the same memory as text
	arena   *typed.Arena
	misfits int
	drifts  bool // see Follower.Read
}

// view returns b as a string, which must not outlive the call of Read.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func (c *column) Type() typed.Type { return c.typ }

func (c *column) Read(payload []byte, arena *typed.Arena) (v typed.Value, err error) {
	if err := checkSize(payload); err != nil {
		return v, err
	}
	r := rowReader{reader: reader{text: view(payload)}, payload: payload, arena: arena}
	if err := r.read(c, &v, 0); err != nil {
		return typed.Value{}, err
	}
	return v, r.end()
}

// peek returns the type of the next value by its first byte.
func (r *rowReader) peek() jsonType {
	if r.skipSpace(); r.at < len(r.text) {
		switch r.text[r.at] {
		case '"':
			return stringType
		case '{':
			return objectType
		case '[':
			return arrayType
		case 't', 'f':
			return booleanType
		case 'n':
			return nullType
		}
	}
	return numberType
}

func (r *rowReader) read(c *column, v *typed.Value, depth int) (err error) {
	found := r.peek()
	start := r.at
	switch {
	case found == nullType:
		*v, err = typed.Value{}, r.skip(depth)
	case c.expects == nullType:
		err = r.skip(depth)
		*v = typed.OfBytes(r.payload[start:r.at])
	case found == stringType && c.typ.Kind == typed.Decimal && !c.followed:
		*v, err = r.fromUnscaled(&c.typ)
	case found == stringType && c.isBinaryFloat:
		*v, err = r.fromInfinite()
	case found != c.expects:
		err = cmp.Or(r.skip(depth), fmt.Errorf("expected %s, found %s", c.expects, found))
	case found == booleanType:
		*v, err = typed.OfBool(r.text[start] == 't'), r.skip(depth)
	case found == numberType:
		*v, err = r.fromNumber(c)
		r.drifts = r.drifts || (err != nil && c.grows)
	case found == stringType:
		*v, err = r.fromString(c.typ.Kind)
		if c.followed && c.typ.Kind == typed.TimestampTZ && err == nil && !hasZone(r.payload[start:r.at]) {
			err = errors.New("the time has no zone") // and no schema says that it is UTC
		}
		r.drifts = r.drifts || (err != nil && c.grows)
	case found == arrayType:
		*v, err = r.list(c.element, depth+1)
	case c.typ.Kind == typed.Map:
		*v, err = r.entries(c.element, depth+1)
	case c.followed:
		*v, err = r.followedFields(c, depth+1)
	default:
		*v, err = r.fields(c, depth+1)
	}
	if err != nil && r.arena.Lenient && depth > 0 {
		r.at, *v = start, typed.Value{}
		return r.skip(depth)
	}
	return err
}

// skip checks the syntax of a value.
func (r *rowReader) skip(depth int) (err error) {
	switch r.peek() {
	case stringType:
		_, _, err = r.unquote()
	case arrayType:
		err = r.each(']', depth+1, func() error { return r.skip(depth + 1) })
	case objectType:
		err = r.each('}', depth+1, func() error {
			if _, err := r.key(); err != nil {
				return err
			}
			return r.skip(depth + 1)
		})
	default:
		_, err = r.value(depth)
	}
	return err
}

// each calls visit at each child of the array or object that begins here.
func (r *rowReader) each(closing byte, depth int, visit func() error) error {
	if depth > schema.MaxDepth {
		return r.tooDeep()
	}
	r.at++
	first := true
	for r.skipSpace(); !r.take(closing); r.skipSpace() {
		if !first && !r.take(',') {
			return r.expected("a comma or " + string(closing))
		}
		if err := visit(); err != nil {
			return err
		}
		first = false
	}
	return nil
}

// propertyKey is the name of a property in a record.
type propertyKey struct {
	name  []byte
	start int  // of its opening quote
	exact bool // it has no lone surrogate
}

func (r *rowReader) key() (k propertyKey, err error) {
	if r.peek() != stringType {
		return k, r.expected("a name in double quotes")
	}
	k.start = r.at
	k.name, k.exact, err = r.unquote()
	if r.skipSpace(); err == nil && !r.take(':') {
		err = r.expected("a colon")
	}
	return k, err
}

// misfit is a property whose value is valid JSON that its column cannot hold.
type misfit struct {
	written []byte // with the name
	cause   error
}

// members calls visit at the value of each property. The last of several with one name counts, so the misfits are
// known only at the end of the object.
func (r *rowReader) members(depth int, visit func(propertyKey) error) (misfits map[string]misfit, err error) {
	err = r.each('}', depth, func() error {
		k, err := r.key()
		if err != nil {
			return err
		}
		before := r.at
		if err = visit(k); err == nil {
			if _, repeats := misfits[view(k.name)]; repeats {
				delete(misfits, view(k.name))
				r.arena.Inexact = true
			}
			return nil
		}
		if r.at, r.misfits = before, r.misfits+1; r.misfits > maxMisfits || r.skip(depth) != nil {
			return within(string(k.name), err)
		}
		if misfits == nil {
			misfits = map[string]misfit{}
		}
		misfits[string(k.name)] = misfit{r.payload[k.start:r.at], err}
		return nil
	})
	return misfits, err
}

func firstMisfit(misfits map[string]misfit) error {
	if len(misfits) == 0 {
		return nil
	}
	name := slices.Min(slices.Collect(maps.Keys(misfits)))
	return within(name, misfits[name].cause)
}

func (r *rowReader) list(element *column, depth int) (typed.Value, error) {
	var items []typed.Value
	err := r.each(']', depth, func() (err error) {
		i := len(items)
		if items, err = r.arena.Grow(items, 1); err != nil {
			return err
		}
		if err := r.read(element, &items[i], depth); err != nil {
			return within(strconv.Itoa(i), err)
		}
		return nil
	})
	return typed.OfItems(items), err
}

func (r *rowReader) entries(element *column, depth int) (typed.Value, error) {
	var items []typed.Value
	misfits, err := r.members(depth, func(k propertyKey) error {
		if !k.exact {
			return errLoneSurrogate
		}
		grown, err := r.arena.Grow(items, 2)
		if err != nil {
			return err
		}
		items = grown
		items[len(items)-2] = typed.OfBytes(k.name)
		return r.read(element, &items[len(items)-1], depth)
	})
	distinct := r.arena.Distinct(items)
	r.arena.Inexact = r.arena.Inexact || len(distinct) < len(items)
	return typed.OfItems(distinct), cmp.Or(err, firstMisfit(misfits))
}

func (r *rowReader) fields(c *column, depth int) (typed.Value, error) {
	items, err := r.arena.Values(len(c.typ.Fields))
	if err != nil {
		return typed.Value{}, err
	}
	var extra []byte
	next := 0
	misfits, err := r.members(depth, func(k propertyKey) error {
		if i, declared := c.slotOf(view(k.name), next); declared && k.exact {
			next = i + 1
			r.arena.Inexact = r.arena.Inexact || items[i].Valid // the name is repeated
			return r.read(c.properties[i], &items[i], depth)
		}
		switch {
		case !c.open && r.arena.Lenient: // the struct has no _extra
			return r.skip(depth)
		case !c.open:
			return errors.New("the schema does not allow this property")
		}
		err := r.skip(depth)
		extra = r.appendMember(extra, r.payload[k.start:r.at])
		return err
	})
	for i := 0; c.loose && len(misfits) > 0 && i < len(c.properties); i++ {
		if m, ok := misfits[c.typ.Fields[i].Name]; ok {
			items[i], extra = typed.Value{}, r.appendMember(extra, m.written)
			delete(misfits, c.typ.Fields[i].Name)
		}
	}
	if extra != nil {
		extra[0] = '{'
		items[len(c.properties)] = typed.OfBytes(r.arena.AppendBytes(extra, '}'))
	}
	return typed.OfItems(items), cmp.Or(err, firstMisfit(misfits))
}

func (r *rowReader) appendMember(extra, written []byte) []byte {
	return r.arena.AppendBytes(r.arena.AppendBytes(extra, ','), written...)
}

// slotOf tries a guess first, since most serializers write the properties in the schema's order.
func (c *column) slotOf(name string, guess int) (int, bool) {
	if guess < len(c.properties) && c.typ.Fields[guess].Name == name {
		return guess, true
	}
	i, ok := c.slots[name]
	return i, ok
}

// placeError is a mistake in a record, with the JSON pointer to it.
type placeError struct {
	pointer string
	cause   error
}

func (e *placeError) Error() string { return fmt.Sprintf("#%s: %v", e.pointer, e.cause) }
func (e *placeError) Unwrap() error { return e.cause }

// within puts a name or an index in front of the pointer of err.
func within(step string, err error) error {
	if inner, ok := errors.AsType[*placeError](err); ok {
		return &placeError{pointerStep(step) + inner.pointer, inner.cause}
	}
	return &placeError{pointerStep(step), err}
}
