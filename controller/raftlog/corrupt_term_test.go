package raftlog

import (
	"errors"
	"math"
	"testing"

	"ottla/log/batch"
	"ottla/log/vfs"
)

// flipTerm changes the term of the entry at index, which its CRC does not cover.
func flipTerm(t *testing.T, fs vfs.FS, index int) {
	t.Helper()
	const termLowByte = 15
	b, at := fileBytes(t, fs, firstSegment), 0
	for range index {
		var h batch.Header
		if err := batch.ParseHeader(b[at:], &h); err != nil {
			t.Fatal(err)
		}
		at += h.Size()
	}
	b[at+termLowByte] ^= 1
	overwrite(t, fs, firstSegment, b)
}

// A follower would ignore the entry as one that was proposed in another term.
func TestEntryWithACorruptTermIsNotReturned(t *testing.T) {
	fs := vfs.NewMem()
	d := mustOpen(t, fs)
	d.mustSave(t, hard(2, 7, 9), run(2, 9, 2))
	d.recent = recent{}
	flipTerm(t, fs, 5)
	if got, err := d.Entries(2, 10, math.MaxUint64); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %d entries, %v", len(got), err)
	}
}

func TestCorruptTermIsRefusedAfterACleanStop(t *testing.T) {
	for index := 3; index < 9; index++ {
		fs := vfs.NewMem()
		d := mustOpen(t, fs)
		d.mustSave(t, hard(2, 7, 9), run(2, 9, 2))
		d.stop(t)
		flipTerm(t, fs, index)
		if _, err := openDisk(fs, fs); !errors.Is(err, ErrDamaged) {
			t.Errorf("entry %d: %v", index, err)
		}
	}
}
