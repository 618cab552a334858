//go:build linux && !portable

package vfs

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// directBuffer allocates memory for direct writes, on huge pages if size is a multiple of HugePage.
// A write from one huge page costs a third less CPU than one from hundreds of small pages, which the
// kernel pins and lists for the device one by one.
//
// The memory is outside the Go heap, and valid as long as the returned pointer is reachable.
func directBuffer(size int) *[]byte {
	if size%HugePage != 0 {
		return alignedBuffer(size)
	}
	mapping, err := unix.Mmap(-1, 0, size+HugePage, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return alignedBuffer(size)
	}
	skip := int(-uintptr(unsafe.Pointer(unsafe.SliceData(mapping))) % HugePage)
	b := mapping[skip : skip+size : skip+size]
	_ = unix.Madvise(b, unix.MADV_HUGEPAGE) // advice: small pages work too
	// Munmap fails only for a range that is not mapped.
	runtime.AddCleanup(&b, func(mapping []byte) { _ = unix.Munmap(mapping) }, mapping)
	return &b
}

// discardBuffer returns the pages of a directBuffer to the kernel at once. An idle node may not collect
// garbage for minutes.
func discardBuffer(b *[]byte) {
	if len(*b)%HugePage == 0 {
		_ = unix.Madvise(*b, unix.MADV_DONTNEED) // advice: otherwise the pages go with the mapping
	}
}
