package main

import (
	"errors"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"ottla/log/vfs"
)

// forget syncs a file and drops its pages from the page cache.
func forget(f *os.File) error {
	return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
}

// flushPageCache writes the dirty pages of all file systems to disk.
func flushPageCache() { unix.Sync() }

// sleepUntil is more precise than Go's timers, which round up to a millisecond.
func sleepUntil(due time.Time) {
	for left := time.Until(due); left > 0; left = time.Until(due) {
		_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(left))), nil) // repeated after a signal
	}
}

// onHugePages copies p to transparent huge pages, if the kernel has them.
func onHugePages(p []byte) (_ []byte, free func() error, _ error) {
	const protection, flags = unix.PROT_READ | unix.PROT_WRITE, unix.MAP_ANON | unix.MAP_PRIVATE
	mapping, err := unix.Mmap(-1, 0, len(p)+2*vfs.HugePage, protection, flags)
	if err != nil {
		return nil, nil, err
	}
	_ = unix.Madvise(mapping, unix.MADV_HUGEPAGE) // advice: a broker would get small pages too
	aligned := mapping[-uintptr(unsafe.Pointer(&mapping[0]))%vfs.HugePage:]
	return aligned[:copy(aligned, p)], func() error { return unix.Munmap(mapping) }, nil
}
