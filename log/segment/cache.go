package segment

import "ottla/log/vfs"

// What a segment keeps out of the page cache, and what it reads into it. Except for the two that append,
// these methods may be called from any goroutine.

// WriteDirect is Write with later set, for bytes that are not expected to be read. They wait in memory
// for WriteOutDirect: see vfs.DirectWrites.
func (s *Segment) WriteDirect(b []byte) error {
	s.later = true
	return s.write(b, (*vfs.WriteBehind).WriteLaterDirect)
}

// WriteDirectWithTail is WriteDirect for bytes that may be read soon. They stay in memory for a while
// after they are written.
func (s *Segment) WriteDirectWithTail(b []byte) error {
	s.later = true
	return s.write(b, func(w *vfs.WriteBehind, p []byte, off int64) (int, error) { return w.AppendDirect(p, off, true) })
}

// ask calls a method of the .log file. It returns false if the file is closed, and so has nothing in memory.
func (s *Segment) ask(method func(*vfs.WriteBehind) bool) bool {
	h := s.opened()
	if h == nil {
		return false
	}
	defer h.Release()
	return method(h.behind)
}

// WaitsForDirect tells whether WriteOutDirect has something to write.
func (s *Segment) WaitsForDirect() bool { return s.ask((*vfs.WriteBehind).WaitsForDirect) }

// PieceIsDue tells whether so much waits for a direct write that it should not wait for more.
func (s *Segment) PieceIsDue() bool { return s.ask((*vfs.WriteBehind).PieceIsDue) }

// OpenDirect prepares WriteBlocks. The caller ensures that the .log file is not renamed or replaced meanwhile.
func (s *Segment) OpenDirect() {
	if h := s.opened(); h != nil {
		h.behind.OpenDirect(s.log.files.fs, s.log.name)
		h.Release()
	}
}

// WriteBlocks writes the whole blocks that wait for a direct write, if OpenDirect has succeeded.
func (s *Segment) WriteBlocks() (written int, err error) {
	h := s.opened()
	if h == nil {
		return 0, nil
	}
	defer h.Release()
	return h.behind.WriteBlocks()
}

// WriteOutDirect is OpenDirect and WriteBlocks. WriteOut writes what they leave.
func (s *Segment) WriteOutDirect() (written int, err error) {
	s.OpenDirect()
	return s.WriteBlocks()
}

// WithinTail tells whether a reader of a .log file can do without the page cache: see
// vfs.WriteBehind.WithinTail.
func (h *Handle) WithinTail(position, lag int64) bool { return h.behind.WithinTail(position, lag) }

// WrittenToCache tells whether all bytes from a position on went through the page cache or are in memory.
func (h *Handle) WrittenToCache(from int64) bool { return from >= h.behind.DirectEnd() }

// ReleaseIdle is vfs.Behind.ReleaseIdle.
func (f *Files) ReleaseIdle() (more bool) { return f.behind.ReleaseIdle() }

// maxUncache bounds how many bytes leave the page cache at a time, and therefore how long that takes.
const maxUncache = 32 << 20

// Uncache evicts the synced bytes before a position from the page cache, from where the last call
// ended, once they are worth a system call.
func (s *Segment) Uncache(to int64) {
	to -= to % vfs.LargestFolio
	from := max(s.uncached.Load(), to-maxUncache)
	if from >= to {
		return
	}
	s.uncached.Store(to)
	if h := s.opened(); h != nil {
		vfs.Uncache(h.behind.File, from, to)
		h.Release()
	}
}

// Evict removes the synced bytes of a span of the file from the page cache.
func (h *Handle) Evict(span Span) { vfs.Uncache(h.behind.File, span.From, span.To) }

// Cached tells whether a span of the .log file, which h pins, can be read without the disk.
func (s *Segment) Cached(h *Handle, span Span) bool {
	return vfs.CachedRange(h.behind.File, span.From, min(span.To, s.Size(), h.behind.MemoryStart()))
}

// Prefetch reads a span of the .log file into the page cache, and waits for it. It returns false if the
// page cache had all of it.
func (s *Segment) Prefetch(span Span) (read bool, err error) {
	h, err := s.Acquire()
	if err != nil {
		return false, err
	}
	defer h.Release()
	if s.Cached(h, span) {
		return false, nil
	}
	return true, vfs.Prefetch(h.behind.File, span.From, min(span.To, s.Size(), h.behind.MemoryStart()))
}
