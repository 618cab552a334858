package avro

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/registry/schema"
)

type style uint8

const (
	// canonical is the text of Java's Schema.toString. Schema ids depend on it, so it must never change.
	canonical style = iota
	// normalized also sorts properties and aliases, and spells each number in a default by its type.
	normalized
	// outline is what two definitions of one name must agree on: normalized, without docs and aliases, and
	// with the named types inside as names.
	outline
)

type printer struct {
	style   style
	known   map[name]bool // types that are written as their names
	out     []byte
	tooDeep bool // the text is incomplete
}

func newPrinter(style style, known []name) *printer {
	p := &printer{style: style, known: map[name]bool{}}
	for _, name := range known {
		p.known[name] = true
	}
	return p
}

func (p *printer) print(n *node) string {
	p.node(n, "", 0)
	return string(p.out)
}

// separate appends the comma that the next key or value needs in compact JSON.
func separate(out []byte) []byte {
	if len(out) == 0 || strings.IndexByte("[{:", out[len(out)-1]) >= 0 {
		return out
	}
	return append(out, ',')
}

func (p *printer) begin(bracket byte) { p.out = append(separate(p.out), bracket) }

func (p *printer) end(bracket byte) { p.out = append(p.out, bracket) }

func (p *printer) quoted(text string) { p.out = appendQuoted(separate(p.out), text) }

func (p *printer) key(key string) { p.out = append(appendQuoted(separate(p.out), key), ':') }

func (p *printer) attribute(key, text string) {
	p.key(key)
	p.quoted(text)
}

func (p *printer) list(key string, texts []string) {
	p.key(key)
	p.begin('[')
	for _, text := range texts {
		p.quoted(text)
	}
	p.end(']')
}

func (p *printer) node(n *node, space string, depth int) {
	switch {
	case n.isNamed() && (p.known[n.name] || p.style == outline && depth > 0):
		p.quoted(n.name.relativeTo(space))
	case n.kind.nests() && depth == schema.MaxDepth:
		p.tooDeep = true
	case n.isNamed():
		p.definition(n, space, depth)
	case n.kind == kindUnion:
		p.begin('[')
		for _, branch := range n.branches {
			p.node(branch, space, depth)
		}
		p.end(']')
	case n.kind.isPrimitive() && len(n.properties) == 0:
		p.quoted(n.kind.String())
	default:
		p.begin('{')
		p.attribute("type", n.kind.String())
		if n.element != nil {
			p.key(n.kind.elementKey())
			p.node(n.element, space, depth+1)
		}
		p.typeProperties(n)
		p.end('}')
	}
}

func (p *printer) definition(n *node, space string, depth int) {
	p.known[n.name] = true
	p.begin('{')
	p.heading(n, space)
	switch n.kind {
	case kindRecord:
		p.key("fields")
		p.begin('[')
		for _, f := range n.fields {
			p.field(f, n.name.space, depth+1)
		}
		p.end(']')
	case kindEnum:
		p.list("symbols", n.symbols)
		if n.defaultSymbol != nil && p.style != outline {
			p.attribute("default", n.defaultSymbol.text)
		}
	case kindFixed:
		p.key("size")
		p.out = strconv.AppendInt(p.out, int64(n.size), 10)
	}
	p.typeProperties(n)
	p.typeAliases(n)
	p.end('}')
}

func (p *printer) heading(n *node, space string) {
	if n.isError && p.style == canonical {
		p.attribute("type", "error")
	} else {
		p.attribute("type", n.kind.String())
	}
	p.attribute("name", n.name.simple)
	if n.name.space != space {
		p.attribute("namespace", n.name.space)
	}
	if n.doc != nil && (p.style == canonical || p.style == normalized && n.doc.text != "") {
		p.attribute("doc", n.doc.text)
	}
}

func (p *printer) field(f field, space string, depth int) {
	p.begin('{')
	p.attribute("name", f.name)
	p.key("type")
	p.node(f.node, space, depth)
	if f.doc != nil && p.style != outline {
		p.attribute("doc", f.doc.text)
	}
	if f.defaultValue != nil {
		p.key("default")
		p.value(f.defaultValue, f.node)
	}
	if f.order != "ascending" {
		p.attribute("order", f.order)
	}
	if len(f.aliases) > 0 && p.style != outline {
		p.list("aliases", ordered(p.style, f.aliases, strings.Compare))
	}
	p.members(ordered(p.style, f.properties, compareKeys), nil)
	p.end('}')
}

func (p *printer) typeAliases(n *node) {
	if len(n.aliases) == 0 || p.style == outline {
		return
	}
	var texts []string
	for _, alias := range ordered(p.style, n.aliases, compareNames) {
		texts = append(texts, alias.relativeTo(n.name.space))
	}
	p.list("aliases", texts)
}

// typeProperties writes the properties of n. Normalization puts those of a valid logical type first.
func (p *printer) typeProperties(n *node) {
	rank := func(v *value) int {
		if n.logical != nil && slices.Contains(n.logical.attributes, v.key) {
			return 0
		}
		return 1
	}
	compare := func(a, b *value) int { return cmp.Or(rank(a)-rank(b), compareKeys(a, b)) }
	p.members(ordered(p.style, n.properties, compare), nil)
}

func (p *printer) members(members []*value, n *node) {
	for _, m := range members {
		p.key(m.key)
		p.value(m, memberType(n, m.key))
	}
}

// value writes a default of type n or, if n is nil, a property.
func (p *printer) value(v *value, n *node) {
	switch n = defaultType(n, v); {
	case v.shape == jsonString:
		p.quoted(v.text)
	case v.shape == jsonArray:
		p.begin('[')
		for _, item := range v.items {
			p.value(item, memberType(n, ""))
		}
		p.end(']')
	case v.shape == jsonObject:
		p.begin('{')
		p.members(ordered(p.style, v.items, compareKeys), n)
		p.end('}')
	case v.shape == jsonNumber:
		p.number(v, n)
	default:
		p.out = append(separate(p.out), v.text...)
	}
}

func (p *printer) number(v *value, n *node) {
	text := v.text
	if text == "-0" {
		text = "0"
	}
	switch p.out = separate(p.out); {
	case p.style != canonical && n != nil && n.kind.isFloating():
		p.out = appendJavaFloat(p.out, text, n.kind.bits())
	case v.isInteger():
		p.out = append(p.out, text...)
	default:
		p.out = appendJavaFloat(p.out, text, 64)
	}
}

// ordered returns list in the order in which a style writes it.
func ordered[T any](s style, list []T, compare func(a, b T) int) []T {
	if s == canonical {
		return list
	}
	return slices.SortedFunc(slices.Values(list), compare)
}

func compareKeys(a, b *value) int { return strings.Compare(a.key, b.key) }

func compareNames(a, b name) int {
	if a.space == b.space {
		return strings.Compare(a.simple, b.simple)
	}
	return strings.Compare(a.String(), b.String())
}
