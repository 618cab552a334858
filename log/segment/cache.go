package segment

import "ottla/log/vfs"

// What a segment keeps out of the page cache, and what it reads into it. Except for WriteDirect, these
// methods may be called from any goroutine.

// WriteDirect is Write with later set, for bytes that are not expected to be read. If they are many,
// they wait in memory for WriteOutDirect: see vfs.DirectWrites.
func (s *Segment) WriteDirect(b []byte) error {
	s.later = true
	return s.write(b, (*vfs.WriteBehind).WriteLaterDirect)
}

// WaitsForDirect tells whether WriteOutDirect has something to write.
func (s *Segment) WaitsForDirect() bool {
	h := s.opened()
	if h == nil {
		return false
	}
	defer h.Release()
	return h.behind.WaitsForDirect()
}

// WriteOutDirect writes most of what WriteDirect has left in memory past the page cache. WriteOut must
// follow. The caller ensures that the .log file is not renamed or replaced meanwhile.
func (s *Segment) WriteOutDirect() (written int, err error) {
	h := s.opened()
	if h == nil {
		return 0, nil
	}
	defer h.Release()
	return h.behind.WriteOutDirect(s.log.files.fs, s.log.name)
}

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

// Cached tells whether a span of the .log file, which h pins, can be read without the disk.
func (s *Segment) Cached(h *Handle, span Span) bool {
	return vfs.CachedRange(h.behind.File, span.From, min(span.To, s.Written()))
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
	return true, vfs.Prefetch(h.behind.File, span.From, min(span.To, s.Written()))
}
