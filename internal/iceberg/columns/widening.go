package columns

// This file widens columns in the ways that Iceberg lacks: long to double or decimal, and date to string. A leader
// proposes the new type under the column's id. The committer gives the column a new id, and rewrites its values.

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/typed"
)

// needsRewrite reports whether one kind widens to another only through a Widening.
func needsRewrite(from, to typed.Kind) bool {
	if from == typed.Long {
		return to == typed.Double || to == typed.Decimal
	}
	return from == typed.Date && to == typed.String
}

// evolveWidening is evolve, but widens columns to these kinds, and lets double columns take whole numbers.
func (r *Rules) evolveWidening(table, value typed.Type, to ...typed.Kind) (evolution, error) {
	w := widener{fixed: r.Fixed, to: to}
	table, value = clone(table), clone(asStruct(value))
	w.fit(&typed.Field{Type: table}, &value)
	e, err := evolve(table, value)
	e.changed = e.changed || w.changed
	return e, err
}

type widener struct {
	fixed   map[int32]string
	to      []typed.Kind
	changed bool
}

// fit widens a column for a field, or has a double column take the field's whole numbers.
func (w *widener) fit(column *typed.Field, field *typed.Type) {
	switch from, to := column.Type.Kind, field.Kind; {
	case from == typed.Struct && to == typed.Struct:
		for i, f := range field.Fields {
			at := slices.IndexFunc(column.Type.Fields, func(c typed.Field) bool {
				return slices.Contains(c.Identities, f.Identities[0]) && unitOf(c) == unitOf(f)
			})
			if at >= 0 {
				w.fit(&column.Type.Fields[at], &field.Fields[i].Type)
			}
		}
	case from == to && from.Nested():
		last := len(field.Fields) - 1
		w.fit(&column.Type.Fields[last], &field.Fields[last].Type)
	case from == typed.Double && to == typed.Long:
		field.Kind = typed.Int // which suits the column; mapping.convert refuses to round
	case needsRewrite(from, to) && slices.Contains(w.to, to) && w.fixed[column.ID] == "":
		column.Type, w.changed = typed.Type{Kind: to, Precision: field.Precision}, true
	}
}

// errWouldRound quotes no value, because users who may not read the topic can see a table's status.
var errWouldRound = errors.New("a whole number is beyond 2^53, where a double would round it")

func exactDouble(n int64) (typed.Value, error) {
	const limit = 1 << 53
	if n < -limit || n > limit {
		return typed.Value{}, errWouldRound
	}
	return typed.OfFloat(float64(n)), nil
}

// Widened is a column that gets another type.
type Widened struct {
	ID       int32 // before the widening
	Name     string
	From, To typed.Kind
	// inAnyFile says that the statistics of a file do not tell whether it has values for the column.
	inAnyFile bool
}

// WideningError says that a column cannot be widened.
type WideningError struct {
	Column Widened
	Cause  error
}

func (e *WideningError) Error() string {
	return fmt.Sprintf("column %s stays %s instead of %s, because %v", e.Column.Name, e.Column.From, e.Column.To, e.Cause)
}

// Widening is the step to a schema for which files must be rewritten. It is not safe for concurrent use.
type Widening struct {
	From, To typed.Type // the schemas in which rows are read and written; they have the same shape
	Columns  []Widened

	root  conversion
	arena typed.Arena
}

// conversion changes the values of a field that is or contains a widened column.
type conversion struct {
	at, width int      // the field's position among its parent's fields, and their number
	sibling   int      // the position of a column that has had the field's wider values so far, or -1
	column    *Widened // nil for a nested field
	parts     []conversion
}

// PlanWidening returns nil if Iceberg can go from a schema to a proposal as it is.
func PlanWidening(current, proposal typed.Type) *Widening {
	kinds := map[int32]typed.Kind{}
	collectKinds(current, kinds)
	w := &Widening{From: clone(proposal), To: clone(proposal)}
	w.root.parts = w.plan(&w.From, &w.To, kinds, "", false)
	if len(w.Columns) == 0 {
		return nil
	}
	assignIDs(w.To.Fields, lastID(proposal.Fields))
	return w
}

func collectKinds(t typed.Type, kinds map[int32]typed.Kind) {
	for _, f := range t.Fields {
		kinds[f.ID] = f.Type.Kind
		collectKinds(f.Type, kinds)
	}
}

// plan gives the widened columns their old type in from, and takes their ids in to. A list or a map of such values is
// a new column as a whole.
func (w *Widening) plan(
	from, to *typed.Type, kinds map[int32]typed.Kind, path string, repeats bool,
) (parts []conversion) {
	for i := range to.Fields {
		old, f, first := &from.Fields[i], &to.Fields[i], len(w.Columns)
		c := conversion{at: i, width: len(to.Fields), sibling: -1}
		if was := kinds[f.ID]; needsRewrite(was, f.Type.Kind) {
			c.column = &Widened{ID: f.ID, Name: path + f.Name, From: was, To: f.Type.Kind, inAnyFile: repeats}
			w.Columns = append(w.Columns, *c.column)
			old.Type, f.ID = typed.Type{Kind: was}, 0
		} else {
			c.parts = w.plan(&old.Type, &f.Type, kinds, path+f.Name+".", repeats || f.Type.Kind != typed.Struct)
		}
		if len(w.Columns) == first {
			continue
		}
		if last := len(f.Type.Fields) - 1; f.Type.Kind != typed.Struct && last >= 0 && f.Type.Fields[last].ID == 0 {
			f.ID, f.Type.Fields[0].ID = 0, 0
		}
		if f.ID == 0 && to.Kind == typed.Struct {
			c.sibling = siblingOf(to.Fields, i)
			w.Columns[first].inAnyFile = w.Columns[first].inAnyFile || c.sibling >= 0
		}
		parts = append(parts, c)
	}
	return parts
}

// siblingOf returns the position of a later column with the name in JSON and the type of the one at a position, or -1.
func siblingOf(columns []typed.Field, at int) int {
	name, _ := jsonName(columns[at])
	for i := at + 1; i < len(columns); i++ {
		other, isNamed := jsonName(columns[i])
		if isNamed && other == name && describeWithUnit(columns[i]) == describeWithUnit(columns[at]) {
			return i
		}
	}
	return -1
}

// Affects reports whether a file may have a widened column.
func (w *Widening) Affects(f datafile.File) bool {
	return slices.ContainsFunc(w.Columns, func(c Widened) bool {
		isListed := slices.ContainsFunc(f.Columns, func(s datafile.Column) bool { return s.ID == c.ID })
		return isListed || c.inAnyFile || len(f.Columns) >= datafile.MaxColumns
	})
}

// Convert turns a row of From into one of To, in place. That is valid until the next call. It fails with a
// *WideningError.
func (w *Widening) Convert(row []typed.Value) error {
	w.arena.Reset()
	return w.convert(w.root.parts, row)
}

func (w *Widening) convert(parts []conversion, items []typed.Value) error {
	for _, c := range parts {
		for i := c.at; i < len(items); i += c.width {
			var err error
			switch v := &items[i]; {
			case !v.Valid && c.sibling >= 0:
				*v = items[c.sibling]
			case !v.Valid:
			case c.column == nil:
				err = w.convert(c.parts, v.Items)
			default:
				*v, err = w.widen(c.column, v.Int)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *Widening) widen(c *Widened, n int64) (typed.Value, error) {
	switch c.To {
	case typed.Decimal:
		return w.arena.Unscaled(n < 0, 0, uint64(max(n, -n))), nil
	case typed.String:
		day := time.Unix(n*24*60*60, 0).UTC()
		return typed.OfBytes(day.AppendFormat(w.arena.Bytes(len(time.DateOnly))[:0], time.DateOnly)), nil
	}
	v, err := exactDouble(n)
	if err != nil {
		return v, &WideningError{*c, err}
	}
	return v, nil
}
