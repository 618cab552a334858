package registry

import (
	"ottla/internal/base/mem"
	"ottla/internal/registry/api"
)

var errOverloaded = api.Errorf(api.Overloaded, "The schema registry has too many requests in flight. Try again.")

// freeBytes of each body do not count, so that large ones cannot shut out the usual requests.
const freeBytes = 16 << 10

// holding is the memory of one request: first its body, and then its response.
type holding struct {
	from  *mem.Semaphore
	bytes int
}

// resize reports whether the request may hold n bytes.
func (h *holding) resize(n int) bool {
	n = max(n-freeBytes, 0)
	alone := h.bytes > 0 && h.from.Used() == int64(h.bytes) && int64(n) <= h.from.Max
	if more := int64(n - h.bytes); more <= 0 || alone {
		h.from.Add(more)
	} else if !h.from.TryAdd(more, 0) {
		return false
	}
	h.bytes = n
	return true
}

func (h *holding) release() { h.resize(0) }
