//go:build linux && !portable

package vfs

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestStride: what a reader has gone by leaves the page cache if it came from the disk, and stays if the records ahead are there too, since others read them.
func TestStride(t *testing.T) {
	var kind unix.Statfs_t
	if unix.Statfs(t.TempDir(), &kind) != nil || kind.Type != unix.EXT4_SUPER_MAGIC && kind.Type != unix.XFS_SUPER_MAGIC {
		t.Skip("this file system may keep nothing in the page cache, or everything")
	}
	const size, end = LargestFolio, 5 * LargestFolio
	for name, c := range map[string]struct {
		cached int64 // bytes from the beginning
		stays  bool
	}{
		"others read it":            {end, true},
		"it comes from the disk":    {2 * size, false},
		"the kernel has read ahead": {4 * size, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := mustCreate(t, OS{}, filepath.Join(t.TempDir(), "f"))
			defer f.Close()
			_, err := f.WriteAt(make([]byte, end), 0)
			must(t, err)
			must(t, f.Sync())
			if Uncache(f, c.cached, end); !Cached(f, 0) || c.cached < end && Cached(f, end-1) {
				t.Fatalf("the page cache has not just the first %d bytes", c.cached)
			}
			if Stride(f, 0, size); !Cached(f, 0) { // nothing lies before it
				t.Error("the first portion is gone")
			}
			if Stride(f, size, size); Cached(f, 0) != c.stays || !Cached(f, size) {
				t.Errorf("cached before the portion: %t, itself: %t", Cached(f, 0), Cached(f, size))
			}
		})
	}
}
