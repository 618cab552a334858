//go:build !linux

package main

import (
	"os"

	"golang.org/x/sys/unix"
)

func shrinkPipe(int) (restore func()) { return func() {} }

// unreadInPipe uses the pipe's size, which on macOS is its unread bytes at both ends. On Linux it is always 0, so this
// file cannot serve the portable build.
func unreadInPipe(fd int) (int64, error) {
	var stat unix.Stat_t
	err := unix.Fstat(fd, &stat)
	return stat.Size, os.NewSyscallError("fstat", err)
}
