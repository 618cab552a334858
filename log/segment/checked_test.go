package segment

import (
	"errors"
	"math/rand/v2"
	"testing"

	"ottla/log/vfs"
)

// countedFile counts reads, and fails those that reach beyond a position.
type countedFile struct {
	vfs.File
	reads    int
	readable int64
}

var errBadSector = errors.New("bad sector")

func (f *countedFile) ReadAt(p []byte, position int64) (int, error) {
	if f.reads++; position+int64(len(p)) > f.readable {
		return 0, errBadSector
	}
	return f.File.ReadAt(p, position)
}

func TestLongCheckedWalkReadsAhead(t *testing.T) {
	s, headers, positions := filled(t, NewFiles(vfs.NewMem(), 2), rand.New(rand.NewPCG(1, 2)), 3000, 4096)
	h, err := s.Acquire()
	if err != nil {
		t.Fatal(err)
	}
	defer h.Release()
	var c CheckedCursor
	// walk returns the number of batches that it has passed, and of its reads.
	walk := func(readable int64) (n, reads int, err error) {
		file := &countedFile{File: h.file, readable: readable}
		c.Start(s, &Handle{slot: h.slot, file: file}, Boundary{Offset: s.Base()}, s.Size(), noLimits)
		defer c.Close()
		for ; ; n++ {
			if more, err := c.Next(); !more {
				return n, file.reads, err
			}
			if c.Header != headers[n] || c.Position != positions[n] {
				t.Fatalf("batch %d is %+v at position %d", n, c.Header, c.Position)
			}
		}
	}
	gaps := 0 // each costs a read of the following header
	for i := 1; i < len(headers); i++ {
		gaps += int(headers[i].BaseOffset - headers[i-1].NextOffset())
	}
	if n, reads, err := walk(s.Size()); n != len(headers) || err != nil || reads > gaps+40 {
		t.Errorf("%d batches with %d gaps took %d reads: %v", n, gaps, reads, err)
	}
	if n, _, err := walk(positions[2000]); !errors.Is(err, errBadSector) || positions[2000]-positions[n] > 2*bufferSize {
		t.Errorf("a bad sector at batch 2000 ended the walk at batch %d: %v", n, err)
	}
	if _, err := h.file.WriteAt([]byte{0xFF}, positions[1501]-1); err != nil {
		t.Fatal(err)
	}
	if n, _, err := walk(s.Size()); n != 1500 || !errors.Is(err, errCRC) {
		t.Errorf("corruption in batch 1500 ended the walk at batch %d: %v", n, err)
	}
}
