package columns

import (
	"cmp"
	"slices"

	"ottla/internal/registry/typed"
)

// mapping turns the values of a field into those of its column.
type mapping struct {
	kind  typed.Kind // of the column
	same  bool       // the values need no change
	at    int        // the column's position in its parent
	width int        // the number of the column's fields
	parts []mapping  // one for each of the field's fields

	repeats bool // the field is, or contains, a list or a map
	leaves  int  // the primitive columns in a list or a map
}

// cells returns the size of the lists and maps in a value with these items. Parquet stores something in every
// primitive column for each entry, even for a null one, so a small record could otherwise take gigabytes.
func (m *mapping) cells(items []typed.Value) int64 {
	n := int64(len(items)/len(m.parts)) * int64(m.leaves)
	for first := range m.parts {
		part := &m.parts[first]
		for i := first; part.repeats && i < len(items); i += len(m.parts) {
			n += part.cells(items[i].Items)
		}
	}
	return n
}

// withoutLargest returns a copy of a struct's fields in which the largest are null, so that it fits into maxCells.
func (m *mapping) withoutLargest(fields []typed.Value) []typed.Value {
	fields, sizes := slices.Clone(fields), make([]int64, len(fields))
	var total int64
	for i := range fields {
		if m.parts[i].repeats {
			sizes[i] = m.parts[i].cells(fields[i].Items)
			total += sizes[i]
		}
	}
	for total > maxCells {
		i := slices.Index(sizes, slices.Max(sizes))
		total -= sizes[i]
		fields[i], sizes[i] = typed.Value{}, 0
	}
	return fields
}

func countLeaves(t typed.Type) (n int) {
	for _, f := range t.Fields {
		n += countLeaves(f.Type)
	}
	return max(n, 1)
}

// spread puts the fields of a struct into their columns. One that cannot hold its field is null, and gives the error.
func (m *mapping) spread(columns, fields []typed.Value, arena *typed.Arena) (first error) {
	for i := range fields {
		part := &m.parts[i]
		if part.same || !fields[i].Valid {
			columns[part.at] = fields[i]
		} else if err := part.convert(&columns[part.at], &fields[i], arena); err != nil {
			columns[part.at], first = typed.Value{}, cmp.Or(first, err)
		}
	}
	return first
}

// convert leaves from as it is, because a reader may share it between records.
func (m *mapping) convert(to, from *typed.Value, arena *typed.Arena) (err error) {
	if m.kind == typed.Double {
		*to, err = exactDouble(from.Int)
		return err
	}
	// A struct is one entry, a list has one for each element, and a map has one for each key.
	entries := len(from.Items) / len(m.parts)
	items, err := arena.Values(entries * m.width)
	for i := 0; i < entries && err == nil; i++ {
		err = m.spread(items[i*m.width:], from.Items[i*len(m.parts):][:len(m.parts)], arena)
	}
	*to = typed.OfItems(items)
	return err
}

// count returns the number of mappings in m.
func (m *mapping) count() int {
	n := 1
	for i := range m.parts {
		n += m.parts[i].count()
	}
	return n
}
