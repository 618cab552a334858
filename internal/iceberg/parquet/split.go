package parquet

import "ottla/internal/registry/typed"

// position is the place of a value in its row.
type position struct {
	repetition level // the depth of the list or map in which the value begins a further item, or 0
	definition level // how many optional and repeated fields around the value are present
	depth      level // how many lists and maps are around the value
}

// splitFields adds values to the columns from first on. Like the other split methods, it returns the next column.
func (w *Writer) splitFields(fields []typed.Field, values []typed.Value, first int, at position) int {
	for i := range fields {
		first = w.split(&fields[i].Type, fields[i].Required, &values[i], first, at)
	}
	return first
}

func (w *Writer) split(t *typed.Type, required bool, v *typed.Value, first int, at position) int {
	if !required {
		if !v.Valid {
			return w.splitAbsent(t, first, at)
		}
		at.definition++
	}
	switch t.Kind {
	case typed.Struct:
		return w.splitFields(t.Fields, v.Items, first, at)
	case typed.List, typed.Map:
		return w.splitItems(t, v.Items, first, at)
	}
	c := &w.columns[first]
	w.addEntry(c, at)
	c.addValue(v, &w.buffers)
	return first + 1
}

func (w *Writer) splitItems(t *typed.Type, items []typed.Value, first int, at position) (next int) {
	if len(items) == 0 {
		return w.splitAbsent(t, first, at)
	}
	at.definition++
	at.depth++
	for ; len(items) > 0; items = items[len(t.Fields):] {
		next = first
		for i := range t.Fields {
			next = w.split(&t.Fields[i].Type, isRequired(t, i), &items[i], next, at)
		}
		at.repetition = at.depth
	}
	return next
}

// splitAbsent records a null, an empty list or an empty map in each column of t.
func (w *Writer) splitAbsent(t *typed.Type, first int, at position) int {
	if !t.Kind.Nested() {
		w.addEntry(&w.columns[first], at)
		return first + 1
	}
	for i := range t.Fields {
		first = w.splitAbsent(&t.Fields[i].Type, first, at)
	}
	return first
}

func (w *Writer) addEntry(c *column, at position) {
	if at.repetition == 0 && c.isFull(&w.limits) {
		w.endPage(c)
	}
	c.entries++
	if c.maxRepetition > 0 {
		c.repetitions.add(at.repetition, 1, c.maxRepetition, &w.buffers)
	}
	if c.maxDefinition > 0 {
		c.definitions.add(at.definition, 1, c.maxDefinition, &w.buffers)
	}
}
