package segment

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"ottla/log/vfs"
)

// Handle is an open file that several holders share: whoever pinned it calls Release once. The bytes stay readable until then, whatever happens to the file's name:
// a reader's sendfile may outlive the segment. It has the methods of the server's Source.
type Handle struct {
	file   vfs.File         // nil in a detached handle: see ForReply
	behind *vfs.WriteBehind // file, if that may be written behind; else nil
	memory *memory          // nil unless the bytes are in memory: see NewMemoryHandle
	slot   *slot
	refs   atomic.Int32 // holders, the cache being one of them; 0 is closed
	used   atomic.Bool  // since the cache's hand last passed
	bad    atomic.Pointer[error]
	left   atomic.Pointer[chan struct{}] // closed with the file, if somebody waits for that

	syncing sync.Mutex // held across the fsync or write-back of a .log file
	syncErr error      // of the first one that failed
}

// pin adds a holder, unless the file is closed already.
func (h *Handle) pin() bool {
	for {
		n := h.refs.Load()
		if n == 0 {
			return false
		}
		if h.refs.CompareAndSwap(n, n+1) {
			if !h.used.Load() {
				h.used.Store(true)
			}
			return true
		}
	}
}

// Release gives one pin back; the last one closes the file.
func (h *Handle) Release() {
	if h.refs.Add(-1) != 0 {
		return
	}
	if h.memory != nil && h.memory.release != nil {
		h.memory.release()
	}
	if h.file != nil {
		// No record that is unsynced can be lost here: its file is pinned by its writer until the sync.
		h.closeFile()
		if left := h.left.Load(); left != nil {
			close(*left)
		}
	}
}

func (h *Handle) closeFile() {
	_ = h.file.Close() // write errors are reported by the sync
	h.slot.files.count.Add(-1)
}

// over gives the caller's pin back and waits until nobody has one any more; false if that takes longer. The file is not to be opened in this slot again.
func (h *Handle) over(patience time.Duration) bool {
	left := make(chan struct{})
	h.left.Store(&left)
	h.Release()
	select {
	case <-left:
		return true
	case <-time.After(patience):
		return false
	}
}

// ReadAt reads as io.ReaderAt does. Holders ask for bytes that the segment has, so one that gives fewer is noted.
func (h *Handle) ReadAt(p []byte, off int64) (int, error) {
	if h.memory != nil {
		return h.memory.readAt(p, off)
	}
	if h.file == nil {
		return h.readDetached(p, off)
	}
	n, err := h.file.ReadAt(p, off)
	if n < len(p) {
		why := fmt.Errorf("%s: read at %d: %w", h.slot.path(), off, err)
		h.bad.CompareAndSwap(nil, &why)
	}
	return n, err
}

// Failure is why a holder could not read what it was given, told once; nil if all could. The next read may succeed.
func (h *Handle) Failure() error {
	if h.bad.Load() == nil {
		return nil
	}
	if p := h.bad.Swap(nil); p != nil {
		return *p
	}
	return nil
}

// ReadAside is ReadAt of who reads all data once (vfs.ReadAside).
func (h *Handle) ReadAside(p []byte, off int64) (int, error) {
	if h.memory != nil {
		return h.memory.readAt(p, off)
	}
	return vfs.ReadAside(h.file, p, off)
}

// FD is the descriptor for sendfile; false where there is none.
func (h *Handle) FD() (uintptr, bool) {
	if h.file == nil {
		return 0, false
	}
	return h.file.FD()
}

// Buffered tells whether the bytes from a position on are in memory, and perhaps not in the page cache.
// ReadAt then costs no system call, and sendfile may cost a write or a read from the disk.
func (h *Handle) Buffered(from int64) bool { return h.behind != nil && from >= h.behind.MemoryStart() }

// SyncData makes the file's bytes durable: those that were written out.
//
// The kernel reports a write error to one fsync only, and the flusher and an appender may sync a
// .log file at the same time. So these syncs take turns, and a failure is repeated to later callers.
func (h *Handle) SyncData() error {
	if h.behind == nil {
		return h.file.SyncData()
	}
	h.syncing.Lock()
	defer h.syncing.Unlock()
	if h.syncErr == nil {
		h.syncErr = h.file.SyncData()
	}
	return h.syncErr
}

// Confirm stands for SyncData of a .log file after b has synced. It shares its failures with SyncData.
func (h *Handle) Confirm(b vfs.Barrier) error {
	h.syncing.Lock()
	defer h.syncing.Unlock()
	if h.syncErr != nil {
		return h.syncErr
	}
	if err := b.Confirm(h.behind.File); err != nil {
		h.syncErr = fmt.Errorf("sync %s: %w", h.slot.path(), err)
	}
	return h.syncErr
}

// WriteBack is vfs.WriteBack for a span of a .log file. It shares its failures with SyncData.
func (h *Handle) WriteBack(span Span) error {
	h.syncing.Lock()
	defer h.syncing.Unlock()
	if h.syncErr != nil {
		return h.syncErr
	}
	if err := vfs.WriteBack(h.behind.File, span.From, span.To); err != nil {
		h.syncErr = fmt.Errorf("write %s: %w", h.slot.path(), err)
	}
	return h.syncErr
}

// StartSync says that SyncData follows; see vfs.File.
func (h *Handle) StartSync() { h.file.StartSync() }
