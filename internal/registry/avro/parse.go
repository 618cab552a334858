package avro

import (
	"slices"
	"strings"

	"ottla/internal/registry/schema"
)

var (
	typeAttributes = []string{"type", "name", "namespace", "doc", "aliases",
		"fields", "symbols", "items", "values", "size"}
	fieldAttributes = []string{"type", "name", "doc", "aliases", "default", "order"}
)

// parser turns one text into nodes.
type parser struct {
	schema.Strictness
	text  string
	named map[name]*node // shared with the dependencies

	// These wait for finish, because they need the definitions of all names.
	forward   []mention
	redefined []mention
	unions    []*union
	defaults  []recordField
}

// recordField is a field with the name of its record.
type recordField struct {
	record name
	field
}

// mention is a named type at a place in the text.
type mention struct {
	node *node
	at   *value
}

func parseText(text string, named map[name]*node, strictness schema.Strictness) (*node, error) {
	v, err := (&scanner{text: text, isSchema: true}).document()
	if err != nil {
		return nil, err
	}
	p := parser{Strictness: strictness, text: text, named: named}
	root, err := p.node(v, "", 0)
	if err != nil {
		return nil, err
	}
	return root, p.finish()
}

func (p *parser) errorf(at *value, format string, args ...any) error {
	return errorAt(p.text, int(at.offset), format, args...)
}

func (p *parser) finish() error {
	for _, m := range p.forward {
		if m.node.kind == kindUndefined {
			return p.errorf(m.at, "the type %.200q is defined neither in the schema nor in a reference", m.node.name)
		}
	}
	for _, u := range p.unions {
		u.indexShapes()
	}
	outlines := map[name]string{}
	for _, m := range p.redefined {
		name := m.node.name
		if outlines[name] == "" {
			outlines[name] = newPrinter(outline, nil).print(p.named[name])
		}
		if newPrinter(outline, nil).print(m.node) != outlines[name] {
			return p.errorf(m.at, "the type %.200q already has a different definition", name)
		}
	}
	return p.checkDefaults()
}

// node parses a type inside the namespace space.
func (p *parser) node(v *value, space string, depth int) (*node, error) {
	switch v.shape {
	case jsonString:
		return p.lookUp(v, space)
	case jsonArray:
		return p.union(v, space, depth)
	case jsonObject:
		return p.object(v, space, depth)
	}
	return nil, p.errorf(v, "a type must be a name, an object or an array, not %v", v)
}

func (p *parser) object(v *value, space string, depth int) (n *node, err error) {
	word := v.stringMember("type")
	if word == nil {
		return nil, p.errorf(v, `the object needs a "type" that is a string`)
	}
	k := kindOf(word.text)
	if word.text == "error" {
		k = kindRecord
	}
	switch {
	case k.nests() && depth == schema.MaxDepth:
		return nil, p.errorf(v, "%w", errTooDeep)
	case k == kindUndefined || k == kindUnion:
		return p.lookUp(word, space) // Avro before 1.12 takes {"type":"Name"}
	case k.isPrimitive():
		n = &node{kind: k}
	case k == kindArray || k == kindMap:
		n, err = p.collection(k, v, space, depth)
	default:
		n, err = p.namedType(k, v, space, depth)
	}
	if err != nil {
		return nil, err
	}
	if n.properties = without(v.items, typeAttributes...); k == kindEnum {
		n.properties = without(n.properties, "default")
	}
	n.logical = logicalTypeOf(n, v)
	return n, nil
}

func without(members []*value, keys ...string) (rest []*value) {
	for _, m := range members {
		if !slices.Contains(keys, m.key) {
			rest = append(rest, m)
		}
	}
	return rest
}

func (p *parser) collection(k kind, v *value, space string, depth int) (*node, error) {
	member := v.member(k.elementKey())
	if member == nil {
		return nil, p.errorf(v, "the %v needs %q", k, k.elementKey())
	}
	element, err := p.node(member, space, depth+1)
	return &node{kind: k, element: element}, err
}

func (p *parser) union(v *value, space string, depth int) (*node, error) {
	u := &union{byName: map[name]int{}}
	for i, item := range v.items {
		if item.shape == jsonArray {
			return nil, p.errorf(item, "a union may not directly contain a union")
		}
		branch, err := p.node(item, space, depth)
		if err != nil {
			return nil, err
		}
		if _, ok := u.byName[branch.branchName()]; ok {
			return nil, p.errorf(item, "the union contains %.200q twice", branch.branchName())
		}
		u.byName[branch.branchName()] = i
		u.branches = append(u.branches, branch)
	}
	p.unions = append(p.unions, u)
	return &node{kind: kindUnion, union: u}, nil
}

func (p *parser) namedType(k kind, v *value, space string, depth int) (*node, error) {
	n, err := p.define(k, v, space)
	if err != nil {
		return nil, err
	}
	switch k {
	case kindRecord:
		return n, p.record(n, v, depth)
	case kindEnum:
		return n, p.enum(n, v)
	}
	size, ok := v.member("size").integer(32)
	if !ok || size < 0 {
		return nil, p.errorf(v, `%v needs a "size" that is a number of bytes`, n)
	}
	n.size = int(size)
	return n, nil
}

func (p *parser) enum(n *node, v *value) error {
	symbols := v.member("symbols")
	if !symbols.is(jsonArray) {
		return p.errorf(v, `%v needs an array of "symbols"`, n)
	}
	n.positions = map[string]int{}
	for _, symbol := range symbols.items {
		if symbol.shape != jsonString {
			return p.errorf(symbol, "a symbol must be a string, not %v", symbol)
		}
		if err := p.addPosition(n, symbol, "symbol"); err != nil {
			return err
		}
		n.symbols = append(n.symbols, symbol.text)
	}
	n.defaultSymbol = v.stringMember("default")
	if n.defaultSymbol != nil && !slices.Contains(n.symbols, n.defaultSymbol.text) {
		return p.errorf(n.defaultSymbol, "the default %v is not a symbol of %v", n.defaultSymbol, n)
	}
	return nil
}

func (p *parser) record(n *node, v *value, depth int) error {
	fields := v.member("fields")
	if !fields.is(jsonArray) {
		return p.errorf(v, `%v needs an array of "fields"`, n)
	}
	n.isError = v.member("type").text == "error"
	n.positions = map[string]int{}
	for _, item := range fields.items {
		f, err := p.field(n, item, depth)
		if err != nil {
			return err
		}
		n.fields = append(n.fields, f)
		if p.Strict && f.defaultValue != nil {
			p.defaults = append(p.defaults, recordField{n.name, f})
		}
	}
	return nil
}

func (p *parser) field(record *node, v *value, depth int) (f field, err error) {
	name, fieldType := v.stringMember("name"), v.member("type")
	if name == nil || fieldType == nil {
		return f, p.errorf(v, `a field of %v needs a "name" and a "type"`, record)
	}
	if err := p.addPosition(record, name, "field"); err != nil {
		return f, err
	}
	f = field{name: name.text, doc: v.stringMember("doc"), order: "ascending"}
	f.properties = without(v.items, fieldAttributes...)
	if order := v.member("order"); order != nil {
		f.order = strings.ToLower(order.text)
		if f.order != "ascending" && f.order != "descending" && f.order != "ignore" {
			return f, p.errorf(order, "the order must be ascending, descending or ignore, not %v", order)
		}
	}
	if f.node, err = p.node(fieldType, record.name.space, depth+1); err != nil {
		return f, err
	}
	if f.aliases, err = p.aliases(v); err != nil {
		return f, err
	}
	f.defaultValue, err = p.defaultValue(f, v.member("default"))
	return f, err
}

// addPosition gives the next position in n to the name of a field or a symbol.
func (p *parser) addPosition(n *node, name *value, what string) error {
	if _, ok := n.positions[name.text]; ok {
		return p.errorf(name, "%v has the %s %v twice", n, what, name)
	}
	n.positions[name.text] = len(n.positions)
	return p.checkName(name, name.text)
}
