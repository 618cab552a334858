package registry

import (
	"sync/atomic"

	"ottla/internal/registry/api"
)

// budget bounds something that requests hold. It never makes one wait.
type budget struct {
	limit int64
	used  atomic.Int64
}

var errOverloaded = api.Errorf(api.Overloaded, "The schema registry has too many requests in flight. Try again.")

func (b *budget) take(n int) bool {
	if b.used.Add(int64(n)) > b.limit && n > 0 {
		b.give(n)
		return false
	}
	return true
}

func (b *budget) give(n int) { b.used.Add(-int64(n)) }

// freeBytes of each body do not count, so that large ones cannot shut out the usual requests.
const freeBytes = 16 << 10

// holding is the memory of one request: first its body, and then its response.
type holding struct {
	from  *budget
	bytes int
}

// resize reports whether the request may hold n bytes.
func (h *holding) resize(n int) bool {
	n = max(n-freeBytes, 0)
	if !h.from.take(n - h.bytes) {
		return false
	}
	h.bytes = n
	return true
}

func (h *holding) release() { h.resize(0) }
