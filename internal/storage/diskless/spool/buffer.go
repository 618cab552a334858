package spool

import (
	"math/bits"
	"sync"
)

// buffer is memory that is reused, which spares clearing and collecting every byte that passes the spool.
type buffer struct{ bytes []byte }

// pools has eight capacities for each power of two, so a buffer wastes an eighth at most.
var pools [32 * 8]sync.Pool

func classOf(size int) (class, capacity int) {
	shift := max(0, bits.Len(uint(size-1))-4)
	steps := (size-1)>>shift + 1
	return shift*8 + steps, steps << shift
}

// newBuffer returns size bytes of any content. The size is positive.
func newBuffer(size int32) *buffer {
	class, capacity := classOf(int(size))
	b, ok := pools[class].Get().(*buffer)
	if !ok {
		b = &buffer{make([]byte, capacity)}
	}
	b.bytes = b.bytes[:size]
	return b
}

func (b *buffer) free() {
	class, _ := classOf(len(b.bytes))
	pools[class].Put(b)
}
