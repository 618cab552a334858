package jsonschema

import (
	"cmp"
	"slices"
)

// shape is a subschema as the compatibility rules see it: of exactly one class. A subschema that mixes classes,
// such as {"type": "string", "enum": ["a"]}, is an implied allOf, and a list of types is an anyOf.
type shape struct {
	class    string // the name of a type other than integer, a keyword, "true", "false" or "empty"
	node     *node
	source   *value // the keywords that it stands for
	integer  bool
	implied  bool
	branches []*shape // of allOf, anyOf and oneOf
	distinct []*shape // the branches without repetitions
}

func (s *shape) isUnion() bool    { return s.class == "anyOf" || s.class == "oneOf" }
func (s *shape) isCombined() bool { return s.isUnion() || s.class == "allOf" }
func (s *shape) allowsAll() bool  { return s.class == "true" || s.class == "empty" }

func (s *shape) name() string {
	if s.integer {
		return "integer"
	}
	return s.class
}

// isConnectBytes reports whether Kafka Connect wrote the schema for bytes, to which it has given several types.
func (s *shape) isConnectBytes() bool {
	t := s.source.get("connect.type")
	return t != nil && t.text == "bytes"
}

func (c *comparison) shapeOf(n *node) *shape {
	s := c.shapes[n]
	if s != nil {
		return s
	}
	switch parts := slices.Concat(c.keywordShapes(n), typeShapes(n)); {
	case n.source.is(booleanType):
		s = &shape{class: n.source.text, node: n}
	case len(parts) == 0:
		s = &shape{class: "empty", node: n}
	case len(parts) == 1:
		s = parts[0]
	default:
		s = &shape{class: "allOf", node: n, implied: true, branches: parts, distinct: parts}
	}
	s.source, c.shapes[n] = n.source, s
	return s
}

func (c *comparison) keywordShapes(n *node) (parts []*shape) {
	add := func(keyword string, present bool, nodes ...*node) {
		if present {
			branches := c.branches(nodes)
			source := cmp.Or(n.source.get(keyword), n.source)
			parts = append(parts,
				&shape{class: keyword, node: n, source: source, branches: branches, distinct: c.distinct(branches)})
		}
	}
	add("$ref", n.ref != nil || n.dynamicRef != nil)
	add("enum", n.enum != nil)
	add("const", n.constant != nil)
	if r := n.logic; r != nil {
		add("allOf", r.allOf != nil, r.allOf...)
		add("anyOf", r.anyOf != nil, r.anyOf...)
		add("oneOf", r.oneOf != nil, r.oneOf...)
		add("not", r.not != nil)
		add("if", r.condition != nil || !n.resource.draft.modern() && cmp.Or(r.then, r.otherwise) != nil)
	}
	return parts
}

// typeShapes returns the declared type, and the other types for which the subschema has keywords.
func typeShapes(n *node) (parts []*shape) {
	undeclared := [len(typeNames)]bool{
		stringType: n.strings != nil, numberType: n.numbers != nil,
		arrayType: n.arrays != nil, objectType: n.objects != nil,
	}
	for _, t := range n.types {
		integer := t == integerType
		if integer {
			t = numberType
		}
		parts, undeclared[t] = append(parts, typeShape(n, t, integer)), false
	}
	if n.types != nil && n.source.get("type").is(arrayType) {
		parts = []*shape{{class: "anyOf", node: n, source: n.source, branches: parts, distinct: parts}}
	}
	for t, present := range undeclared {
		if present {
			parts = append(parts, typeShape(n, jsonType(t), false))
		}
	}
	return parts
}

func typeShape(n *node, t jsonType, integer bool) *shape {
	source := &value{typ: objectType}
	for _, keyword := range n.source.children {
		applies := t != nullType && constrainedBy(keyword.name) == t && n.resource.draft.has(keyword.name)
		if applies || keyword.name == "type" && (integer || slices.Contains(n.types, t)) {
			source.children = append(source.children, keyword)
		}
	}
	return &shape{class: t.String(), node: n, source: source, integer: integer}
}

func (c *comparison) branches(nodes []*node) (branches []*shape) {
	for _, n := range nodes {
		// In the modern drafts, Confluent's registry counts each part of a mixed branch as a branch.
		if s := c.shapeOf(n); s.implied && n.resource.draft.modern() {
			branches = append(branches, s.branches...)
		} else {
			branches = append(branches, s)
		}
	}
	return branches
}

func (c *comparison) distinct(branches []*shape) []*shape {
	order := func(a, b *shape) int { return cmp.Or(cmp.Compare(a.class, b.class), c.order(a.source, b.source)) }
	sorted := slices.SortedFunc(slices.Values(branches), order)
	return slices.CompactFunc(sorted, func(a, b *shape) bool { return order(a, b) == 0 })
}

// dereference follows one $ref, and no more, as Confluent's registry does.
func (c *comparison) dereference(s *shape) *shape {
	switch {
	case s.class != "$ref":
		return s
	case s.node.ref != nil:
		return c.shapeOf(s.node.ref)
	}
	return c.shapeOf(s.node.dynamicRef.target)
}
