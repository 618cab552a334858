//go:build linux

// This file holds what is needed for safety on Linux, so the tag portable does not replace it.

package vfs

import (
	"cmp"
	"io"
	"syscall"

	"golang.org/x/sys/unix"
)

// diskErrnos are this kernel's own errors for DiskFailed.
var diskErrnos = []syscall.Errno{syscall.EUCLEAN}

// lockDescriptor takes two locks, which are independent on Linux: flock, and the record lock of
// fcntl in its open-file-description form. A JVM sees only the second.
func lockDescriptor(fd int) error {
	whole := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart}
	return takeLocks(
		func() error { return flock(fd) },
		func() error { return unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLK, &whole) },
	)
}

// blockSize is the unit of block counts, f_frsize. f_bsize is the preferred size of a transfer,
// which is larger on virtiofs and other FUSE mounts.
func blockSize(s *unix.Statfs_t) int64 { return int64(cmp.Or(s.Frsize, s.Bsize)) }

// kernelBootID is empty, because Linux has its boot id in bootFile.
func kernelBootID() string { return "" }
