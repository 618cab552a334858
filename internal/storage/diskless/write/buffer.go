package write

import (
	"math/bits"
	"sync"
	"sync/atomic"
)

// bufferPool has four sizes for each power of two. The garbage collector takes the buffers that stay unused.
type bufferPool [4 * 32]sync.Pool

// buffer goes back to its pool when its last user releases it.
type buffer struct {
	bytes []byte
	users atomic.Int32
	pool  *sync.Pool
}

func sizeClass(size int) (class, capacity int) {
	last := max(size, 64) - 1
	shift := bits.Len(uint(last)) - 3
	return 4*shift + last>>shift, (last>>shift + 1) << shift
}

// get returns a buffer with one user and any content.
func (p *bufferPool) get(size int) *buffer {
	class, capacity := sizeClass(size)
	b, ok := p[class].Get().(*buffer)
	if !ok {
		b = &buffer{bytes: make([]byte, capacity), pool: &p[class]}
	}
	b.bytes = b.bytes[:size]
	b.users.Store(1)
	return b
}

func (b *buffer) release() {
	if b.users.Add(-1) == 0 {
		b.pool.Put(b)
	}
}
