package console

import (
	"strconv"
	"strings"
)

const pageSize = 50

// pager is the argument of the template "pager".
type pager struct {
	First, Last, Total int    // First and Last count from 1
	Previous, Next     string // URLs; empty at the ends
}

// paginate returns the items of the page that the parameter "page" names. Fetch details for these only.
func paginate[T any](r *request, items []T) ([]T, pager) { return paginateBy(r, "page", items) }

// paginateBy is paginate with another parameter, for a page's second list.
func paginateBy[T any](r *request, parameter string, items []T) ([]T, pager) {
	pages := max(1, (len(items)+pageSize-1)/pageSize)
	number, _ := strconv.Atoi(r.arg(parameter)) // anything but a number means the first page
	number = min(max(number, 1), pages)
	from, to := (number-1)*pageSize, min(number*pageSize, len(items))
	p := pager{First: from + 1, Last: to, Total: len(items)}
	if number > 1 {
		p.Previous = r.linkWith(parameter, number-1)
	}
	if number < pages {
		p.Next = r.linkWith(parameter, number+1)
	}
	return items[from:to], p
}

// matches reports whether name contains the text of the search box (parameter "q"), in any case.
func (r *request) matches(name string) bool {
	q := strings.TrimSpace(r.arg("q"))
	return q == "" || strings.Contains(strings.ToLower(name), strings.ToLower(q))
}
