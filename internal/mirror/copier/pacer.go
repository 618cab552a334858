package copier

import (
	"sync"
	"time"

	"ottla/internal/base/async"
)

// pacer spaces the fetches of all bulk lanes.
type pacer struct {
	bytesPerSecond int64 // 0: no fixed limit

	mu   sync.Mutex
	paid time.Time // when the bytes so far are within the limit
}

// charge accounts for a fetch that began at began, and returns when its lane may fetch again. Lanes thereby
// queue behind each other.
func (p *pacer) charge(bytes int, began time.Time) time.Time {
	if p.bytesPerSecond <= 0 {
		return began
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.paid.Before(began) {
		p.paid = began
	}
	p.paid = p.paid.Add(time.Duration(int64(bytes) * int64(time.Second) / p.bytesPerSecond))
	return p.paid
}

// idle returns for how long the limit has not held the lanes back.
func (p *pacer) idle(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(now.Sub(p.paid), 0)
}

// limit lowers the size of a fetch to what is allowed in a quarter of a second.
func (p *pacer) limit(bytes int32) int32 {
	if p.bytesPerSecond <= 0 {
		return bytes
	}
	return int32(min(int64(bytes), p.bytesPerSecond/4+1))
}

// signal wakes one goroutine. It has a capacity of one.
type signal chan struct{}

func (s signal) raise() { async.Signal(s) }
