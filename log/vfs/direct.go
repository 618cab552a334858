package vfs

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// DirectBlock is what memory, position and length of a direct write are multiples of, in bytes.
const DirectBlock = 4 << 10

// Direct has f written past the page cache from now on (O_DIRECT), which is for bytes that nobody reads: it costs a third of the CPU. They still are durable after a sync only.
// False: nothing has changed, as the kernel does not promise that multiples of DirectBlock will do (before Linux 6.1, and on some file systems).
func Direct(f File) bool {
	fd, ok := f.FD()
	if !ok {
		return false
	}
	var s unix.Statx_t
	if unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &s) != nil || s.Mask&unix.STATX_DIOALIGN == 0 {
		return false
	}
	if s.Dio_offset_align == 0 || max(s.Dio_offset_align, s.Dio_mem_align) > DirectBlock {
		return false
	}
	_, err := unix.FcntlInt(fd, unix.F_SETFL, unix.O_DIRECT)
	return err == nil
}

// Aligned is n zero bytes that begin on a multiple of DirectBlock in memory.
func Aligned(n int) []byte {
	b := make([]byte, n+DirectBlock)
	skip := int(-uintptr(unsafe.Pointer(unsafe.SliceData(b))) % DirectBlock)
	return b[skip : skip+n : skip+n]
}
