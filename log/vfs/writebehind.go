package vfs

import (
	"cmp"
	"io"
	"math"
	"sync"
	"sync/atomic"
)

// Behind is the memory of files that are written behind. They share it, so that a store's part of all memory stays bounded; a file that finds none left writes at once.
type Behind struct {
	piece  int // see NewBehind
	chunks *bufferPool

	direct        DirectWrites // zero: direct writes are off
	directBuffers *bufferPool
}

// reserveAhead is how many bytes the disk puts by at most for what is appended next.
const reserveAhead = 1 << 20

// NewBehind is memory of so many chunks of so many bytes. Files write pieces that begin and end on multiples of piece, which is one of chunk.
func NewBehind(chunks, chunk, piece int) *Behind {
	return &Behind{piece: piece, chunks: newChunkPool(chunks, chunk)}
}

// Over has the end of f written behind, where WriteLater asks for it.
func (b *Behind) Over(f File) *WriteBehind {
	w := &WriteBehind{File: f, behind: b, pool: b.chunks}
	w.from.Store(math.MaxInt64)
	return w
}

// WriteBehind is a file whose newest bytes may be in memory alone for a while, so that many small appends become few writes. Whoever reads finds them. Who syncs calls WriteOut first: the file below knows nothing of them, and Close drops them.
// A write that fails loses nothing: the bytes stay in memory.
//
// All methods are safe for concurrent use; as of any File, the caller orders those that write.
type WriteBehind struct {
	File
	behind *Behind
	from   atomic.Int64 // where the bytes in memory begin, MaxInt64 if there are none. The file has all before

	noDirect atomic.Bool // the file system has refused direct I/O

	mu     sync.Mutex  // held while they are written
	pool   *bufferPool // of memory: the chunks, or the buffers for direct writes
	memory []*[]byte   // chunks, all full but the last
	have   int         // bytes of them
	vec    [][]byte    // of a write under way
	room   int64       // so far the disk has put blocks by, 0 if it was not asked
}

// WriteLater is WriteAt for p at the end of the file, but writes up to the last boundary that p reaches and no further: that of a piece, or of a chunk if p is longer than one, as then it costs more to copy it.
// The rest waits in memory, unless all of that is in use or the disk does not promise room. After an error a part of p may be in the file, and none is in memory.
func (w *WriteBehind) WriteLater(p []byte, off int64) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.shrink()
	unit := int64(w.behind.piece)
	if chunk := w.behind.chunks.size; len(p) > chunk {
		unit = int64(chunk)
	}
	now := int(max((off+int64(len(p)))/unit*unit-off, 0))
	waiting := len(p) - now
	if now == 0 {
		waiting += w.have
	}
	if !w.hold(waiting) || !w.reserve(off, int64(len(p))) {
		now = len(p)
	}
	if now > 0 {
		if n, err := w.write(p[:now], off); err != nil {
			return n, err
		}
	}
	if w.have == 0 {
		w.from.Store(off + int64(now))
	}
	for rest := p[now:]; len(rest) > 0; {
		n := copy(w.chunkAt(w.have), rest)
		w.have, rest = w.have+n, rest[n:]
	}
	return len(p), nil
}

// hold takes chunks for n bytes in all, if there are any left. The caller holds mu.
func (w *WriteBehind) hold(n int) bool {
	for len(w.memory)*w.pool.size < n {
		m := w.pool.take()
		if m == nil {
			return false
		}
		w.memory = append(w.memory, m)
	}
	return true
}

// shrink gives back chunks without bytes. The caller holds mu.
func (w *WriteBehind) shrink() {
	for n := len(w.memory); n > 0 && (n-1)*w.pool.size >= w.have; n-- {
		w.pool.give(w.memory[n-1])
		w.memory[n-1] = nil
		w.memory = w.memory[:n-1]
	}
	if w.have == 0 {
		w.pool = w.behind.chunks
		w.from.Store(math.MaxInt64)
	}
}

// chunkAt is the rest of the chunk that has the byte i in memory. The caller holds mu.
func (w *WriteBehind) chunkAt(i int) []byte {
	return (*w.memory[i/w.pool.size])[i%w.pool.size:]
}

// reserve has the disk put by blocks for n bytes at off, so that it cannot be full when they are written; and some more, a quarter of what the file has at most. The caller holds mu.
func (w *WriteBehind) reserve(off, n int64) bool {
	end := off + n
	if end <= w.room {
		return true
	}
	from, to := max(off, w.room), end+min(end/4, reserveAhead)
	if w.File.Allocate(from, to-from) != nil {
		return false
	}
	w.room = to
	return true
}

// write puts the bytes in memory into the file and p, which follows them at off, and tells how many of p. The caller holds mu, and calls shrink.
func (w *WriteBehind) write(p []byte, off int64) (int, error) {
	w.vec = w.vec[:0]
	for i := 0; i < w.have; i += w.pool.size {
		w.vec = append(w.vec, w.chunkAt(i)[:min(w.have-i, w.pool.size)])
	}
	if len(p) > 0 {
		w.vec = append(w.vec, p)
	}
	n, err := w.File.WriteVecAt(w.vec, off-int64(w.have))
	clear(w.vec)
	if n < w.have {
		return 0, cmp.Or(err, io.ErrShortWrite)
	}
	n, w.have = n-w.have, 0
	if n < len(p) {
		return n, cmp.Or(err, io.ErrShortWrite)
	}
	return n, err
}

// writeOut is WriteOut for who holds mu.
func (w *WriteBehind) writeOut() error {
	if w.have == 0 {
		return nil
	}
	_, err := w.write(nil, w.from.Load()+int64(w.have))
	w.shrink()
	return err
}

// drop forgets what is in memory. The caller holds mu.
func (w *WriteBehind) drop() {
	w.have = 0
	w.shrink()
}

// WriteOut puts everything into the file.
func (w *WriteBehind) WriteOut() error {
	if w.from.Load() == math.MaxInt64 {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writeOut()
}

// Trim is WriteOut, and gives back what the disk has put by: nothing more is appended.
func (w *WriteBehind) Trim() error {
	if err := w.WriteOut(); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	size, err := w.File.Size()
	if err == nil {
		err = w.File.Truncate(size)
	}
	w.room = 0
	return err
}

// Has tells whether no byte before position n is in memory alone.
func (w *WriteBehind) Has(n int64) bool { return n <= w.from.Load() }

// Waiting is how many bytes are in memory alone.
func (w *WriteBehind) Waiting() int64 {
	if w.from.Load() == math.MaxInt64 {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return int64(w.have)
}

// WriteAt writes everything before p, too.
func (w *WriteBehind) WriteAt(p []byte, off int64) (int, error) {
	if err := w.WriteOut(); err != nil {
		return 0, err
	}
	return w.File.WriteAt(p, off)
}

// WriteVecAt writes everything before the buffers, too.
func (w *WriteBehind) WriteVecAt(bufs [][]byte, off int64) (int, error) {
	if err := w.WriteOut(); err != nil {
		return 0, err
	}
	return w.File.WriteVecAt(bufs, off)
}

func (w *WriteBehind) ReadAt(p []byte, off int64) (int, error) {
	if off+int64(len(p)) <= w.from.Load() {
		return w.File.ReadAt(p, off)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	from := w.from.Load()
	if w.have == 0 || off+int64(len(p)) <= from {
		return w.File.ReadAt(p, off)
	}
	n := 0
	if off < from {
		var err error
		if n, err = w.File.ReadAt(p[:from-off], off); err != nil {
			return n, err
		}
	}
	for at := int(off + int64(n) - from); at < w.have && n < len(p); {
		m := copy(p[n:], w.chunkAt(at)[:min(w.have-at, len(w.chunkAt(at)))])
		at, n = at+m, n+m
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (w *WriteBehind) Size() (int64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.have == 0 {
		return w.File.Size()
	}
	return w.from.Load() + int64(w.have), nil
}

func (w *WriteBehind) Truncate(size int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	end := w.from.Load() + int64(w.have)
	if w.have > 0 && size == end {
		return nil // the room that was put by stays
	}
	w.room = 0
	switch from := w.from.Load(); {
	case w.have == 0:
	case size <= from:
		w.drop()
	case size < end:
		w.have, size = int(size-from), from
		w.shrink() // a write that has failed may have left more in the file
	default:
		if err := w.writeOut(); err != nil {
			return err
		}
	}
	return w.File.Truncate(size)
}

// FD is the descriptor once all bytes are in the file; false if they cannot be written.
func (w *WriteBehind) FD() (uintptr, bool) {
	if w.WriteOut() != nil {
		return 0, false
	}
	return w.File.FD()
}

// Close drops what was not written.
func (w *WriteBehind) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.drop()
	return w.File.Close()
}
