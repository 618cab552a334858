package console

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// listing is one page of a list.
type listing[T any] struct {
	Rows  []T
	Pager pager
}

// paged returns the page of items that the request asks for.
func paged[T any](r *request, items []T) listing[T] {
	rows, pages := paginate(r, items)
	return listing[T]{rows, pages}
}

// describedList is a list whose rows take requests of their own.
type describedList[Item, Row any] struct {
	listed    columns[Item] // the columns that the listing has
	described columns[Row]  // those that need describe
	describe  func([]Item) []Row
	batch     int // how many items describe may get at once; at least pageSize
}

// page describes the items of one page or, to sort by a described column, as many as time allows.
func (l describedList[Item, Row]) page(r *request, items []Item) listing[Row] {
	if name, _ := r.sortColumn(); l.described[name] == nil {
		shown, pages := paginate(r, sorted(r, items, l.listed))
		return listing[Row]{l.describe(shown), pages}
	}
	var rows []Row
	began := time.Now()
	for some := range slices.Chunk(items, l.batch) {
		if time.Since(began) > requestTimeout/2 {
			r.incomplete = cmp.Or(r.incomplete, &problem{Title: "This list is incomplete", Text: fmt.Sprintf(
				"There was time to sort only %d of %d rows by this column. Narrow the search.", len(rows), len(items))})
			break
		}
		rows = append(rows, l.describe(some)...)
	}
	return paged(r, sorted(r, rows, l.described))
}

// RefreshSeconds stretches a list's usual interval if each refresh may read the details of many rows.
func (v view) RefreshSeconds(p pager, usual int) int {
	if v.r.arg("sort") != "" && p.Total > 4*pageSize {
		return 60
	}
	return usual
}
