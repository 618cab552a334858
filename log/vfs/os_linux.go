//go:build linux && !portable

package vfs

import (
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

func syncFile(f *os.File) error { return f.Sync() }

func (f *osFile) SyncData() error {
	for {
		err := unix.Fdatasync(f.fd)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return &fs.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
		return nil
	}
}

// StartSync does not wait, and leaves errors for SyncData: only a sync_file_range that waits takes them.
func (f *osFile) StartSync() { _ = unix.SyncFileRange(f.fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE) }

// allocate reserves blocks for [off, off+n) without changing the file's size.
func allocate(fd int, off, n int64) error {
	return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, off, n)
}

// alone tells whether a file has no name any more and is open nowhere else. The kernel grants a
// write lease only if this descriptor is the last one.
func alone(fd int) bool {
	var s unix.Stat_t
	if unix.Fstat(fd, &s) != nil || s.Nlink > 0 {
		return false
	}
	if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return false
	}
	_, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}
