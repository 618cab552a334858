package jsonschema

import (
	"cmp"
	"maps"
	"slices"

	"ottla/internal/registry/schema"
)

const maxOutlineSteps = 200_000

// typeSet has a bit for each jsonType. That of numberType stands for the numbers with a fraction.
type typeSet uint8

const (
	anyType   typeSet = 1<<len(typeNames) - 1
	anyNumber typeSet = 1<<numberType | 1<<integerType
	onlyNull  typeSet = 1 << nullType
)

// outline is what all values of a subschema have in common, with $ref, allOf, anyOf and oneOf worked out for one
// level. It ignores keywords such as not and if, so it may allow more than the subschema, but never less,
// unless its object is loose. A nil node allows everything.
type outline struct {
	types  typeSet
	likely typeSet // as types, if "properties" implies an object and "items" an array
	hint   hint
	items  *node
	object objectOutline
	origin []*node // the subschemas that gave items and object, by which recursion is recognized
}

type objectOutline struct {
	names      []string // as written
	properties map[string]*node
	others     *node
	loose      bool // an alternative that does not declare a property may give it any type
}

func (o objectOutline) property(name string) *node { return cmp.Or(o.properties[name], o.others) }

// outliner computes outlines. Beyond its limits, a subschema allows everything.
type outliner struct {
	budget
	known map[*node]*outline
}

func (l *outliner) outline(n *node, depth int) *outline {
	if o := l.known[n]; o != nil {
		return o
	}
	o := &outline{types: anyType, likely: anyType}
	if n == nil || depth > schema.MaxDepth || !l.spend(1) {
		return o
	}
	l.known[n] = o // for a circular $ref
	o = ownOutline(n)
	rules := cmp.Or(n.logic, &logicRules{})
	parts := append([]*node{n.ref}, rules.allOf...)
	if n.dynamicRef != nil && n.dynamicRef.anchor == "" {
		parts = append(parts, n.dynamicRef.target)
	}
	for _, part := range parts {
		if part != nil {
			o = l.intersect(o, l.outline(part, depth+1))
		}
	}
	for _, branches := range [][]*node{rules.anyOf, rules.oneOf} {
		union := &outline{}
		for _, branch := range branches {
			union = l.unite(union, l.outline(branch, depth+1))
		}
		if branches != nil {
			o = l.intersect(o, union)
		}
	}
	l.known[n] = o
	return o
}

func ownOutline(n *node) *outline {
	o := &outline{types: ownTypes(n), hint: hintOf(n.source)}
	var implied typeSet
	if r := n.arrays; r != nil {
		if o.items = r.every; r.tuple != nil {
			o.items = anyOf(append(slices.Clip(r.tuple), r.additional)...)
		}
		if o.items != nil {
			implied |= 1 << arrayType
		}
	}
	if n.objects != nil {
		if o.object = ownObject(n.objects); o.object.names != nil || o.object.others != nil {
			implied |= 1 << objectType
		}
	}
	if o.likely = o.types; implied != 0 {
		o.origin = []*node{n}
		if o.types == anyType {
			o.likely = implied
		}
	}
	return o
}

func ownObject(r *objectRules) objectOutline {
	others := []*node{r.additional}
	for _, p := range r.patterns {
		others = append(others, p.schema)
	}
	names := slices.SortedFunc(maps.Keys(r.properties), func(a, b string) int {
		return asWritten(*r.properties[a].source, *r.properties[b].source)
	})
	return objectOutline{names: names, properties: r.properties, others: anyOf(others...)}
}

func ownTypes(n *node) (set typeSet) {
	switch {
	case n.isFalse():
	case n.types != nil: // before enum, so that a new constant does not change the column
		for _, t := range n.types {
			if set |= 1 << t; t == numberType {
				set |= anyNumber
			}
		}
	case n.constant != nil:
		return typeOf(n.constant)
	case n.enum != nil:
		for _, v := range n.enum {
			set |= typeOf(v)
		}
	default:
		return anyType
	}
	return set
}

func typeOf(v *value) typeSet {
	if v.typ == numberType && parseDecimal(v.text).isInteger() {
		return 1 << integerType
	}
	return 1 << v.typ
}

func (l *outliner) intersect(a, b *outline) *outline {
	o := l.combine(a, b, allOf)
	o.types, o.likely, o.hint = a.types&b.types, a.likely&b.likely, cmp.Or(a.hint, b.hint)
	return o
}

func (l *outliner) unite(a, b *outline) *outline {
	o := l.combine(a, b, anyOf)
	o.types, o.likely = a.types|b.types, a.likely|b.likely
	o.object.preferDeclared(a.object, b.object)
	for range 2 { // a branch says nothing about the types that it does not allow
		if a.types&(1<<objectType) == 0 && b.types&(1<<objectType) != 0 {
			o.object = b.object
		}
		if a.types&(1<<arrayType) == 0 && b.types&(1<<arrayType) != 0 {
			o.items = b.items
		}
		if a.types&^onlyNull == 0 || a.hint == b.hint {
			o.hint = b.hint
		}
		a, b = b, a
	}
	return o
}

// preferDeclared gives a property of the union of a and b the type of the only one that declares it. Objects are open
// by default, so a union of event types would otherwise have hardly a typed column.
func (o *objectOutline) preferDeclared(a, b objectOutline) {
	for _, name := range o.names {
		if a.properties[name] == nil || b.properties[name] == nil {
			o.properties[name] = cmp.Or(a.properties[name], b.properties[name])
			o.loose = o.loose || o.others == nil || !o.others.isFalse()
		}
	}
}

// combine joins what two outlines say about items and properties.
func (l *outliner) combine(a, b *outline, join func(...*node) *node) *outline {
	if !l.spend(1 + len(a.origin) + len(b.origin)) {
		return &outline{}
	}
	object := objectOutline{properties: map[string]*node{}, others: join(a.object.others, b.object.others)}
	object.loose = a.object.loose || b.object.loose
	for _, name := range slices.Concat(a.object.names, b.object.names) {
		if !l.spend(1 + len(name)/maxColumnNameBytes) {
			return &outline{}
		}
		if object.properties[name] == nil {
			object.names = append(object.names, name)
			object.properties[name] = cmp.Or(join(a.object.property(name), b.object.property(name)), &node{})
		}
	}
	return &outline{items: join(a.items, b.items), object: object, origin: slices.Concat(a.origin, b.origin)}
}

func allOf(nodes ...*node) *node {
	if nodes = slices.DeleteFunc(nodes, func(n *node) bool { return n == nil }); len(nodes) <= 1 {
		return cmp.Or(nodes...)
	}
	return &node{logic: &logicRules{allOf: nodes}}
}

func anyOf(nodes ...*node) *node {
	if slices.Contains(nodes, nil) {
		return nil
	}
	first := nodes[0]
	if nodes = slices.DeleteFunc(nodes, (*node).isFalse); len(nodes) <= 1 {
		return cmp.Or(cmp.Or(nodes...), first)
	}
	return &node{logic: &logicRules{anyOf: nodes}}
}
