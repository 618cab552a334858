package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/admin"
)

// columns gives a row's sort key for each column of a list. The parameter "sort" names a column, with
// a minus sign for descending order. Two lists on one page use different names.
type columns[T any] map[string]func(T) sortKey

// sortKey is the value of a cell. The zero value is an unknown one, which comes last in either order.
type sortKey struct {
	known  bool
	number float64
	text   string
}

// byText ignores case. An empty text is unknown.
func byText(text string) sortKey { return sortKey{known: text != "", text: strings.ToLower(text)} }

type numeric interface {
	~int | ~int32 | ~int64 | ~float64
}

// byNumber takes a negative number for an unknown one.
func byNumber[N numeric](n N) sortKey { return sortKey{known: n >= 0, number: float64(n)} }

// byOptional takes nil for an unknown number.
func byOptional[N numeric](n *N) sortKey {
	if n == nil {
		return sortKey{}
	}
	return byNumber(*n)
}

// byValue orders the values of configs: texts first, then numbers by their size.
func byValue(value string) sortKey {
	key := byText(value)
	key.number = math.Inf(-1)
	if n, err := strconv.ParseFloat(value, 64); err == nil {
		key.number = n
	}
	return key
}

// byIDs orders lists of node ids.
func byIDs(ids []int32) sortKey { return byText(fmt.Sprintf("%010d", ids)) }

// byFirst orders states by the first condition that holds. List the worst first.
func byFirst(conditions ...bool) sortKey {
	return byNumber(slices.Index(append(conditions, true), true))
}

// onlyIf makes the key unknown unless known is true.
func (k sortKey) onlyIf(known bool) sortKey {
	k.known = k.known && known
	return k
}

func (r *request) sortColumn() (name string, descending bool) {
	return strings.CutPrefix(r.arg("sort"), "-")
}

// sortsBy reports whether the request sorts by one of the columns.
func (r *request) sortsBy(names ...string) bool {
	name, _ := r.sortColumn()
	return slices.Contains(names, name)
}

// sorted puts rows into the order that the request asks for, in place, and returns them. Equal rows
// keep their order, and so do all if the list has no such column. Call it before paginate.
func sorted[T any](r *request, rows []T, by columns[T]) []T {
	name, descending := r.sortColumn()
	keyOf := by[name]
	if keyOf == nil {
		return rows
	}
	keys, known, unknown := make([]sortKey, len(rows)), []int{}, []int{}
	for i, row := range rows {
		if keys[i] = keyOf(row); keys[i].known {
			known = append(known, i)
		} else {
			unknown = append(unknown, i)
		}
	}
	admin.Sort(known, func(a, b int) int {
		order := cmp.Or(cmp.Compare(keys[a].number, keys[b].number), cmp.Compare(keys[a].text, keys[b].text))
		if descending {
			order = -order
		}
		return cmp.Or(order, cmp.Compare(a, b))
	})
	before := slices.Clone(rows)
	for to, from := range append(known, unknown...) {
		rows[to] = before[from]
	}
	return rows
}

// columnHead is the argument of the template "column".
type columnHead struct {
	Label, URL string
	Order      string // the value of aria-sort, or empty
	Numeric    bool
}

// Column is the head of a column that sorts in ascending order first.
func (v view) Column(name, label string) columnHead { return v.columnHead(name, label, false) }

// NumberColumn is the head of a column that is aligned to the right and puts the largest first.
func (v view) NumberColumn(name, label string) columnHead { return v.columnHead(name, label, true) }

func (v view) columnHead(name, label string, numeric bool) columnHead {
	head, next := columnHead{Label: label, Numeric: numeric}, name
	switch current := v.r.arg("sort"); {
	case current == name:
		head.Order, next = "ascending", "-"+name
	case current == "-"+name:
		head.Order = "descending"
	case numeric:
		next = "-" + name
	}
	if !v.AnswersAction() { // an action's URL need not be a page
		head.URL = v.r.linkWith("sort", next, "page", "")
	}
	return head
}
