package jsonschema

import (
	"fmt"
	"slices"
	"strings"
)

// keywords fills in one node. Like Confluent's registry it checks the type of each keyword's value, but not the
// rest of the metaschema: an empty enum or a name that is required twice is accepted.
type keywords struct {
	*compiler
	n     *node
	draft draft
}

// has reports whether a keyword means something in the draft. It is true for words that no draft knows.
func (d draft) has(keyword string) bool {
	switch keyword {
	case "const", "contains", "propertyNames":
		return d >= 6
	case "if", "then", "else":
		return d >= 7
	case "$dynamicRef", "$recursiveRef", "dependentRequired", "dependentSchemas", "maxContains",
		"minContains", "prefixItems", "unevaluatedItems", "unevaluatedProperties":
		return d.modern()
	case "dependencies", "format":
		return !d.modern()
	case "additionalItems":
		return d < 2020
	}
	return true
}

// constrainedBy returns the one type to which a keyword applies, or nullType.
func constrainedBy(keyword string) jsonType {
	switch keyword {
	case "format", "maxLength", "minLength", "pattern":
		return stringType
	case "exclusiveMaximum", "exclusiveMinimum", "maximum", "minimum", "multipleOf":
		return numberType
	case "additionalItems", "contains", "items", "maxItems", "minItems", "prefixItems", "unevaluatedItems",
		"uniqueItems":
		return arrayType
	case "additionalProperties", "dependencies", "dependentRequired", "dependentSchemas", "maxProperties",
		"minProperties", "patternProperties", "properties", "propertyNames", "required", "unevaluatedProperties":
		return objectType
	}
	return nullType
}

func (k keywords) read() {
	n := k.n
	if n.ref = k.resolve(k.typed("$ref", stringType), n.resource); n.ref != nil && !k.draft.modern() {
		return // the older drafts ignore what stands beside a $ref
	}
	n.types, n.constant, n.dynamicRef, n.logic = k.types(), k.get("const"), k.dynamicRef(), k.logicRules()
	if enum := k.typed("enum", arrayType); enum != nil {
		n.enum = k.setOf(enum)
	}
	for _, keyword := range n.source.all {
		switch t := constrainedBy(keyword.name); {
		case !k.draft.has(keyword.name):
		case t == stringType && n.strings == nil:
			n.strings = k.stringRules()
		case t == numberType && n.numbers == nil:
			n.numbers = k.numberRules()
		case t == arrayType && n.arrays == nil:
			n.arrays = k.arrayRules()
		case t == objectType && n.objects == nil:
			n.objects = k.objectRules()
		}
	}
	for _, keyword := range []string{"title", "description", "format"} {
		if v := k.get(keyword); v != nil && !v.is(stringType) && k.refusesFlawIn(v) {
			k.expect(v, stringType)
		}
	}
}

// refusesFlawIn identifies a flaw by its keyword, and by the property or definition that has it.
func (k keywords) refusesFlawIn(v *value) bool { return k.Refuses(k.n.source.name, v.name, v.text) }

func (k keywords) types() (types []jsonType) {
	add := func(name *value) {
		if i := slices.Index(typeNames[:], name.text); i < 0 || name.typ != stringType {
			k.refuse(name, `the type is none of "null", "boolean", "integer", "number", "string", "array" and "object"`)
		} else if !slices.Contains(types, jsonType(i)) {
			types = append(types, jsonType(i))
		}
	}
	if v := k.get("type"); v.is(arrayType) {
		types = []jsonType{}
		for _, name := range v.all {
			add(name)
		}
	} else if v != nil {
		add(v)
	}
	return types
}

func (k keywords) dynamicRef() *dynamicRef {
	ref, anchor := k.typed("$recursiveRef", stringType), recursiveAnchor
	if dynamic := k.typed("$dynamicRef", stringType); dynamic != nil {
		ref = dynamic
		_, anchor, _ = strings.Cut(ref.text, "#")
	}
	switch target := k.resolve(ref, k.n.resource); {
	case target == nil:
		return nil
	case target.resource.dynamic[anchor] == target:
		return &dynamicRef{target, anchor}
	default:
		return &dynamicRef{target: target}
	}
}

func (k keywords) logicRules() *logicRules {
	present := func(keyword string) bool { return k.get(keyword) != nil }
	if !slices.ContainsFunc([]string{"allOf", "anyOf", "oneOf", "not", "if", "then", "else"}, present) {
		return nil
	}
	return &logicRules{
		allOf: k.schemas("allOf"), anyOf: k.schemas("anyOf"), oneOf: k.schemas("oneOf"), not: k.schema("not"),
		condition: k.schema("if"), then: k.schema("then"), otherwise: k.schema("else"),
	}
}

func (k keywords) stringRules() *stringRules {
	r := &stringRules{length: k.counts("minLength", "maxLength")}
	if v := k.typed("pattern", stringType); v != nil {
		r.pattern = k.pattern(v.text, v)
	}
	return r
}

func (k keywords) numberRules() *numberRules {
	r := &numberRules{inclusive: interval{k.bound("minimum"), k.bound("maximum")}, multipleOf: k.bound("multipleOf")}
	if r.multipleOf != nil && r.multipleOf.sign == 0 {
		k.refuse(r.multipleOf.source, "expected a number other than 0")
	}
	r.exclusive.min, r.excludeMinimum = k.exclusive("exclusiveMinimum")
	r.exclusive.max, r.excludeMaximum = k.exclusive("exclusiveMaximum")
	return r
}

// exclusive reads a keyword that is a boolean in draft 4, and a number since. A stored schema may have either.
func (k keywords) exclusive(keyword string) (*bound, bool) {
	v := k.get(keyword)
	asBoolean := v.is(booleanType)
	if v != nil && asBoolean != (k.draft == 4) && k.refusesFlawIn(v) {
		asBoolean = !asBoolean // the draft's type, which v lacks
	}
	if asBoolean {
		return nil, k.typed(keyword, booleanType).isTrue()
	}
	return k.bound(keyword), false
}

func (k keywords) arrayRules() *arrayRules {
	r := &arrayRules{
		count:       k.counts("minItems", "maxItems"),
		unique:      k.typed("uniqueItems", booleanType).isTrue(),
		unevaluated: k.schema("unevaluatedItems"),
		contains:    k.schema("contains"),
	}
	switch items := k.get("items"); {
	case items.is(arrayType) && k.draft < 2020:
		r.tuple, r.additional = k.schemas("items"), k.schema("additionalItems")
	case k.get("prefixItems") != nil:
		r.tuple, r.additional = k.schemas("prefixItems"), k.schema("items")
	case !k.draft.modern():
		r.every, r.additional = k.schema("items"), k.schema("additionalItems")
	case items.is(booleanType):
		r.tuple, r.additional = []*node{}, k.schema("items")
	default:
		r.every = k.schema("items")
	}
	if r.contains != nil && k.draft.modern() {
		if r.matches = k.counts("minContains", "maxContains"); r.matches.min == nil {
			r.matches.min = &bound{parseDecimal("1"), &value{typ: numberType, name: "minContains", text: "1"}}
		}
	}
	return r
}

func (k keywords) objectRules() *objectRules {
	r := &objectRules{
		count:            k.counts("minProperties", "maxProperties"),
		required:         k.names(k.get("required")),
		properties:       k.namedSchemas("properties"),
		additional:       k.schema("additionalProperties"),
		unevaluated:      k.schema("unevaluatedProperties"),
		names:            k.schema("propertyNames"),
		dependentNames:   map[string]valueSet{},
		dependentSchemas: k.namedSchemas("dependentSchemas"),
	}
	for _, v := range k.typed("patternProperties", objectType).all {
		r.patterns = append(r.patterns, patternProperty{k.pattern(v.name, v), k.node(v, k.n.resource)})
	}
	for _, v := range k.typed("dependentRequired", objectType).all {
		r.dependentNames[v.name] = k.names(v)
	}
	for _, v := range k.typed("dependencies", objectType).all {
		if v.is(arrayType) {
			r.dependentNames[v.name] = k.names(v)
		} else {
			r.dependentSchemas[v.name] = k.node(v, k.n.resource)
		}
	}
	return r
}

func (k keywords) get(keyword string) *value {
	if !k.draft.has(keyword) {
		return nil
	}
	return k.n.source.get(keyword)
}

func (k keywords) typed(keyword string, t jsonType) *value { return k.expect(k.get(keyword), t) }

func (k keywords) schema(keyword string) *node { return k.node(k.get(keyword), k.n.resource) }

func (k keywords) schemas(keyword string) []*node {
	list := k.typed(keyword, arrayType)
	if list == nil {
		return nil
	}
	nodes := make([]*node, len(list.children))
	for i, v := range list.all {
		nodes[i] = k.node(v, k.n.resource)
	}
	return nodes
}

func (k keywords) namedSchemas(keyword string) map[string]*node {
	nodes := map[string]*node{}
	for _, v := range k.typed(keyword, objectType).all {
		nodes[v.name] = k.node(v, k.n.resource)
	}
	return nodes
}

func (k keywords) names(list *value) valueSet {
	if k.expect(list, arrayType) == nil {
		return nil
	}
	for _, name := range list.all {
		k.expect(name, stringType)
	}
	return k.setOf(list)
}

func (k keywords) bound(keyword string) *bound {
	if v := k.typed(keyword, numberType); v != nil {
		return &bound{parseDecimal(v.text), v}
	}
	return nil
}

func (k keywords) counts(minimum, maximum string) interval {
	counts := interval{k.bound(minimum), k.bound(maximum)}
	for _, b := range []*bound{counts.min, counts.max} {
		if b != nil && !b.isInteger() && k.refusesFlawIn(b.source) {
			k.refuse(b.source, "expected an integer")
		}
	}
	return counts
}

func (k keywords) pattern(text string, place *value) *pattern {
	p := k.patterns.add(text)
	if p.malformed() && k.Refuses("pattern", text) {
		k.refuse(place, fmt.Sprintf("invalid pattern: %.200s", p.err))
	}
	return p
}
