package upsert

// This file finds the fields of a row that have a placeholder, and their values in an earlier row. From row to row, a
// field can move between its column, a column of the same name with another type, and the JSON object in _extra.

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"ottla/internal/iceberg/columns"
	"ottla/internal/registry/connect"
	"ottla/internal/registry/typed"
)

// partialRow is a new row with placeholders.
type partialRow struct {
	values []typed.Value
	gaps   []gap
}

// gap is a field with a placeholder.
type gap struct {
	column  int      // that has the placeholder; it may be _extra
	names   []string // of the field, with its former ones
	columns []int    // that can have the field, without _extra

	decided bool
	from    place // of the latest row that has decided its value
	known   bool  // that row has the value, which may be null
	earlier fieldValue
}

// fieldValue is a field in one row. That of a field which is null or absent is zero.
type fieldValue struct {
	column int
	value  typed.Value    // as JSON text if the column is _extra
	member connect.Member // if the column is _extra
}

// rowLayout has the columns of a table.
type rowLayout struct {
	fields                []typed.Field
	extraAt, incompleteAt int // -1 if there is no such column
}

func layoutOf(schema typed.Type) rowLayout {
	isReason := func(f typed.Field) bool { return columns.IsBase(f) && f.Name == "incomplete_reason" }
	return rowLayout{
		fields:       schema.Fields,
		extraAt:      slices.IndexFunc(schema.Fields, columns.HoldsUndeclared),
		incompleteAt: slices.IndexFunc(schema.Fields, isReason),
	}
}

func (l rowLayout) extra(row []typed.Value) []connect.Member {
	if l.extraAt < 0 {
		return nil
	}
	return connect.Members(row[l.extraAt].Bytes)
}

func (l rowLayout) isIncomplete(row []typed.Value) bool {
	return l.incompleteAt >= 0 && row[l.incompleteAt].Valid
}

// dropsField reports whether a row lacks a field that an earlier one had, as after the renaming of a database's column.
func (l rowLayout) dropsField(earlier, row []typed.Value) bool {
	has := l.largeFields(row)
	for name := range l.largeFields(earlier) {
		if !has[name] {
			return true
		}
	}
	return false
}

// largeFields returns the names of the fields whose values are of a type that can be large.
func (l rowLayout) largeFields(row []typed.Value) map[string]bool {
	names := map[string]bool{}
	for i, f := range l.fields {
		if len(row[i].Bytes)+len(row[i].Items) > 0 {
			for _, name := range namesOf(f) {
				names[name] = true
			}
		}
	}
	for _, m := range l.extra(row) {
		if bytes.ContainsAny(m.Value, `"[`) {
			names[m.Name] = true
		}
	}
	return names
}

func (l rowLayout) gapsIn(row []typed.Value) (gaps []gap) {
	for i, f := range l.fields {
		if i != l.extraAt && !columns.IsBase(f) && connect.IsUnavailable(&row[i]) {
			gaps = append(gaps, gap{column: i, names: namesOf(f), columns: []int{i}})
		}
	}
	for _, m := range l.extra(row) {
		if m.IsUnavailable() {
			gaps = append(gaps, gap{column: l.extraAt, names: []string{m.Name}})
		}
	}
	for i := range gaps {
		g := &gaps[i]
		for at, f := range l.fields {
			if !row[at].Valid && slices.ContainsFunc(f.Identities, g.hasIdentity) {
				g.columns = append(g.columns, at)
			}
		}
	}
	return gaps
}

const namePrefix = "name:"

func namesOf(column typed.Field) (names []string) {
	for _, identity := range column.Identities {
		if name, ok := strings.CutPrefix(identity, namePrefix); ok {
			names = append(names, name)
		}
	}
	return names
}

func (g *gap) hasIdentity(identity string) bool {
	name, ok := strings.CutPrefix(identity, namePrefix)
	return ok && slices.Contains(g.names, name)
}

func (g *gap) isMember(m connect.Member) bool { return slices.Contains(g.names, m.Name) }

// find returns the gap's field in another row, whose _extra has these members.
func (l rowLayout) find(g *gap, row []typed.Value, extra []connect.Member) fieldValue {
	for _, at := range g.columns {
		if row[at].Valid {
			return fieldValue{column: at, value: row[at]}
		}
	}
	for _, m := range slices.Backward(extra) { // of repeated names, the last counts
		if g.isMember(m) {
			return fieldValue{column: l.extraAt, value: typed.OfBytes(m.Value), member: m}
		}
	}
	return fieldValue{}
}

// complete replaces the placeholders whose values are known, and reports whether that is all of them. A value keeps
// the column that it had, but leaves _extra if the placeholder's column can hold it.
func (l rowLayout) complete(row partialRow) (all bool) {
	all = true
	extra, extraChanged := l.extra(row.values), false
	for _, g := range row.gaps {
		if !g.known {
			all = false
			continue
		}
		if g.column == l.extraAt {
			extra, extraChanged = slices.DeleteFunc(extra, g.isMember), true
		} else {
			row.values[g.column] = typed.Value{}
		}
		if !g.earlier.value.Valid {
			continue
		}
		if g.earlier.column != l.extraAt {
			row.values[g.earlier.column] = g.earlier.value
			continue
		}
		f := l.fields[g.column]
		v, fits := fromJSON(g.earlier.member.Value, f.Type, columns.HoldsJSONText(f))
		if fits && g.column != l.extraAt {
			row.values[g.column] = v
		} else {
			extra, extraChanged = append(extra, g.earlier.member), true
		}
	}
	if extraChanged {
		row.values[l.extraAt] = objectOf(extra)
	}
	return all
}

func objectOf(members []connect.Member) typed.Value {
	if len(members) == 0 {
		return typed.Value{}
	}
	var text []byte
	for _, m := range members {
		text = append(append(text, ','), m.Written...)
	}
	text[0] = '{'
	return typed.OfBytes(append(text, '}'))
}

// fromJSON converts to the types that most large values have. With asText, the strings of t hold JSON text.
func fromJSON(text json.RawMessage, t typed.Type, asText bool) (_ typed.Value, fits bool) {
	switch {
	case string(text) == "null":
		return typed.Value{}, true
	case t.Kind == typed.String && asText:
		return typed.OfBytes(text), true
	case t.Kind == typed.String:
		var s string
		err := json.Unmarshal(text, &s)
		exact := strings.Count(s, string(utf8.RuneError)) == bytes.Count(text, []byte(string(utf8.RuneError)))
		return typed.OfBytes([]byte(s)), err == nil && exact // Unmarshal replaces a lone surrogate
	case t.Kind == typed.Long:
		n, err := strconv.ParseInt(string(text), 10, 64)
		return typed.OfInt(n), err == nil
	case t.Kind == typed.List:
		var elements []json.RawMessage
		fits = json.Unmarshal(text, &elements) == nil
		items := make([]typed.Value, len(elements))
		for i := 0; fits && i < len(items); i++ {
			items[i], fits = fromJSON(elements[i], t.Fields[0].Type, asText)
		}
		return typed.OfItems(items), fits
	}
	return typed.Value{}, false
}
