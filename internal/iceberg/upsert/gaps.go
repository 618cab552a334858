package upsert

// This file finds the fields that an update has left out, and their values in an earlier row. From row to row, a field
// can move between its column, a column of the same name with another type, and the JSON object in _extra.

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"ottla/internal/iceberg/columns"
	"ottla/internal/registry/connect"
	"ottla/internal/registry/typed"
)

// partialRow is a new row with gaps, or a committed one that has had gaps and now meets an earlier record of its key.
type partialRow struct {
	values []typed.Value
	gaps   []gap

	isCommitted bool
	doubted     []string // see doubt
}

// gap is a field with a placeholder, or with a null that may stand for an unchanged value.
type gap struct {
	isNull      bool
	mayBeInsert bool // so without an earlier row the null is real
	staysNull   bool // the null is more likely real, so an earlier value only makes it unconfirmed

	column  int      // that has the placeholder; it may be _extra
	names   []string // of the field, with its former ones
	columns []int    // that can have the field, without _extra

	decided bool
	from    place // of the latest row that has decided its value
	known   bool  // that row has the value, which may be null
	earlier fieldValue
	// unconfirmed says that the earlier value is itself in doubt, or that the update may have set it to null.
	unconfirmed bool
}

// fieldValue is a field in one row. That of a field which is null or absent is zero.
type fieldValue struct {
	column int
	value  typed.Value    // as JSON text if the column is _extra
	member connect.Member // of _extra, which also has a value that its column holds inexactly
}

// rowLayout has the columns of a table.
type rowLayout struct {
	fields                               []typed.Field
	extraAt, incompleteAt, unconfirmedAt int // -1 if there is no such column
}

func layoutOf(schema typed.Type) rowLayout {
	isReason := func(f typed.Field) bool { return columns.IsBase(f) && f.Name == "incomplete_reason" }
	return rowLayout{
		fields:        schema.Fields,
		extraAt:       slices.IndexFunc(schema.Fields, columns.HoldsUndeclared),
		incompleteAt:  slices.IndexFunc(schema.Fields, isReason),
		unconfirmedAt: columns.UnconfirmedAt(schema),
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

// isUnconfirmed reports whether a row lists one of the names in its column _unconfirmed.
func (l rowLayout) isUnconfirmed(row []typed.Value, names ...string) bool {
	return l.unconfirmedAt >= 0 && slices.ContainsFunc(row[l.unconfirmedAt].Items, func(v typed.Value) bool {
		return slices.Contains(names, string(v.Bytes))
	})
}

// mayBeToasted reports whether PostgreSQL may store a value outside its row, and so leave it out of an update. It does
// that to the largest values of a row until the row is small enough.
func (l rowLayout) mayBeToasted(v typed.Value, row []typed.Value) bool {
	own, total := sizeOf(v), 0
	for i, f := range l.fields {
		if !columns.IsBase(f) {
			total += min(sizeOf(row[i]), own)
		}
	}
	return total >= columns.LeastToastedBytes
}

func sizeOf(v typed.Value) (bytes int) {
	for _, item := range v.Items {
		bytes += sizeOf(item)
	}
	if v.Valid && len(v.Items) == 0 {
		return max(len(v.Bytes), 8)
	}
	return bytes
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
	hasNulls, mayBeInsert := l.unconfirmedAt >= 0 && row[l.unconfirmedAt].Valid, l.isUnconfirmed(row, columns.MayBeInsert)
	for i, f := range l.fields {
		if i == l.extraAt || columns.IsBase(f) {
			continue
		}
		switch {
		case connect.IsUnavailable(&row[i]):
			names := namesOf(f)
			if names == nil { // as for a value without fields
				names = []string{f.Name}
			}
			gaps = append(gaps, gap{column: i, names: names, columns: []int{i}})
		case !hasNulls || !l.isUnconfirmed(row, namesOf(f)...):
		case !slices.ContainsFunc(gaps, func(g gap) bool { return g.isIn(f) }): // a field can have several columns
			isLikelyNull := func(name string) bool { return l.isUnconfirmed(row, columns.LikelyNull+name) }
			gaps = append(gaps, gap{
				isNull: true, mayBeInsert: mayBeInsert, staysNull: slices.ContainsFunc(namesOf(f), isLikelyNull),
				column: i, names: namesOf(f), columns: []int{i},
			})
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
			if !row[at].Valid && g.isIn(f) {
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

// isIn reports whether a column can have the gap's field.
func (g *gap) isIn(column typed.Field) bool {
	return slices.ContainsFunc(column.Identities, func(identity string) bool {
		name, ok := strings.CutPrefix(identity, namePrefix)
		return ok && slices.Contains(g.names, name)
	})
}

func (g *gap) isMember(m connect.Member) bool { return slices.Contains(g.names, m.Name) }

// find returns the gap's field in another row, whose _extra has these members.
func (l rowLayout) find(g *gap, row []typed.Value, extra []connect.Member) (found fieldValue) {
	for _, m := range extra { // of repeated names, the last counts
		if g.isMember(m) && string(m.Value) != "null" {
			found = fieldValue{column: l.extraAt, value: typed.OfBytes(m.Value), member: m}
		} else if g.isMember(m) {
			found = fieldValue{}
		}
	}
	for _, at := range g.columns {
		if row[at].Valid {
			return fieldValue{column: at, value: row[at], member: found.member}
		}
	}
	return found
}

// doubt notes the large fields in which a late record differs from a committed row. The table no longer knows which
// of them that row has inherited, so each may be outdated.
func (l rowLayout) doubt(row *partialRow, late []typed.Value) {
	names := l.largeFields(row.values)
	maps.Copy(names, l.largeFields(late))
	ownExtra, lateExtra := l.extra(row.values), l.extra(late)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		g := &gap{names: []string{name}}
		for at, f := range l.fields {
			if g.isIn(f) {
				g.columns = append(g.columns, at)
			}
		}
		own, other := l.find(g, row.values, ownExtra).value, l.find(g, late, lateExtra).value
		isGap := connect.IsUnavailable(&other) || l.isUnconfirmed(late, name)
		if !isGap && !isEqual(own, other) && !slices.Contains(row.doubted, name) {
			row.doubted = append(row.doubted, name)
		}
	}
}

func isEqual(a, b typed.Value) bool {
	return a.Valid == b.Valid && a.Int == b.Int && bytes.Equal(a.Bytes, b.Bytes) &&
		slices.EqualFunc(a.Items, b.Items, isEqual)
}

// complete fills the gaps, and reports whether it is sure of all. It lists the others in _unconfirmed, and makes those
// null whose value is unknown. Below level 10 a table has no such column, and keeps the placeholder instead.
func (l rowLayout) complete(row partialRow) (sure bool) {
	var unconfirmed []typed.Value
	if row.isCommitted && l.unconfirmedAt >= 0 {
		unconfirmed = row.values[l.unconfirmedAt].Items
	}
	for _, name := range row.doubted {
		if !l.isUnconfirmed(row.values, name) {
			unconfirmed = append(unconfirmed, typed.OfBytes([]byte(name)))
		}
	}
	extra := l.extra(row.values)
	for _, g := range row.gaps {
		if !g.known && g.mayBeInsert {
			continue
		}
		if !g.known || g.unconfirmed {
			unconfirmed = append(unconfirmed, typed.OfBytes([]byte(g.names[0])))
		}
		if !g.known && l.unconfirmedAt < 0 {
			continue
		}
		extra = slices.DeleteFunc(extra, g.isMember)
		if g.column != l.extraAt && !g.isNull {
			row.values[g.column] = typed.Value{}
		}
		if g.known && g.earlier.value.Valid {
			extra = l.inherit(&g, row.values, extra)
		}
	}
	if l.extraAt >= 0 {
		row.values[l.extraAt] = objectOf(extra)
	}
	if l.unconfirmedAt >= 0 {
		row.values[l.unconfirmedAt] = typed.Value{Valid: unconfirmed != nil, Items: unconfirmed}
	}
	return unconfirmed == nil
}

// inherit puts a gap's earlier value into a row, and returns the members of its _extra. The value keeps the column
// that it had, but leaves _extra if the gap's column can hold it.
func (l rowLayout) inherit(g *gap, row []typed.Value, extra []connect.Member) []connect.Member {
	if g.earlier.column != l.extraAt {
		row[g.earlier.column] = g.earlier.value
	} else if g.column != l.extraAt {
		f := l.fields[g.column]
		if v, fits := fromJSON(g.earlier.member.Value, f.Type, columns.HoldsJSONText(f)); fits {
			row[g.column] = v
			return extra
		}
	}
	if g.earlier.member.Written != nil {
		extra = append(extra, g.earlier.member)
	}
	return extra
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
		return typed.OfInt(n), err == nil && string(text) != "-0"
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
