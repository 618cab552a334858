package vfs

import (
	"cmp"
	"io"
	"math"
	"sync"
)

// Behind is the memory that files with write-behind share, so that a store's use of it is bounded. A file
// that finds none left writes at once.
type Behind struct {
	piece  int // see NewBehind
	chunks *heapPool
	direct *directFiles
}

// reserveAhead is the most disk space, in bytes, that a file reserves for its next appends.
const reserveAhead = 1 << 20

// reserveUnit is where reservations end if they can, so that no gap between two splits a request to the disk.
const reserveUnit = 256 << 10

// NewBehind is memory of so many chunks of so many bytes. Files write pieces that begin and end on
// multiples of piece, which is a multiple of chunk.
func NewBehind(chunks, chunk, piece int) *Behind {
	return &Behind{piece: piece, chunks: newHeapPool(chunks, chunk), direct: &directFiles{}}
}

// Over has the end of f written behind, where WriteLater asks for it.
func (b *Behind) Over(f File) *WriteBehind {
	w := &WriteBehind{File: f, behind: b}
	w.memory.settle()
	return w
}

// WriteBehind is a file whose newest bytes may be in memory alone for a while, so that many small appends
// become few writes. Reads find them. Call WriteOut before a sync: the file below knows nothing of them,
// and Close drops them. A write that fails loses nothing, because the bytes stay in memory.
//
// All methods are safe for concurrent use. As with any File, the caller orders appends and truncations.
type WriteBehind struct {
	File
	behind *Behind

	// io is held while the file is written or truncated, and is taken before mu. writeUnlocked holds it
	// without mu, so that appends and reads go on meanwhile.
	io  sync.Mutex
	vec [][]byte // of the write under way

	mu     sync.Mutex
	memory window
	room   int64 // disk space is reserved up to here; 0 if none was asked for

	direct directState
}

// lock takes both locks.
func (w *WriteBehind) lock() {
	w.io.Lock()
	w.mu.Lock()
}

// unlock gives back the memory that is not needed any more, and both locks.
func (w *WriteBehind) unlock() {
	w.trimTail()
	w.mu.Unlock()
	w.io.Unlock()
}

// WriteLater is WriteAt for p at the end of the file, but it writes only up to the last boundary that p
// reaches. That is a piece's, or that of an eighth of a piece if p is longer, because copying costs more then.
// The rest waits in memory, unless none is left or the disk does not promise space for it. After an error
// a part of p may be in the file, and none is in memory.
func (w *WriteBehind) WriteLater(p []byte, off int64) (int, error) { return w.Append(p, off, 0) }

// Append is WriteLater that reserves disk space for about leastAhead bytes at a time, however small the file is.
func (w *WriteBehind) Append(p []byte, off, leastAhead int64) (int, error) {
	w.lock()
	defer w.unlock()
	m, pool := &w.memory, w.behind.chunks
	if m.pool != pool || m.empty() {
		if _, err := w.write(nil); err != nil {
			return 0, err
		}
		m.reset(pool, off, 1)
	}
	unit := int64(w.behind.piece)
	if large := max(w.behind.piece/8, pool.size); len(p) > large {
		unit = int64(large)
	}
	now := int(max((off+int64(len(p)))/unit*unit-off, 0))
	if !w.reserve(off, int64(len(p)), reserveAhead, leastAhead) {
		now = len(p)
	}
	if now > 0 {
		if n, err := w.write(p[:now]); err != nil {
			return n, err
		}
	}
	if rest := p[now:]; m.grow(len(rest)) {
		m.add(rest)
	} else if n, err := w.write(rest); err != nil {
		return now + n, err
	}
	return len(p), nil
}

// reserve allocates disk space for n bytes at off, so that the disk cannot be full when they are written.
// It adds a quarter of the file's size, up to ahead bytes, or leastAhead if that is more. The caller holds mu.
func (w *WriteBehind) reserve(off, n, ahead, leastAhead int64) bool {
	end := off + n
	if end <= w.room {
		return true
	}
	from, to := max(off, w.room), end+max(min(end/4, ahead), leastAhead)
	if aligned := to - to%reserveUnit; aligned > end {
		to = aligned
	}
	if w.File.Allocate(from, to-from) != nil {
		return false
	}
	w.room = to
	return true
}

// write puts the pending bytes into the page cache, followed by p, and returns how many bytes of p it
// wrote. The caller holds both locks.
func (w *WriteBehind) write(p []byte) (int, error) {
	m := &w.memory
	if w.vec = m.appendSlices(w.vec[:0], m.from, m.end); len(p) > 0 {
		w.vec = append(w.vec, p)
	}
	if len(w.vec) == 0 {
		return 0, nil
	}
	n, err := w.File.WriteVecAt(w.vec, m.from)
	clear(w.vec)
	if n -= int(m.pending()); n < 0 {
		return 0, cmp.Or(err, io.ErrShortWrite)
	}
	m.from = m.end
	if len(p) > 0 {
		m.reset(m.pool, m.end+int64(n), 1)
	}
	if n < len(p) {
		return n, cmp.Or(err, io.ErrShortWrite)
	}
	return n, err
}

// WriteOut puts everything into the file.
func (w *WriteBehind) WriteOut() error {
	if w.Has(math.MaxInt64) {
		return nil
	}
	w.lock()
	defer w.unlock()
	_, err := w.write(nil)
	return err
}

// WriteOutTo puts the bytes below a position into the file.
func (w *WriteBehind) WriteOutTo(position int64) error {
	if w.Has(position) {
		return nil
	}
	w.lock()
	defer w.unlock()
	if to := min(position, w.memory.end); to > w.memory.from {
		return w.writeUnlocked(w.File, to)
	}
	return nil
}

// Trim is WriteOut, and gives back the disk space that was reserved: nothing more is appended.
func (w *WriteBehind) Trim() error {
	w.lock()
	defer w.unlock()
	if _, err := w.write(nil); err != nil {
		return err
	}
	size, err := w.File.Size()
	if err == nil {
		err = w.File.Truncate(size)
	}
	w.room = 0
	return err
}

// Has tells whether no byte before position n is in memory alone.
func (w *WriteBehind) Has(n int64) bool { return n <= w.memory.firstPending.Load() }

// MemoryStart is the position from which ReadAt needs no system call, or MaxInt64 if no byte is in memory.
func (w *WriteBehind) MemoryStart() int64 { return w.memory.firstHeld.Load() }

// Waiting is how many bytes are in memory alone.
func (w *WriteBehind) Waiting() int64 {
	if w.Has(math.MaxInt64) {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.memory.pending()
}

// bypass empties the window before a write that does not go through it.
func (w *WriteBehind) bypass() error {
	if w.MemoryStart() == math.MaxInt64 {
		return nil
	}
	w.lock()
	defer w.unlock()
	if _, err := w.write(nil); err != nil {
		return err
	}
	w.memory.drop()
	return nil
}

// WriteAt writes everything before p, too.
func (w *WriteBehind) WriteAt(p []byte, off int64) (int, error) {
	if w.MemoryStart() == math.MaxInt64 {
		return w.File.WriteAt(p, off)
	}
	w.lock()
	defer w.unlock()
	if _, err := w.write(nil); err != nil {
		return 0, err
	}
	n, err := w.File.WriteAt(p, off)
	// A transaction marker must not cost the readers of a busy file their tail.
	if m := &w.memory; err == nil && n == len(p) && w.direct.keepTail && off == m.end && m.grow(n) {
		m.add(p)
		m.from = m.end
	} else {
		m.drop()
	}
	return n, err
}

// WriteVecAt writes everything before the buffers, too.
func (w *WriteBehind) WriteVecAt(bufs [][]byte, off int64) (int, error) {
	if err := w.bypass(); err != nil {
		return 0, err
	}
	return w.File.WriteVecAt(bufs, off)
}

// ReadAt holds no lock while it waits for the disk.
func (w *WriteBehind) ReadAt(p []byte, off int64) (int, error) {
	inFile, inMemory := len(p), 0
	if off+int64(len(p)) > w.MemoryStart() {
		inFile, inMemory = w.readMemory(p, off)
	}
	if inFile == len(p) {
		return w.File.ReadAt(p, off)
	}
	if inFile > 0 {
		if n, err := w.File.ReadAt(p[:inFile], off); err != nil {
			return n, err
		}
	}
	if n := inFile + inMemory; n < len(p) {
		return n, io.EOF
	}
	return len(p), nil
}

// readMemory fills the part of p that is in memory. The first inFile bytes of p are left to the caller.
func (w *WriteBehind) readMemory(p []byte, off int64) (inFile, inMemory int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := &w.memory
	if m.empty() || off+int64(len(p)) <= m.start {
		return len(p), 0
	}
	inFile = int(max(m.start-off, 0))
	return inFile, m.read(p[inFile:], off+int64(inFile))
}

func (w *WriteBehind) Size() (int64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.memory.empty() {
		return w.File.Size()
	}
	return w.memory.end, nil
}

func (w *WriteBehind) Truncate(size int64) error {
	w.lock()
	defer w.unlock()
	m := &w.memory
	if m.pending() > 0 && size == m.end {
		return nil // the reserved space stays
	}
	w.room = 0
	w.direct.truncated(size)
	switch {
	case m.pending() == 0 || size <= m.from:
		m.drop()
	case size < m.end:
		// The pending bytes lose their reserved space. A write that has failed may have left some in the file.
		m.end, size = size, m.from
	default:
		if _, err := w.write(nil); err != nil {
			return err
		}
		m.drop()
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
	w.lock()
	defer w.unlock()
	w.memory.drop()
	w.leaveDirect()
	return w.File.Close()
}
