package vfs

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"syscall"
	"testing"
)

// fickle is a file on a disk that is full now and then, and that a write has filled with some of its bytes.
type fickle struct {
	File
	full bool
}

func (f *fickle) WriteAt(p []byte, off int64) (int, error) {
	if !f.full {
		return f.File.WriteAt(p, off)
	}
	n, err := f.File.WriteAt(p[:len(p)/2], off)
	return n, errors.Join(err, syscall.ENOSPC)
}

func (f *fickle) WriteVecAt(bufs [][]byte, off int64) (int, error) {
	return f.WriteAt(bytes.Join(bufs, nil), off)
}

// alignedOnly is a file system whose only file takes whole blocks, as one with O_DIRECT does.
type alignedOnly struct {
	FS
	t     *testing.T
	file  File
	block int
}

func (a alignedOnly) Open(string) (File, error) { return alignedFile{a.file, a}, nil }

type alignedFile struct {
	File
	fs alignedOnly
}

func (alignedFile) Close() error { return nil }

func (f alignedFile) WriteVecAt(bufs [][]byte, off int64) (int, error) {
	for _, b := range bufs {
		if len(b)%f.fs.block != 0 {
			f.fs.t.Errorf("direct write from a buffer of %d bytes", len(b))
		}
	}
	return f.WriteAt(bytes.Join(bufs, nil), off)
}

func (f alignedFile) WriteAt(p []byte, off int64) (int, error) {
	if len(p)%f.fs.block != 0 || int(off)%f.fs.block != 0 {
		f.fs.t.Errorf("direct write of %d bytes at %d", len(p), off)
	}
	return f.File.WriteAt(p, off)
}

// Writes end on boundaries: those of pieces for short appends, those of chunks for long ones.
func TestWriteBehindWritesUpToBoundaries(t *testing.T) {
	below, err := NewMem().Create("f")
	if err != nil {
		t.Fatal(err)
	}
	w, off := NewBehind(4, 64, 256).Over(below), int64(0)
	for _, step := range []struct{ appended, written int64 }{{60, 0}, {60, 0}, {100, 192}, {30, 192}, {30, 256}, {1000, 1280}, {1, 1280}} {
		if _, err := w.WriteLater(make([]byte, step.appended), off); err != nil {
			t.Fatal(err)
		}
		off += step.appended
		if size, err := below.Size(); err != nil || size != step.written || !w.Has(size) || w.Has(off) != (size == off) {
			t.Fatalf("of %d bytes the file has %d, want %d (%v)", off, size, step.written, err)
		}
	}
}

func TestAnIdleFileGivesUpItsPlaceWhateverTheOthersDo(t *testing.T) {
	behind := NewBehind(4, 64, 256)
	behind.AllowDirect(DirectWrites{Buffers: 1, BufferBytes: 1024, LeastBytes: 40, Block: 16, Files: 2})
	var files []*WriteBehind
	for range 3 {
		below, err := NewMem().Create("f")
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, behind.Over(below))
	}
	entersDirect := func(w *WriteBehind) bool {
		if _, err := w.AppendDirect(make([]byte, 100), 0, true); err != nil {
			t.Fatal(err)
		}
		return w.WaitsForDirect()
	}
	hanging, neverWritten, next := files[0], files[1], files[2]
	entersDirect(hanging)
	entersDirect(neverWritten)
	hanging.mu.Lock()
	defer hanging.mu.Unlock()
	behind.ReleaseIdle()
	behind.ReleaseIdle()
	if !entersDirect(next) || neverWritten.Waiting() != 100 {
		t.Errorf("the place was not given up, or only %d bytes are left", neverWritten.Waiting())
	}
}

// TestWriteBehindIsAFile: whatever is asked of it, it answers as the file would that had been written at once, and WriteOut leaves that one.
func TestWriteBehindIsAFile(t *testing.T) {
	direct := 0
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		disk := NewMem()
		below, err := disk.Create("f")
		if err != nil {
			t.Fatal(err)
		}
		chunks := 1 + int64(seed%5)
		behind := NewBehind(int(chunks), 64, 128)
		behind.AllowDirect(DirectWrites{
			Buffers: 1 + int(seed%3), BufferBytes: 256, LeastBytes: 40, Block: 16, TailBytes: int(seed%4) * 100,
		})
		file := &fickle{File: below}
		w := behind.Over(file)
		var want []byte
		read := func() {
			at := rnd.IntN(len(want) + 1)
			p := make([]byte, 1+rnd.IntN(len(want)-at+20))
			n, err := w.ReadAt(p, int64(at))
			if short := n < len(p); n != min(len(p), len(want)-at) || short != (err == io.EOF) || !short && err != nil || !bytes.Equal(p[:n], want[at:at+n]) {
				t.Fatalf("seed %d: read %d of %d at %d: %d, %v", seed, len(p), len(want), at, n, err)
			}
		}
		for range 200 {
			file.full = rnd.IntN(4) == 0
			switch k := rnd.IntN(20); {
			case k < 12:
				p := bytes.Repeat([]byte{byte(rnd.Uint32())}, 1+rnd.IntN(70<<rnd.IntN(3)))
				off := int64(len(want))
				write := w.WriteLater
				if rnd.IntN(4) == 0 {
					write = w.WriteAt
				} else if rnd.IntN(8) <= int(seed%8) {
					keepTail := rnd.IntN(8) > 0
					write = func(p []byte, off int64) (int, error) { return w.AppendDirect(p, off, keepTail) }
				}
				if _, err := write(p, off); err == nil {
					want = append(want, p...)
				} else if err := w.Truncate(off); err != nil {
					t.Fatal(err)
				}
			case k < 13:
				if err := w.WriteOut(); err == nil && w.Waiting() > 0 {
					t.Fatalf("seed %d: %d bytes wait after WriteOut", seed, w.Waiting())
				}
			case k < 14:
				size := rnd.IntN(len(want) + 1)
				if err := w.Truncate(int64(size)); err != nil {
					t.Fatal(err)
				}
				want = want[:size]
			case k < 16:
				before := w.Waiting()
				n, err := w.writeOutDirect(alignedOnly{t: t, file: file, block: 16}, "f")
				head := before - w.Waiting() - int64(n) // went through the page cache
				if direct += n; head < 0 || head >= 16 || err != nil && !file.full {
					t.Fatalf("seed %d: wrote %d of %d bytes, and %d wait: %v", seed, n, before, w.Waiting(), err)
				}
			case k < 17:
				behind.ReleaseIdle()
			case k < 18:
				to := rnd.Int64N(int64(len(want)) + 1)
				if err := w.WriteOutTo(to); err == nil && !w.Has(to) {
					t.Fatalf("seed %d: bytes below %d wait after WriteOutTo", seed, to)
				}
			default:
				read()
			}
			if size, err := w.Size(); err != nil || size != int64(len(want)) {
				t.Fatalf("seed %d: size %d, %v, want %d", seed, size, err, len(want))
			}
		}
		file.full = false
		if err := w.Trim(); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, len(want))
		if n, err := below.ReadAt(got, 0); n < len(want) && err != nil || !bytes.Equal(got, want) {
			t.Fatalf("seed %d: the file has other bytes (%v)", seed, err)
		}
		if size, err := below.Size(); err != nil || size != int64(len(want)) {
			t.Fatalf("seed %d: the file has %d bytes, want %d (%v)", seed, size, len(want), err)
		}
		if err := w.Close(); err != nil || behind.chunks.left.Load() != chunks {
			t.Fatalf("seed %d: closed (%v), %d chunks are left", seed, err, behind.chunks.left.Load())
		}
		if behind.ReleaseIdle(); behind.ReleaseIdle() {
			t.Fatalf("seed %d: memory for direct writes is still in use", seed)
		}
	}
	if direct == 0 {
		t.Error("nothing was written directly")
	}
}
