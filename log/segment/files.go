package segment

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"ottla/log/vfs"
)

// Files opens the files of all segments of a store and keeps a bounded number of idle ones open. A file that is pinned (being read, being sent, or written and not yet
// synced) is never closed, so what is in use may pass the bound.
type Files struct {
	fs     vfs.FS
	limit  int
	behind *vfs.Behind
	budget int64        // see budget.go
	count  atomic.Int64 // descriptors of all handles, also of those that have left the cache

	mu   sync.Mutex
	open []*Handle // those that the cache holds a pin on, in no order
	hand int       // of the clock: the next candidate for closing
}

// scanSteps bounds the search for idle files on the path of an append, where thousands may be pinned.
const scanSteps = 64

// NewFiles returns a cache of at most limit idle files on fs.
func NewFiles(fs vfs.FS, limit int) *Files {
	return &Files{fs: fs, limit: limit, budget: math.MaxInt32, behind: vfs.NewBehind(0, 1, 1)}
}

// WriteBehind gives memory for .log files that are written later; without it none is. It comes before the first file is opened.
func (f *Files) WriteBehind(b *vfs.Behind) { f.behind = b }

// FS is the file system below.
func (f *Files) FS() vfs.FS { return f.fs }

// add makes file the open handle of s, pinned once for the caller, and closes what the bound asks for. If somebody else opened the same file meanwhile, theirs is used.
func (f *Files) add(s *slot, file vfs.File) (*Handle, error) {
	h := &Handle{file: file, slot: s}
	if s.behind {
		h.behind = f.behind.Over(file)
		h.file = h.behind
	}
	h.refs.Store(2) // the cache and the caller
	h.used.Store(true)

	f.mu.Lock()
	other := s.handle.Load()
	switch {
	case s.gone:
		f.mu.Unlock()
		_ = file.Close()
		return nil, ErrGone
	case other != nil && other.pin():
		f.mu.Unlock()
		_ = file.Close()
		return other, nil
	}
	s.handle.Store(h)
	f.open = append(f.open, h)
	f.count.Add(1)
	steps := min(2*len(f.open), scanSteps) // twice around: the first visit may only clear the used mark
	f.mu.Unlock()
	f.shrink(f.limit, steps)
	return h, nil
}

// shrink closes idle files until at most limit files are open or the clock hand has made so many
// steps. It tells whether it closed any.
func (f *Files) shrink(limit, steps int) (closed bool) {
	for {
		victim, left := f.evict(limit, steps)
		if victim == nil {
			return closed
		}
		victim.close()
		closed, steps = true, left
	}
}

// evict takes one idle handle out of the cache, in second-chance order, if more than limit are
// open. It returns nil if it finds none within steps, and otherwise the steps that are left.
func (f *Files) evict(limit, steps int) (*Handle, int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for ; steps > 0 && len(f.open) > limit; steps-- {
		if f.hand >= len(f.open) {
			f.hand = 0
		}
		if h := f.open[f.hand]; h.idle() {
			f.remove(f.hand)
			return h, steps - 1
		}
		f.hand++
	}
	return nil, 0
}

// idle takes the cache's own pin away if it is the last one and the file was not used since the last call.
func (h *Handle) idle() bool {
	return h.refs.Load() == 1 && !h.used.Swap(false) && h.refs.CompareAndSwap(1, 0)
}

// close ends a handle that idle has taken.
func (h *Handle) close() {
	h.slot.handle.CompareAndSwap(h, nil)
	h.closeFile()
}

// remove takes entry i out of open. The caller holds mu.
func (f *Files) remove(i int) {
	last := len(f.open) - 1
	f.open[i] = f.open[last]
	f.open[last] = nil
	f.open = f.open[:last]
}

// CloseIdle closes every file that nobody has pinned since the last call: a partition that is not used holds no descriptor for long.
func (f *Files) CloseIdle() {
	var idle []*Handle
	f.mu.Lock()
	for i := 0; i < len(f.open); {
		if h := f.open[i]; h.idle() {
			f.remove(i)
			idle = append(idle, h)
			continue
		}
		i++
	}
	f.mu.Unlock()
	for _, h := range idle {
		h.close()
	}
}

// Open is the number of files that the cache holds open.
func (f *Files) Open() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.open)
}

// PinnedLogFiles returns the names of the open .log files that a reader or a writer has pinned.
func (f *Files) PinnedLogFiles() (names []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, h := range f.open {
		if h.behind != nil && h.refs.Load() > 1 {
			names = append(names, h.slot.name)
		}
	}
	return names
}

// forget closes the file of s as soon as its last reader is done.
func (f *Files) forget(s *slot) {
	f.mu.Lock()
	h := s.handle.Swap(nil)
	at := -1
	if h != nil {
		at = slices.Index(f.open, h)
	}
	if at >= 0 {
		f.remove(at)
	}
	f.mu.Unlock()
	if at >= 0 { // else it was evicted at this moment, and its pin is gone already
		h.Release()
	}
}

// Acquire opens a file of batches that is no segment's (a snapshot of metadata), pinned for the caller.
func (f *Files) Acquire(name string) (*Handle, error) {
	return (&slot{files: f, name: name}).acquire()
}
