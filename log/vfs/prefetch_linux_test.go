//go:build linux && !portable

package vfs

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"path/filepath"
	"testing"
)

func TestPrefetchOfAPartlyCachedRangeReadsItsBytesAndNoOthers(t *testing.T) {
	f := mustCreate(t, OS{}, filepath.Join(t.TempDir(), "f"))
	defer f.Close()
	const from, to, end = LargestFolio, 2 * LargestFolio, 4 * LargestFolio
	want := make([]byte, end)
	_, err := rand.Read(want)
	must(t, err)
	_, err = f.WriteAt(want, 0)
	must(t, errors.Join(err, f.Sync()))
	Uncache(f, 0, end)
	if Cached(f, from) || Cached(f, to) || Prefetch(f, from+pageSize, from+pageSize+1) != nil {
		t.Skip("this file system keeps nothing in the page cache, or everything")
	}

	must(t, Prefetch(f, from, to))
	if !CachedRange(f, from, to) || Cached(f, to) {
		t.Errorf("cached: the range %t, what follows it %t", CachedRange(f, from, to), Cached(f, to))
	}
	got := make([]byte, to-from)
	_, err = f.ReadAt(got, from)
	must(t, err)
	if !bytes.Equal(got, want[from:to]) {
		t.Error("the page cache has other bytes than the file")
	}
}

func TestPrefetchPastTheEndIsAnError(t *testing.T) {
	f := mustCreate(t, OS{}, filepath.Join(t.TempDir(), "f"))
	defer f.Close()
	if err := Prefetch(f, 0, LargestFolio); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want EOF", err)
	}
}
