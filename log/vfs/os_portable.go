//go:build !linux || portable

package vfs

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// syncFile makes a file or a directory durable.
func syncFile(f *os.File) error {
	if err := syncDescriptor(int(f.Fd()), fullFsync, unix.Fsync); err != nil {
		return &fs.PathError{Op: "sync", Path: f.Name(), Err: err}
	}
	return nil
}

// syncDescriptor calls full, and plain only if the file system does not implement full: SMB answers
// ENOTSUP, FUSE EINVAL, WebDAV and exFAT ENOTTY. Any other error is final, because a second sync
// could succeed although the first one has lost pages.
func syncDescriptor(fd int, full, plain func(fd int) error) error {
	err := retry(func() error { return full(fd) })
	if notImplemented(err) || errors.Is(err, unix.ENOTTY) {
		return retry(func() error { return plain(fd) })
	}
	return err
}

// SyncData is Sync, because fdatasync is not portable.
func (f *osFile) SyncData() error { return f.Sync() }

// StartSync leaves all the work to SyncData.
func (f *osFile) StartSync() {}

// allocate reserves nothing. Callers then write the ballast, and keep no appends in memory.
func allocate(_ int, off, n int64) error {
	if off < 0 || n <= 0 {
		return unix.EINVAL
	}
	return unix.EOPNOTSUPP
}

// alone is false, because without leases there may be other readers. Files are removed in one piece.
func alone(int) bool { return false }
