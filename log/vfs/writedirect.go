package vfs

import (
	"cmp"
	"errors"
	"io"
)

// HugePage is the size of a transparent huge page on x86-64, and on Arm with pages of 4 KiB.
const HugePage = 2 << 20

// DirectWrites says which appends may bypass the page cache, and how much memory they may take.
//
// The file stays append-only and gets no padding. An append is split at block boundaries, and only
// the whole blocks in the middle are written directly:
//
//	| earlier bytes, head | whole blocks | tail |
//	  page cache            direct         page cache
//
// So no block is written both ways, and no acknowledged byte is written again from our memory.
type DirectWrites struct {
	Buffers     int // appends that may wait at a time
	BufferBytes int // of the largest append; a multiple of Block
	LeastBytes  int // of the smallest append; more than two blocks
	Block       int // DirectBlock, or less on a file system that needs no alignment
}

// AllowDirect enables WriteLaterDirect. It comes before the first file is opened.
func (b *Behind) AllowDirect(d DirectWrites) {
	b.direct, b.directBuffers = d, newDirectPool(d.Buffers, d.BufferBytes)
}

// WriteLaterDirect is WriteLater for bytes that are not expected to be read. If p is large enough, it
// waits in memory for WriteOutDirect. Any other write-out puts it into the page cache as usual.
func (w *WriteBehind) WriteLaterDirect(p []byte, off int64) (int, error) {
	buffer := w.takeDirectBuffer(len(p))
	if buffer == nil {
		return w.WriteLater(p, off)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	head := len(p)
	if w.reserve(off, int64(len(p))) {
		block := int64(w.behind.direct.Block)
		head = int((block - off%block) % block)
	}
	n, err := w.write(p[:head], off)
	w.shrink()
	if err != nil || head == len(p) {
		w.behind.directBuffers.give(buffer)
		return n, err
	}
	w.pool, w.memory = w.behind.directBuffers, append(w.memory, buffer)
	w.have = copy(*buffer, p[head:])
	w.from.Store(off + int64(head))
	return len(p), nil
}

// takeDirectBuffer returns nil if an append of n bytes is to go through the page cache.
func (w *WriteBehind) takeDirectBuffer(n int) *[]byte {
	if d := &w.behind.direct; n < max(d.LeastBytes, 1) || n > d.BufferBytes || w.noDirect.Load() {
		return nil
	}
	return w.behind.directBuffers.take()
}

// WaitsForDirect tells whether WriteOutDirect has something to write.
func (w *WriteBehind) WaitsForDirect() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.directBytes() > 0
}

// directBytes is how many of the bytes in memory can be written directly. The caller holds mu.
func (w *WriteBehind) directBytes() int {
	block := w.behind.direct.Block
	if w.pool != w.behind.directBuffers || len(w.memory) != 1 || w.from.Load()%int64(block) != 0 {
		return 0
	}
	return w.have - w.have%block
}

// WriteOutDirect writes the whole blocks that WriteLaterDirect has left in memory, and waits for the
// disk. WriteOut and a sync must follow. After an error the bytes are still in memory.
//
// It opens the file again, because O_DIRECT would apply to the readers of a shared descriptor too. The
// caller ensures that name stays this file's. Without direct I/O it writes nothing.
func (w *WriteBehind) WriteOutDirect(fsys FS, name string) (written int, err error) {
	f, err := fsys.Open(name)
	if err != nil {
		return 0, nil // WriteOut needs no second descriptor, and reports what is wrong with the file
	}
	if written, err = w.writeBlocks(f); notImplemented(err) {
		w.noDirect.Store(true)
		err = nil
	}
	return written, errors.Join(err, f.Close())
}

func (w *WriteBehind) writeBlocks(f File) (int, error) {
	if _, cached := f.FD(); cached && !Direct(f) { // a file without a descriptor has no page cache
		return 0, errors.ErrUnsupported
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	whole := w.directBytes()
	if whole == 0 {
		return 0, nil
	}
	buffer, from := *w.memory[0], w.from.Load()
	if n, err := f.WriteAt(buffer[:whole], from); err != nil || n < whole {
		return 0, cmp.Or(err, io.ErrShortWrite)
	}
	w.have = copy(buffer, buffer[whole:w.have])
	w.from.Store(from + int64(whole))
	w.shrink()
	return whole, nil
}
