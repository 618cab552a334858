package columns

import (
	"slices"
	"strings"

	"ottla/internal/registry/typed"
)

// evolution is a table's schema with the columns for one type of value.
type evolution struct {
	schema  typed.Type
	changed bool
	mapping mapping // from the fields of the value to those of schema
}

// evolve is a pure function. Its error says which limit the table would exceed.
func evolve(table, value typed.Type) (evolution, error) {
	value = asStruct(value)
	if err := checkLimits(value); err != nil {
		return evolution{}, err
	}
	e := evolution{schema: clone(table)}
	if e.mapping = e.fit(&e.schema, value); !e.changed {
		return e, nil
	}
	e.schema = numbered(e.schema.Fields)
	return e, checkLimits(e.schema)
}

// asStruct makes a value without fields the one field of a struct.
func asStruct(value typed.Type) typed.Type {
	if value.Kind == typed.Struct {
		return value
	}
	whole := typed.Field{Name: "payload", Type: value, Identities: []string{"(value)"}}
	return typed.Type{Kind: typed.Struct, Fields: []typed.Field{whole}}
}

// fit changes a column so that it holds a field that it suits.
func (e *evolution) fit(column *typed.Type, field typed.Type) mapping {
	if !column.Kind.Nested() {
		e.changed = widen(column, field) || e.changed
		return mapping{kind: column.Kind, same: column.Kind != typed.Double || field.Kind != typed.Int}
	}
	positions := []int{0, 1} // of a list's or a map's parts
	if column.Kind == typed.Struct {
		positions = e.place(column, field.Fields)
	}
	m := mapping{kind: column.Kind, width: len(column.Fields), same: len(column.Fields) == len(field.Fields)}
	for i, f := range field.Fields {
		part := e.fit(&column.Fields[positions[i]].Type, f.Type)
		part.at = positions[i]
		m.parts, m.same = append(m.parts, part), m.same && part.same && part.at == i
		m.repeats = m.repeats || part.repeats
	}
	if column.Kind != typed.Struct {
		m.repeats, m.leaves = true, countLeaves(*column)
	}
	return m
}

// place returns the position of each field's column in a struct, to which it adds the missing ones.
func (e *evolution) place(parent *typed.Type, fields []typed.Field) []int {
	fields = identified(fields)
	owners := owners{}
	for at, c := range parent.Fields {
		owners.add(at, c.Identities...)
	}
	positions := match(parent.Fields, fields, owners)
	names := newNamer(parent.Fields, fields, parent == &e.schema)
	inUse := func(at int) bool { return slices.Contains(positions, at) }
	for i, f := range fields {
		added := positions[i] < 0
		if added {
			positions[i] = len(parent.Fields)
			name := names.name(f, owners.unsuited(parent.Fields, f) >= 0)
			parent.Fields = append(parent.Fields, newColumn(name, f))
		}
		c := &parent.Fields[positions[i]]
		for rank, identity := range f.Identities {
			// A new column is no sibling of one that another field uses, even if it has that field's name as an alias.
			if owners[identity] == nil || added && (rank == 0 || !slices.ContainsFunc(owners[identity], inUse)) {
				c.Identities, e.changed = append(c.Identities, identity), true
				owners.add(positions[i], identity)
			}
		}
	}
	return positions
}

func newColumn(name string, f typed.Field) typed.Field {
	c := typed.Field{Name: name, Type: outline(f.Type), Doc: shorten(f.Doc, maxDocBytes)}
	if unit := unitOf(f); unit != "" {
		c.Identities = []string{unitPrefix + string(unit)}
	}
	return c
}

// outline returns the type of a new column. Its structs are empty, for fit to fill.
func outline(t typed.Type) typed.Type {
	t.Unit, t.Connect = "", nil
	switch t.Kind {
	case typed.Struct:
		t.Fields = nil
	case typed.List:
		t.Fields = []typed.Field{{Name: "element", Type: outline(t.Fields[0].Type)}}
	case typed.Map:
		t.Fields = []typed.Field{
			{Name: "key", Type: t.Fields[0].Type, Required: true}, {Name: "value", Type: outline(t.Fields[1].Type)},
		}
	}
	return t
}

// identified returns a copy of a struct's fields in which each has an identity, and no two share one.
func identified(fields []typed.Field) []typed.Field {
	result, seen := slices.Clone(fields), map[string]bool{}
	for i, f := range fields {
		first := f.Name
		if len(f.Identities) > 0 {
			first = f.Identities[0]
		}
		for first = storable(first); seen[first]; {
			first += "'"
		}
		result[i].Identities, seen[first] = []string{first}, true
	}
	for i, f := range fields {
		for _, alias := range f.Identities {
			if alias = storable(alias); !seen[alias] {
				result[i].Identities, seen[alias] = append(result[i].Identities, alias), true
			}
		}
	}
	return result
}

// storable returns an identity as the table's JSON will return it.
func storable(identity string) string { return string([]rune(identity)) }

// match returns the position of each field's column, or -1. Aliases count only for a field whose first identity is new.
func match(columns, fields []typed.Field, owners owners) []int {
	positions, taken := slices.Repeat([]int{-1}, len(fields)), make([]bool, len(columns))
	offer := func(i, at int) {
		if positions[i] < 0 && !taken[at] && takes(columns[at], fields[i]) {
			positions[i], taken[at] = at, true
		}
	}
	byIdentity := make(map[string]int, len(fields))
	for i, f := range fields {
		byIdentity[f.Identities[0]] = i
	}
	for at, c := range columns {
		for _, identity := range c.Identities {
			if i, ok := byIdentity[identity]; ok {
				offer(i, at)
			}
		}
	}
	for i, f := range fields {
		if owners[f.Identities[0]] != nil {
			continue
		}
		for _, alias := range f.Identities[1:] {
			for _, at := range owners[alias] {
				offer(i, at)
			}
		}
	}
	return positions
}

// owners has, for each identity, the positions of a struct's columns that have it.
type owners map[string][]int

func (o owners) add(at int, identities ...string) {
	for _, identity := range identities {
		if !strings.HasPrefix(identity, unitPrefix) {
			o[identity] = append(o[identity], at)
		}
	}
}

// unsuited returns the position of a column that shares an identity with f and does not suit it, or -1.
func (o owners) unsuited(columns []typed.Field, f typed.Field) int {
	for _, identity := range f.Identities {
		for _, at := range o[identity] {
			if !takes(columns[at], f) {
				return at
			}
		}
	}
	return -1
}
