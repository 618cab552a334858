package vfs

import (
	"cmp"
	"io"
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// HugePage is the size of a transparent huge page on x86-64, and on Arm with pages of 4 KiB.
const HugePage = 2 << 20

// directReserveAhead replaces reserveAhead for the direct writes of a file of some size. A reservation waits
// for a direct write that is under way, and holds up an append meanwhile.
func directReserveAhead(size int64) int64 { return min(max(size/32, reserveAhead), 8<<20) }

// DirectWrites says which bytes may bypass the page cache, and how much memory they may take.
//
// The file stays append-only and gets no padding. Only whole blocks are written directly. If the file
// ends inside a block, the rest of that block goes through the page cache:
//
//	| earlier bytes, head | whole blocks | rest |
//	  page cache            direct         stays in memory
//
// So no byte that is durable in the file is written again from our memory.
type DirectWrites struct {
	Buffers     int // allocated on demand, and shared by all files
	BufferBytes int // a multiple of Block
	LeastBytes  int // the fewest pending bytes that are worth a direct write; more than two blocks
	Block       int // DirectBlock, or less on a file system that needs no alignment
	Files       int // that write directly at a time, each with a second descriptor; 0: no limit
	TailBytes   int // the most written bytes that a file keeps in memory for its readers
}

// directFiles is the files that write directly, and their memory.
type directFiles struct {
	DirectWrites // zero: direct writes are off
	slabs        *slabPool

	count atomic.Int64 // len(files)
	mu    sync.Mutex   // taken after a file's locks
	files []*WriteBehind
}

// directState is a WriteBehind's part in direct writes.
type directState struct {
	refused atomic.Bool  // the file system has no direct I/O
	begin   atomic.Int64 // of the first append since the file last changed to direct writes
	end     atomic.Int64 // of the last direct write: the page cache may lack the bytes below

	// Written under both locks.
	file File // the second descriptor; nil if it is not open

	// Guarded by mu.
	listed   bool // the file is in directFiles
	keepTail bool // as the last append has asked
	noOpen   bool // opening the second descriptor has failed since the last ReleaseIdle
	appended bool // AppendDirect was called since then
}

func (d *directState) truncated(size int64) {
	d.begin.Store(min(d.begin.Load(), size))
	d.end.Store(min(d.end.Load(), size))
}

// AllowDirect enables AppendDirect. It comes before the first file is opened.
func (b *Behind) AllowDirect(d DirectWrites) {
	if d.Buffers == 0 {
		return
	}
	d.Files = cmp.Or(d.Files, math.MaxInt)
	b.direct.DirectWrites, b.direct.slabs = d, newSlabPool(d.Buffers, d.BufferBytes, max(d.Block, 1))
}

// add returns false if as many files as allowed write directly.
func (d *directFiles) add(w *WriteBehind) bool {
	if d.count.Load() >= int64(d.Files) {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.files) >= d.Files {
		return false
	}
	d.files = append(d.files, w)
	d.count.Add(1)
	return true
}

func (d *directFiles) remove(w *WriteBehind) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.files = slices.DeleteFunc(d.files, func(f *WriteBehind) bool { return f == w })
	d.count.Store(int64(len(d.files)))
}

// tailLimit is each file's share of the memory for tails. Half of all memory is left for pending bytes.
func (d *directFiles) tailLimit() int64 {
	return min(int64(d.TailBytes), int64(d.Buffers*d.BufferBytes)/2/max(d.count.Load(), 1))
}

// WriteLaterDirect is AppendDirect for bytes that are not expected to be read.
func (w *WriteBehind) WriteLaterDirect(p []byte, off int64) (int, error) {
	return w.AppendDirect(p, off, false)
}

// AppendDirect is WriteLater, but all of p waits in memory for writeOutDirect or WriteBlocks. Any other
// write-out puts it into the page cache as usual. With keepTail, written bytes stay in memory for a while
// and serve reads. It does not wait for a direct write that is under way, except to reserve disk space.
func (w *WriteBehind) AppendDirect(p []byte, off int64, keepTail bool) (int, error) {
	if w.direct.refused.Load() || !w.enterDirect() || !w.holdDirect(p, off, keepTail) {
		return w.WriteLater(p, off)
	}
	return len(p), nil
}

// enterDirect moves the window to the memory for direct writes, if the file may use it.
func (w *WriteBehind) enterDirect() bool {
	files := w.behind.direct
	w.mu.Lock()
	w.direct.listed, w.direct.appended = w.direct.listed || files.add(w), true
	listed, moved := w.direct.listed, w.memory.pool == files.slabs
	w.mu.Unlock()
	return listed && (moved || w.bypass() == nil) // WriteLater meets the error again
}

// holdDirect copies p into the window. It returns false if memory or disk space is short.
func (w *WriteBehind) holdDirect(p []byte, off int64, keepTail bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	m, files := &w.memory, w.behind.direct
	if !w.direct.listed || !w.reserve(off, int64(len(p)), directReserveAhead(off), 0) {
		return false
	}
	if m.pool != files.slabs {
		w.direct.begin.Store(off)
	}
	if m.empty() {
		m.reset(files.slabs, off, int64(files.Block))
	}
	defer m.settle()
	if !m.grow(len(p)) {
		return false
	}
	m.add(p)
	w.direct.keepTail = keepTail
	return true
}

// trimTail forgets the written bytes that the file may not keep, and settles the window. The caller holds mu.
func (w *WriteBehind) trimTail() {
	m, keep := &w.memory, int64(0)
	if w.direct.keepTail && m.pool == w.behind.direct.slabs {
		keep = w.behind.direct.tailLimit()
	}
	m.forgetBefore(m.from - keep)
	m.settle()
}

// WithinTail tells whether a reader at a position is served from memory, or would be if the file wrote
// directly. lag is how many bytes it is behind the writer.
func (w *WriteBehind) WithinTail(position, lag int64) bool {
	dropped := position >= w.direct.begin.Load() && position < w.DirectEnd()
	return position >= w.MemoryStart() || !dropped && lag <= w.behind.direct.tailLimit()
}

// DirectEnd is the position below which direct writes may have left gaps in the page cache.
func (w *WriteBehind) DirectEnd() int64 { return w.direct.end.Load() }

// WaitsForDirect tells whether writeOutDirect has something to write.
func (w *WriteBehind) WaitsForDirect() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waitsForDirect()
}

func (w *WriteBehind) waitsForDirect() bool {
	m, files := &w.memory, w.behind.direct
	return w.direct.listed && m.pool == files.slabs && m.pending() >= int64(max(files.LeastBytes, 2*files.Block))
}

// PieceIsDue tells whether the bytes that wait for a direct write reach the end of a piece.
func (w *WriteBehind) PieceIsDue() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	piece := int64(w.behind.piece)
	return w.waitsForDirect() && w.memory.end/piece > w.memory.from/piece
}

// OpenDirect opens the file a second time for WriteBlocks, if it has appends for that. O_DIRECT would apply
// to the readers of a shared descriptor too. The caller ensures that name is this file's during the call.
// If it fails, the bytes go through the page cache, and that write reports what is wrong with the file.
func (w *WriteBehind) OpenDirect(fsys FS, name string) {
	w.mu.Lock()
	needed := w.direct.file == nil && w.waitsForDirect() && !w.direct.refused.Load() && !w.direct.noOpen
	w.mu.Unlock()
	if !needed {
		return
	}
	f, err := fsys.Open(name)
	if err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.direct.noOpen = true
		return
	}
	if _, cached := f.FD(); cached && !Direct(f) { // a file without a descriptor has no page cache
		w.direct.refused.Store(true)
	}
	w.lock()
	defer w.unlock()
	if w.direct.file != nil || !w.direct.listed || w.direct.refused.Load() {
		_ = f.Close() // nothing was written through it
		return
	}
	w.direct.file = f
}

// writeOutDirect is OpenDirect and WriteBlocks.
func (w *WriteBehind) writeOutDirect(fsys FS, name string) (written int, err error) {
	w.OpenDirect(fsys, name)
	return w.WriteBlocks()
}

// WriteBlocks writes the whole blocks that AppendDirect has left in memory past the page cache, and waits
// for the disk. They are durable after a sync. It writes nothing without OpenDirect, or if they are too few.
// After an error the bytes are still in memory.
func (w *WriteBehind) WriteBlocks() (written int, err error) {
	if !w.WaitsForDirect() {
		return 0, nil
	}
	w.lock()
	defer w.unlock()
	if w.direct.file == nil || w.direct.refused.Load() || !w.waitsForDirect() {
		return 0, nil
	}
	m, block := &w.memory, int64(w.behind.direct.Block)
	if inside := m.from % block; inside != 0 {
		if err := w.writeUnlocked(w.File, m.from-inside+block); err != nil {
			return 0, err
		}
	}
	from, to := m.from, m.end-m.end%block
	if err := w.writeUnlocked(w.direct.file, to); notImplemented(err) {
		w.direct.refused.Store(true)
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	w.direct.end.Store(to)
	return int(to - from), nil
}

// writeUnlocked writes the pending bytes below a position to f. The caller holds both locks, and mu is
// released during the write. The bytes' chunks stay, because only the holder of io drops pending bytes.
func (w *WriteBehind) writeUnlocked(f File, to int64) error {
	m := &w.memory
	from := m.from
	w.vec = m.appendSlices(w.vec[:0], from, to)
	n, err := func() (int, error) {
		w.mu.Unlock()
		defer w.mu.Lock() // also after a panic, because the caller unlocks
		return f.WriteVecAt(w.vec, from)
	}()
	clear(w.vec)
	if err != nil || int64(n) < to-from {
		return cmp.Or(err, io.ErrShortWrite)
	}
	m.from = to
	return nil
}

// leaveDirect gives up the file's place among those that write directly. The caller holds both locks.
func (w *WriteBehind) leaveDirect() {
	if w.direct.file != nil {
		_ = w.direct.file.Close() // a direct write reports its own error, and syncs use the first descriptor
	}
	if w.direct.listed {
		w.behind.direct.remove(w)
	}
	w.direct.file, w.direct.listed, w.direct.keepTail, w.direct.noOpen = nil, false, false, false
}

// ReleaseIdle frees the tails and second descriptors of files without direct appends since its last call,
// and unused memory. It returns false once there is nothing left to free.
func (b *Behind) ReleaseIdle() (more bool) {
	d := b.direct
	if d.slabs == nil {
		return false
	}
	d.mu.Lock()
	files := slices.Clone(d.files)
	d.mu.Unlock()
	for _, w := range files {
		w.releaseIdle()
	}
	return d.slabs.releaseIdle() > 0 || d.count.Load() > 0
}

// releaseIdle waits for no lock, so that a disk that hangs does not keep the memory of the others. Pending
// bytes stay in memory, and go through the page cache if they are ever written.
func (w *WriteBehind) releaseIdle() {
	noWrite := w.io.TryLock()
	if noWrite {
		defer w.io.Unlock()
	}
	if !w.mu.TryLock() {
		return
	}
	defer w.mu.Unlock()
	if !w.direct.appended || w.memory.pool != w.behind.direct.slabs {
		if w.direct.keepTail = false; noWrite {
			w.leaveDirect()
		}
		w.trimTail()
	}
	w.direct.appended, w.direct.noOpen = false, false
}
