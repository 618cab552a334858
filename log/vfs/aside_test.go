package vfs

import (
	"bytes"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestReadAside: the same bytes as ReadAt gives, cached or not, and the same count at the end of the file.
func TestReadAside(t *testing.T) {
	for name, fsys := range map[string]FS{"os": OS{}, "mem": NewMem()} {
		dir := t.TempDir()
		if err := fsys.MkdirAll(dir); err != nil {
			t.Fatal(err)
		}
		f, err := fsys.Create(filepath.Join(dir, "f"))
		if err != nil {
			t.Fatal(err)
		}
		want := bytes.Repeat([]byte("0123456789abcdef"), 10_000)
		if _, err := f.WriteAt(want, 0); err != nil {
			t.Fatal(err)
		}
		if err := f.Sync(); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			for _, off := range []int64{0, 5, 4096, 70_001} {
				got := make([]byte, 50_000)
				if n, err := ReadAside(f, got, off); n != len(got) || err != nil || !bytes.Equal(got, want[off:off+50_000]) {
					t.Errorf("%s: at %d: %d bytes, %v", name, off, n, err)
				}
			}
			got := make([]byte, 1000)
			if n, _ := ReadAside(f, got, int64(len(want))-10); n != 10 {
				t.Errorf("%s: %d bytes at the end, want 10", name, n)
			}
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestBootID: this machine has one, and a file system in memory has none.
func TestBootID(t *testing.T) {
	if a, b := BootID(OS{}), BootID(OS{}); a == "" || a != b {
		t.Errorf("%q, then %q", a, b)
	}
	if id := BootID(NewMem()); id != "" {
		t.Errorf("a file system in memory has %q", id)
	}
}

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
