//go:build portable && !darwin

package vfs

import "golang.org/x/sys/unix"

// fullFsync answers as a macOS file system without F_FULLFSYNC does, so that the tag portable tests
// the fallback. On Linux fsync itself flushes the drive's cache.
func fullFsync(int) error { return unix.ENOTSUP }
