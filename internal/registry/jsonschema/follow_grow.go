package jsonschema

// This file chooses the types for the values that a Follower has no column for.

import (
	"bytes"
	"slices"

	"ottla/internal/registry/typed"
)

// wholeDecimal holds the whole numbers that are too large for a long.
var wholeDecimal = typed.Type{Kind: typed.Decimal, Precision: typed.MaxPrecision}

// Grown returns Type with the further and the wider fields that some records need. Read must have accepted them.
func (f *Follower) Grown(records [][]byte) (_ typed.Type, changed bool) {
	g := growth{inference: inference{fieldsLeft: typed.MaxFields - f.fields}}
	t := g.grow(f.root, records, 0)
	return t, g.changed
}

type growth struct {
	inference
	changed bool
}

func (g *growth) only(t jsonType, values [][]byte) (chosen [][]byte) {
	for _, v := range values {
		if g.reader(v).peek() == t {
			chosen = append(chosen, v)
		}
	}
	return chosen
}

// misfits returns the values that a column of a scalar type cannot hold.
func (g *growth) misfits(expects jsonType, t typed.Type, values [][]byte) [][]byte {
	c := &column{typ: t, expects: expects, followed: true}
	return slices.DeleteFunc(slices.Clone(values), func(v []byte) bool {
		return g.reader(v).read(c, new(typed.Value), 0) == nil
	})
}

// grow returns the type of an existing column for these values.
func (g *growth) grow(c *column, values [][]byte, depth int) typed.Type {
	values = g.only(c.expects, values)
	if len(values) == 0 {
		return c.typ
	}
	switch c.typ.Kind {
	case typed.List:
		return typed.ListOf(g.grow(c.element, g.childrenOf(values).all, depth+1))
	case typed.Map:
		return typed.MapOf(c.typ.Fields[0].Type, g.grow(c.element, g.childrenOf(values).all, depth+1))
	case typed.Struct:
		children := g.childrenOf(values)
		var fields []typed.Field
		for i, property := range c.properties {
			name := c.typ.Fields[i].Name
			fields = append(fields, propertyField(name, g.grow(property, children.byName[name], depth+1)))
		}
		return g.extend(fields, children, depth)
	}
	if !c.grows {
		return c.typ
	}
	misfits := g.misfits(c.expects, c.typ, values)
	if len(misfits) == 0 {
		return c.typ
	}
	wider := g.scalar(c.expects, misfits)
	if c.typ.Kind == typed.Date {
		wider = typed.Type{Kind: typed.String}
	}
	if wider.Unit == typed.JSON || len(g.misfits(c.expects, wider, values)) > 0 {
		return c.typ
	}
	g.changed = true
	return wider
}

// extend returns a struct of the fields, and of those among the children that can have a column.
func (g *growth) extend(fields []typed.Field, children *sampledChildren, depth int) typed.Type {
	for _, name := range children.names {
		if !hasRoom(depth, len(fields), g.fieldsLeft) {
			break
		}
		isKnown := slices.ContainsFunc(fields, func(f typed.Field) bool { return f.Name == name })
		values := slices.DeleteFunc(children.byName[name], func(v []byte) bool { return isKnown || !showsType(v) })
		if len(values) > 0 && isFieldName(name) {
			g.fieldsLeft--
			g.changed = true
			fields = append(fields, propertyField(name, g.infer(values, depth+1)))
		}
	}
	return typed.Type{Kind: typed.Struct, Fields: append(fields, extraField())}
}

// infer returns the type of a new column, by the most common type of its values. Each of them hasValue.
func (g *growth) infer(values [][]byte, depth int) typed.Type {
	types, _ := g.typesOf(values)
	t := slices.MaxFunc(types, func(a, b jsonType) int { return len(g.only(a, values)) - len(g.only(b, values)) })
	values = g.only(t, values)
	if t != arrayType && t != objectType {
		return g.scalar(t, values)
	}
	if depth >= typed.MaxLevels || !hasRoomForNested(g.fieldsLeft) {
		return typed.JSONText()
	}
	g.fieldsLeft--
	children := g.childrenOf(values)
	switch {
	case t == arrayType:
		return typed.ListOf(g.element(children.all, depth+1))
	case g.hasDataKeys(children):
		g.fieldsLeft--
		return typed.MapOf(typed.Type{Kind: typed.String}, g.element(children.all, depth+1))
	}
	return g.extend(nil, children, depth)
}

// element is infer for the values in lists or maps, which have no _extra for those of another type.
func (g *growth) element(values [][]byte, depth int) typed.Type {
	if types, _ := g.typesOf(values); len(types) > 1 {
		return typed.JSONText()
	}
	return g.infer(slices.DeleteFunc(values, func(v []byte) bool { return !hasValue(v) }), depth)
}

// hasDataKeys reports whether some objects are maps: most of their names look like data, or are rare.
func (g *growth) hasDataKeys(c *sampledChildren) bool {
	fieldNames, hasCommon := 0, false
	for _, name := range c.names {
		if isFieldName(name) {
			fieldNames++
		}
		hasCommon = hasCommon || 2*len(c.byName[name]) > c.parents
	}
	types, _ := g.typesOf(c.all)
	isSparse := len(c.names) >= minMapNames && len(c.all)*mapSparseness <= len(c.names)*c.parents
	isLarge := len(c.names) > maxNestedWidth
	return 2*fieldNames < len(c.names) || (len(types) == 1 && (isLarge || (isSparse && !hasCommon)))
}

// scalar returns the first of the types that hold the most values.
func (g *growth) scalar(t jsonType, values [][]byte) typed.Type {
	candidates := []typed.Type{{Kind: typed.Boolean}}
	switch {
	case t == stringType:
		candidates = []typed.Type{{Kind: typed.Date}, {Kind: typed.TimestampTZ}, {Kind: typed.String}}
	case t == numberType && slices.ContainsFunc(values, func(v []byte) bool { return bytes.ContainsAny(v, ".eE") }):
		candidates = []typed.Type{{Kind: typed.Double}, {Kind: typed.Long}, wholeDecimal}
	case t == numberType:
		candidates = []typed.Type{{Kind: typed.Long}, wholeDecimal}
	}
	fewest, best := len(values), typed.JSONText()
	for _, candidate := range candidates {
		if n := len(g.misfits(t, candidate, values)); n < fewest {
			fewest, best = n, candidate
		}
	}
	return best
}
