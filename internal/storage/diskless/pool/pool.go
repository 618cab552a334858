// Package pool reuses the memory of batches and shared objects, which spares clearing and collecting every byte that
// passes. The garbage collector takes what stays unused.
package pool

import (
	"math/bits"
	"sync"
)

// buffers has a pool for each size class.
var buffers [8 * 32]sync.Pool

// sizeClass rounds n up, by an eighth at most unless it is small.
func sizeClass(n int64) (class int, size int64) {
	n = max(n, 128) - 1
	shift := bits.Len64(uint64(n)) - 4
	return 8*shift + int(n>>shift)&7, (n>>shift + 1) << shift
}

// Capacity is the memory that Take(n) holds.
func Capacity(n int64) int64 {
	_, size := sizeClass(n)
	return size
}

// Take returns n bytes of any content, in a slice of Capacity(n).
func Take(n int64) *[]byte {
	class, size := sizeClass(n)
	if b, ok := buffers[class].Get().(*[]byte); ok {
		*b = (*b)[:n]
		return b
	}
	return new(make([]byte, n, size))
}

// Free takes back what Take has returned.
func Free(b *[]byte) {
	class, _ := sizeClass(int64(cap(*b)))
	buffers[class].Put(b)
}
