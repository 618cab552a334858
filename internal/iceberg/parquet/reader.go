package parquet

import (
	"cmp"
	"fmt"
	"slices"

	"ottla/internal/iceberg/parquet/thrift"
	"ottla/internal/registry/typed"
)

// ReadRows visits the rows of a file that this package wrote, until visit returns false. A row is valid during its
// visit. schema is the file's or a later one of its table, and may leave out top-level columns.
func ReadRows(content []byte, schema typed.Type, visit func(position int, row []typed.Value) bool) error {
	_, encoded, err := cutFooter(content)
	if err != nil {
		return err
	}
	metadata, _, err := thrift.Parse(encoded)
	if err != nil {
		return fmt.Errorf("footer: %w", err)
	}
	r := &reader{stored: storedLeaves(metadata.Field(2).Items())} // schema
	root, position := r.plan(typed.Field{Type: schema}, format{}), 0
	for _, group := range metadata.Field(4).Items() { // row_groups
		chunks := group.Field(1).Items() // columns
		for _, c := range root.cursors {
			about := chunks[c.index].Field(3)                              // meta_data
			c.begin(content[about.Field(9).Int():][:about.Field(7).Int()]) // data_page_offset, total_compressed_size
		}
		for range group.Field(3).Int() { // num_rows
			for _, c := range root.cursors {
				if err := c.beginRow(); err != nil {
					return fmt.Errorf("column %d: %w", c.index, err)
				}
			}
			r.values = r.values[:0]
			if !visit(position, r.fields(&root, nil)) {
				return nil
			}
			position++
		}
	}
	return nil
}

// reader assembles rows. It trusts the structure of a file whose checksum is right.
type reader struct {
	stored map[int32]*cursor // by field id
	values []typed.Value     // of the current row
}

// storedLeaves returns a cursor, without its levels, for each primitive SchemaElement.
func storedLeaves(elements []thrift.Value) map[int32]*cursor {
	widths := map[physical]int64{
		physicalBoolean: 1, physicalInt32: 4, physicalFloat: 4, physicalInt64: 8, physicalDouble: 8,
	}
	leaves := map[int32]*cursor{}
	for _, e := range elements {
		if e.Field(1).Present() { // type
			p := physical(e.Field(1).Int())
			f := format{physical: p, width: uint8(cmp.Or(widths[p], e.Field(2).Int()))} // type_length
			leaves[int32(e.Field(9).Int())] = &cursor{format: f, index: len(leaves)}    // field_id
		}
	}
	return leaves
}

// part is a field of the wanted schema.
type part struct {
	kind       typed.Kind
	definition level // from which on the field is not null
	repetition level // of the further items of a list or map
	parts      []part
	cursors    []*cursor // of all stored columns below it; none if the file lacks the field
}

func (r *reader) plan(f typed.Field, at format) part {
	p := part{kind: f.Type.Kind, definition: at.maxDefinition}
	if c := r.stored[f.ID]; c != nil && !p.kind.Nested() {
		c.kind, c.maxRepetition, c.maxDefinition = p.kind, at.maxRepetition, at.maxDefinition
		p.cursors = []*cursor{c}
	}
	if repeatedName(p.kind) != "" {
		at.maxRepetition++
		at.maxDefinition++
		p.repetition = at.maxRepetition
	}
	for i, child := range f.Type.Fields {
		below := at
		if !isRequired(&f.Type, i) {
			below.maxDefinition++
		}
		p.parts = append(p.parts, r.plan(child, below))
		p.cursors = append(p.cursors, p.parts[i].cursors...)
	}
	return p
}

// fields appends a value for each part of p to items, which is nil or the earlier items of a list or map.
func (r *reader) fields(p *part, items []typed.Value) []typed.Value {
	start, n := len(items), len(p.parts)
	if start == 0 {
		used := len(r.values)
		r.values = slices.Grow(r.values, n)[:used+n]
		items = r.values[used : used+n : used+n]
	} else {
		items = slices.Grow(items, n)[:start+n]
	}
	for i := range p.parts {
		r.read(&p.parts[i], &items[start+i])
	}
	return items
}

func (r *reader) read(p *part, v *typed.Value) {
	*v = typed.Value{}
	if len(p.cursors) == 0 {
		return
	}
	first := p.cursors[0]
	v.Valid = first.definitions.current >= p.definition
	isEmpty := p.repetition > 0 && first.definitions.current == p.definition
	switch {
	case !v.Valid || isEmpty:
		for _, c := range p.cursors {
			c.advance()
		}
	case !p.kind.Nested():
		first.take(v)
	default:
		v.Items = r.fields(p, nil)
		for p.repetition > 0 && first.entries > 0 && first.repetitions.current == p.repetition {
			v.Items = r.fields(p, v.Items)
		}
	}
}
