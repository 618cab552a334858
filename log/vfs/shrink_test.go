package vfs

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path"
	"testing"
	"time"
)

// Large files go piece by piece; one that somebody reads goes whole, when they are done.
func TestRemoveGently(t *testing.T) {
	dir := path.Join(t.TempDir(), "folder")
	must(t, OS{}.MkdirAll(dir))
	large := func(name string) File {
		f := mustCreate(t, OS{}, name)
		must(t, f.Truncate(3*LargePiece))
		return f
	}
	must(t, large(path.Join(dir, "alone")).Close())
	read := large(path.Join(dir, "read"))
	defer read.Close()
	must(t, mustCreate(t, OS{}, path.Join(dir, "small")).Close())
	pieces := 0
	for _, name := range []string{"alone", "read", "small"} {
		must(t, RemoveGently(OS{}, path.Join(dir, name), func(time.Duration) int64 { pieces++; return LargePiece }))
	}
	must(t, OS{}.Remove(dir)) // it is empty
	wantPieces := 3
	if !linuxCalls {
		wantPieces = 0 // other readers cannot be ruled out
	}
	if size, err := read.Size(); err != nil || size != 3*LargePiece || pieces != wantPieces {
		t.Errorf("who reads finds %d bytes, %v; %d pauses", size, err, pieces)
	}
	must(t, large(dir+".log").Close())
	must(t, RemoveGently(OS{}, dir+".log", func(time.Duration) int64 { return math.MaxInt64 }))
	must(t, RemoveGently(OS{}, dir+".log", nil)) // it is gone
	if _, err := (OS{}).Stat(dir + ".log"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file: %v", err)
	}
}

// An import links Apache Kafka's segments, and so may a backup: they are to be whole when retention has taken ours.
func TestRemoveGentlyLeavesOtherLinksWhole(t *testing.T) {
	ours := path.Join(t.TempDir(), "ours")
	theirs := ours + ".link"
	must(t, os.WriteFile(theirs, nil, 0o644))
	must(t, os.Truncate(theirs, 2*LargePiece))
	must(t, os.Link(theirs, ours))
	must(t, RemoveGently(OS{}, ours, func(time.Duration) int64 { return LargePiece }))
	info, err := os.Stat(theirs)
	must(t, err)
	if info.Size() != 2*LargePiece {
		t.Errorf("%d bytes are left", info.Size())
	}
}
