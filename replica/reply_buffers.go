package replica

import (
	"slices"
	"sync"
	"time"
)

const (
	// replyBufferSize fits all but the rare replies with one very large batch.
	replyBufferSize = maxResponseBytes + 64<<10
	// maxBufferIdle is how long an unused buffer is kept. Without this limit, one burst would cost several MB for each
	// leader until the broker restarts.
	maxBufferIdle = time.Minute
)

// replyBuffers reuses the buffers of one leader's large replies, which would otherwise keep the garbage collector busy.
type replyBuffers struct {
	mu   sync.Mutex
	free []freeBuffer // oldest first; take uses the newest, so that those beyond the need become idle
}

type freeBuffer struct {
	bytes []byte
	since time.Time
}

func (r *replyBuffers) take(size int) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.free); n > 0 && size <= replyBufferSize {
		b := r.free[n-1].bytes
		r.free = slices.Delete(r.free, n-1, n)
		return b
	}
	return make([]byte, max(size, replyBufferSize))
}

// put takes back the body of a reply, and releases idle buffers. It must see the small replies too, because a leader
// without new records sends no others.
func (r *replyBuffers) put(body []byte, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.free = slices.DeleteFunc(r.free, func(b freeBuffer) bool { return now.Sub(b.since) >= maxBufferIdle })
	if cap(body) == replyBufferSize && len(r.free) < maxInFlightRequests {
		r.free = append(r.free, freeBuffer{body[:replyBufferSize], now})
	}
}

func (r *replyBuffers) releaseAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.free = nil
}
