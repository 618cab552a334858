package main

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// forget syncs a file and drops its pages from the page cache.
func forget(f *os.File) error {
	return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
}

// flushPageCache writes the dirty pages of all file systems to disk.
func flushPageCache() { unix.Sync() }
