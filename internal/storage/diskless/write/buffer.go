package write

import (
	"sync/atomic"

	"ottla/internal/storage/diskless/pool"
)

// buffer is an object's content, which its uploads and the cache share. The last user's release frees it.
type buffer struct {
	bytes  []byte
	pooled *[]byte
	users  atomic.Int32
}

// newBuffer returns a buffer with one user and any content.
func newBuffer(size int64) *buffer {
	pooled := pool.Take(size)
	b := &buffer{bytes: *pooled, pooled: pooled}
	b.users.Store(1)
	return b
}

func (b *buffer) release() {
	if b.users.Add(-1) == 0 {
		pool.Free(b.pooled)
	}
}
