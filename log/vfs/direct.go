package vfs

import "unsafe"

// DirectBlock is what memory, position and length of a direct write are multiples of, in bytes.
const DirectBlock = 4 << 10

// Direct has f written past the page cache from now on (O_DIRECT), which is for bytes that nobody reads: it costs a third of the CPU. They still are durable after a sync only.
// It returns false, and changes nothing, if the kernel does not promise that multiples of DirectBlock
// are aligned well enough (macOS, Linux before 6.1, some file systems).
func Direct(f File) bool {
	fd, ok := f.FD()
	return ok && bypassCache(fd)
}

// Aligned is n zero bytes that begin on a multiple of DirectBlock in memory.
func Aligned(n int) []byte {
	b := make([]byte, n+DirectBlock)
	skip := int(-uintptr(unsafe.Pointer(unsafe.SliceData(b))) % DirectBlock)
	return b[skip : skip+n : skip+n]
}
