package vfs

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// diskErrnos are this kernel's own errors for DiskFailed.
var diskErrnos = []syscall.Errno{syscall.EDEVERR, syscall.EPWROFF}

// lockDescriptor takes flock alone. macOS keeps it in one list with the record locks of fcntl, so
// a JVM sees it, and a record lock of our own would conflict with it.
func lockDescriptor(fd int) error { return takeLocks(func() error { return flock(fd) }) }

// blockSize is the unit of block counts.
func blockSize(s *unix.Statfs_t) int64 { return int64(s.Bsize) }

// kernelBootID is the id of this boot, empty if the kernel does not tell.
func kernelBootID() string {
	id, err := unix.Sysctl("kern.bootsessionuuid")
	if err != nil {
		return ""
	}
	return id
}

// fullFsync also flushes the drive's cache, which fsync does not do on macOS.
func fullFsync(fd int) error {
	_, err := unix.FcntlInt(uintptr(fd), unix.F_FULLFSYNC, 0)
	return err
}
