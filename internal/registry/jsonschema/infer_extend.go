package jsonschema

import (
	"fmt"
	"slices"

	"ottla/internal/registry/typed"
)

// Extend is Infer for a subject that has a schema. It keeps all properties and keywords of that, adds the records' new
// properties, and widens a type only from integer to number or by null. The notes name the values that still do not fit.
func Extend(registered string, records [][]byte) (text []byte, notes []string, _ error) {
	root, err := readSchema(registered)
	if err != nil {
		return nil, nil, err
	}
	in := inference{fieldsLeft: typed.MaxFields - countFields(root)}
	err = in.extend(root, records, "", 0)
	return appendValue(nil, root, asWritten), in.notes, err
}

// countFields estimates the fields of a schema's columns: one for each subschema, each _extra and each map's key.
func countFields(v *value) (n int) {
	for _, child := range v.all {
		n += countFields(child)
	}
	if v.get("additionalProperties").is(objectType) {
		n++
	}
	if v.is(objectType) {
		n++
	}
	return n
}

// extend changes the subschema s for the values of its place.
func (in *inference) extend(s *value, values [][]byte, place string, depth int) error {
	types, nullable := in.typesOf(values)
	for _, keyword := range []string{"$ref", "$dynamicRef", "allOf", "anyOf", "oneOf", "patternProperties"} {
		if s.get(keyword) == nil {
			continue
		}
		if slices.Contains(types, objectType) {
			in.note(place, "gets no new properties: inference does not look into "+keyword)
		}
		return nil
	}
	if nullable && !allows(s, nullType) && s.get("enum") == nil && s.get("const") == nil {
		list := s.get("type")
		list.typ, list.children = arrayType, append(typeList(list), value{typ: stringType, text: "null"})
	}
	for _, t := range types {
		ofType := slices.DeleteFunc(slices.Clone(values), func(v []byte) bool { return in.reader(v).peek() != t })
		var err error
		switch {
		case t == numberType && !allows(s, numberType) && allows(s, integerType):
			in.widenInteger(s.get("type"), ofType, place)
		case !allows(s, t):
			in.note(place, fmt.Sprintf("keeps its registered type, although the sample has %ss", t))
		case t == stringType:
			kind := hintOf(s).refine(scalarColumn(t, typed.String)).typ.Kind
			if !in.fit(ofType, t, kind) {
				in.note(place, fmt.Sprintf("keeps its registered type, although a %s cannot hold all its strings", kind))
			}
		case t == arrayType && s.get("items").is(objectType):
			err = in.extend(s.get("items"), in.childrenOf(ofType).all, place+"/*", depth+1)
		case t == objectType && s.is(objectType):
			err = in.extendObject(s, in.childrenOf(ofType), place, depth)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// typeList returns the names in the keyword type, which has one or a list of them.
func typeList(keyword *value) []value {
	if keyword.is(arrayType) {
		return keyword.children
	}
	return []value{{typ: stringType, text: keyword.text}}
}

func allows(s *value, t jsonType) bool {
	keyword := s.get("type")
	return keyword == nil || slices.ContainsFunc(typeList(keyword), func(v value) bool { return v.text == t.String() })
}

func (in *inference) widenInteger(keyword *value, numbers [][]byte, place string) {
	if in.fit(numbers, numberType, typed.Long) {
		return
	}
	hasFraction := slices.ContainsFunc(numbers, func(v []byte) bool {
		number, err := in.reader(v).value(0)
		return err == nil && !parseDecimal(number.text).isInteger()
	})
	if !hasFraction || !in.fit(numbers, numberType, typed.Double) {
		in.note(place, "stays an integer: neither a long nor a double holds all its numbers")
		return
	}
	in.note(place, "widens from integer to number")
	keyword.text = numberType.String()
	for _, name := range keyword.all {
		if name.text == integerType.String() {
			name.text = numberType.String()
		}
	}
}

func (in *inference) extendObject(s *value, c *sampledChildren, place string, depth int) error {
	declared, others := s.get("properties"), s.get("additionalProperties")
	if declared == nil && others.is(objectType) {
		return in.extend(others, c.all, place+"/*", depth+1)
	}
	if declared == nil && depth > 0 {
		return nil // a table has a column of JSON text for it, which must go on getting its values
	}
	var added []string
	for _, name := range c.names {
		property := declared.get(name)
		if property == nil {
			added = append(added, name)
		} else if err := in.extend(property, c.byName[name], place+pointerStep(name), depth+1); err != nil {
			return err
		}
	}
	if len(added) > 0 && in.isMap(c, depth) {
		in.note(place, "gets no new properties, because its names look like data: a table keeps those in _extra")
		return nil
	}
	more, err := readSchema(`{"properties":{` + in.properties(c, added, place, depth) + "}}")
	switch {
	case err != nil:
		return err
	case declared != nil:
		declared.addAll(more.get("properties"))
	case len(more.get("properties").children) > 0:
		s.addAll(more)
	}
	return nil
}

// addAll puts the properties of another object after those of v.
func (v *value) addAll(other *value) {
	var next int32
	for _, property := range v.all {
		next = max(next, property.position+1)
	}
	for _, property := range other.children {
		property.position += next
		v.children = append(v.children, property)
	}
	v.children = new(reader).appendSorted(nil, v.children)
}
