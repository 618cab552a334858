package jsonschema

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"ottla/internal/registry/typed"
)

const (
	maxInferredNameBytes = 128
	// An object is a map if it has more distinct names than maxStructNames. It is also one if it has at least
	// minMapNames, its values have one type, and the average name is in at most one of mapSparseness objects,
	// and none in most.
	maxStructNames, minMapNames, mapSparseness = 500, 20, 5
)

// Infer proposes a schema for records that are valid JSON. Each of them matches it and fits its columns. The notes
// name the places that get no typed column.
func Infer(records [][]byte) (text []byte, notes []string) {
	in := inference{fieldsLeft: typed.MaxFields}
	keywords := cmp.Or(in.keywords(records, "", 0), `"properties":{}`)
	return fmt.Appendf(nil, `{"$schema":"http://json-schema.org/draft-07/schema#",%s}`, keywords), in.notes
}

// inference looks at all values of one place at a time, as slices of the records. It asks the table's own reader
// what fits a column, so the two cannot disagree.
type inference struct {
	arena      typed.Arena
	fieldsLeft int // counted as the planner does
	notes      []string
}

func (in *inference) reader(v []byte) *rowReader {
	in.arena.Reset()
	return &rowReader{reader: reader{text: view(v)}, payload: v, arena: &in.arena}
}

// typesOf lists the types of the values, without null.
func (in *inference) typesOf(values [][]byte) (types []jsonType, nullable bool) {
	for _, v := range values {
		if t := in.reader(v).peek(); t == nullType {
			nullable = true
		} else if !slices.Contains(types, t) {
			types = append(types, t)
		}
	}
	return types, nullable
}

// keywords returns the subschema for the values of one place, without its braces. It is empty if they are all
// null or empty. Such a place stays undeclared, so that a table makes no column before its type is known.
func (in *inference) keywords(values [][]byte, place string, depth int) string {
	types, nullable := in.typesOf(values)
	if len(types) == 0 {
		return ""
	}
	if len(types) > 1 {
		return in.anyValue(place, fmt.Sprintf("both %ss and %ss", types[0], types[1]))
	}
	t, more := types[0], ""
	fit := func(kind typed.Kind) bool { return in.fit(values, t, kind) }
	switch t {
	case numberType:
		kind := typed.Double // also for 1.0, whose producer has a floating-point type
		if !slices.ContainsFunc(values, func(v []byte) bool { return bytes.ContainsAny(v, ".eE") }) {
			kind = typed.Long
		}
		if !fit(kind) {
			return in.anyValue(place, fmt.Sprintf("a number that a %s cannot hold", kind))
		}
		if kind == typed.Long {
			t = integerType
		}
	case stringType:
		switch {
		case fit(typed.Date):
			more = `,"format":"date"`
		case fit(typed.TimestampTZ):
			more = `,"format":"date-time"`
		case !fit(typed.String):
			return in.anyValue(place, "half of a surrogate pair")
		}
	case arrayType, objectType:
		if depth >= typed.MaxLevels || in.fieldsLeft < 2 {
			return in.anyValue(place, "too many levels or fields")
		}
		in.fieldsLeft--
		if t == objectType {
			more = in.object(in.childrenOf(values), place, depth)
		} else {
			more = subschema("items", in.keywords(in.childrenOf(values).all, place+"/*", depth+1))
		}
		if more == "" {
			in.fieldsLeft++
			return ""
		}
	}
	if nullable {
		return fmt.Sprintf(`"type":["%s","null"]%s`, t, more)
	}
	return fmt.Sprintf(`"type":"%s"%s`, t, more)
}

// fit reports whether a column of a kind holds all values, which have type t or are null.
func (in *inference) fit(values [][]byte, t jsonType, kind typed.Kind) bool {
	c := scalarColumn(t, kind)
	return !slices.ContainsFunc(values, func(v []byte) bool { return in.reader(v).read(c, new(typed.Value), 0) != nil })
}

// subschema returns a keyword after a comma, or nothing for a subschema without keywords.
func subschema(name, keywords string) string {
	if keywords == "" {
		return ""
	}
	return `,"` + name + `":{` + keywords + "}"
}

func (in *inference) note(place, remark string) {
	in.notes = append(in.notes, placeName(place)+" "+remark)
}

func (in *inference) anyValue(place, found string) string {
	in.note(place, "stays JSON text in a table: the sample has "+found)
	return `"description":"Any value: the sample has ` + found + `"`
}

func placeName(pointer string) string { return cmp.Or(pointer, "the whole record") }

// sampledChildren are the items of some arrays, or the properties of some objects.
type sampledChildren struct {
	parents    int
	all        [][]byte
	names      []string // as first seen
	byName     map[string][][]byte
	undeclared bool // some properties are not in names
	inexact    bool // a name has a lone surrogate, which no map can hold
}

func (in *inference) childrenOf(values [][]byte) *sampledChildren {
	c := &sampledChildren{byName: map[string][][]byte{}}
	for _, v := range values {
		r := in.reader(v)
		next := func() error {
			start := r.at
			err := r.skip(0)
			c.all = append(c.all, v[start:r.at])
			return err
		}
		switch r.peek() { // valid JSON gives no errors
		case arrayType:
			_ = r.each(']', 0, next)
		case objectType:
			c.parents++
			_ = r.each('}', 0, func() error {
				k, err := r.key()
				err = cmp.Or(err, next())
				c.nameLast(k)
				return err
			})
		}
	}
	return c
}

func (c *sampledChildren) nameLast(k propertyKey) {
	name := string(k.name)
	c.inexact = c.inexact || !k.exact
	if c.byName[name] == nil {
		if len(c.names) == typed.MaxFields || len(name) > maxInferredNameBytes || strings.ContainsRune(name, utf8.RuneError) {
			c.undeclared = true
			return
		}
		c.names = append(c.names, name)
	}
	c.byName[name] = append(c.byName[name], c.all[len(c.all)-1])
}

// isMap reports whether the names of some objects are data.
func (in *inference) isMap(c *sampledChildren, depth int) bool {
	types, _ := in.typesOf(c.all)
	sparse := len(c.names) >= minMapNames && len(types) == 1 && len(c.all)*mapSparseness <= len(c.names)*c.parents
	wide := len(c.names) > maxStructNames && depth > 0 // a wide record keeps its first columns
	hasCommon := slices.ContainsFunc(c.names, func(name string) bool { return 2*len(c.byName[name]) > c.parents })
	return ((sparse && !hasCommon) || wide) && !c.inexact
}

// object returns the keywords of a map or a struct, after a comma, or nothing if no property has a type.
func (in *inference) object(c *sampledChildren, place string, depth int) string {
	if in.isMap(c, depth) {
		in.fieldsLeft--
		return subschema("additionalProperties", in.keywords(c.all, place+"/*", depth+1))
	}
	return subschema("properties", in.properties(c, c.names, place, depth))
}

// properties returns the subschemas for some of the names in c, without the braces around them.
func (in *inference) properties(c *sampledChildren, wanted []string, place string, depth int) string {
	names := wanted[:min(len(wanted), max(in.fieldsLeft, 0))]
	in.fieldsLeft -= len(names)
	if c.undeclared || len(names) < len(wanted) {
		in.note(place, "has too many or unusable names: a table keeps those in _extra")
	}
	var b []byte
	for _, name := range names {
		keywords := in.keywords(in.valuesOf(c, name, depth), place+pointerStep(name), depth+1)
		if keywords == "" {
			in.fieldsLeft++
			in.note(place+pointerStep(name), "gets no type yet: the sample has only null or empty values")
			continue
		}
		b = appendString(appendComma(b, len(b)), name)
		b = fmt.Appendf(b, ":{%s}", keywords)
	}
	return string(b)
}

// valuesOf returns the values of a property. An upsert table recognizes Debezium's envelope only if the schema declares
// after, and before or source. So where the sample has only nulls for one row of the envelope, the other stands in.
func (in *inference) valuesOf(c *sampledChildren, name string, depth int) [][]byte {
	values := c.byName[name]
	needed := name == "after" || (name == "before" && c.byName["source"] == nil)
	if depth > 0 || !needed || c.byName["op"] == nil {
		return values
	}
	if types, _ := in.typesOf(values); len(types) > 0 {
		return values
	}
	return slices.Concat(c.byName["before"], c.byName["after"])
}
