package shared

import (
	"math/bits"
	"sync"
)

// buffers has a pool for each size class, which spares clearing and collecting memory for every read.
var buffers [8 * 32]sync.Pool

// sizeClass rounds n up, by an eighth at most unless it is small.
func sizeClass(n int64) (class int, size int64) {
	n = max(n, 128) - 1
	shift := bits.Len64(uint64(n)) - 4
	return 8*shift + int(n>>shift)&7, (n>>shift + 1) << shift
}

func bufferSize(n int64) int64 {
	_, size := sizeClass(n)
	return size
}

// takeBuffer returns n bytes of any content, with the capacity bufferSize(n).
func takeBuffer(n int64) *[]byte {
	class, size := sizeClass(n)
	if b, ok := buffers[class].Get().(*[]byte); ok {
		*b = (*b)[:n]
		return b
	}
	return new(make([]byte, n, size))
}

func freeBuffer(b *[]byte) {
	class, _ := sizeClass(int64(cap(*b)))
	buffers[class].Put(b)
}
