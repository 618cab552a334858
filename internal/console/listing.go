package console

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
