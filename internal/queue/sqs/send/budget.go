package send

import "sync/atomic"

// budget bounds an amount that concurrent callers share.
type budget struct {
	limit int64
	used  atomic.Int64
}

// take reports whether it has reserved n.
func (b *budget) take(n int) bool { return b.takeLeaving(n, 0) }

// takeLeaving is take, but fails unless an amount stays free.
func (b *budget) takeLeaving(n, free int) bool {
	if b.used.Add(int64(n)) > b.limit-int64(free) {
		b.release(n)
		return false
	}
	return true
}

func (b *budget) release(n int) { b.used.Add(-int64(n)) }
