//go:build linux

package main

import (
	"os"

	"golang.org/x/sys/unix"
)

// shrinkPipe leaves a pipe one page, so that poll reports it writable exactly when it is empty. That only saves time,
// so a failure is ignored.
func shrinkPipe(fd int) (restore func()) {
	size, err := unix.FcntlInt(uintptr(fd), unix.F_GETPIPE_SZ, 0)
	if err != nil {
		return func() {}
	}
	_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETPIPE_SZ, pipeChunk)
	return func() { _, _ = unix.FcntlInt(uintptr(fd), unix.F_SETPIPE_SZ, size) }
}

func unreadInPipe(fd int) (int64, error) {
	n, err := unix.IoctlGetUint32(fd, unix.TIOCINQ)
	return int64(n), os.NewSyscallError("ioctl", err)
}
