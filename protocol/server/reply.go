package server

// Source is pinned bytes, such as a segment. FD returns its descriptor for sendfile, or false if it has none. ReadAt and
// FD are valid until Release.
type Source interface {
	ReadAt(p []byte, off int64) (int, error)
	FD() (uintptr, bool)
	// Buffered reports whether the bytes from a position on may not be in the file yet. The server copies those, because
	// FD would have them written one by one.
	Buffered(from int64) bool
	// Memory returns all bytes if they are in memory, so that they can be sent without a copy.
	Memory() (b []byte, ok bool)
	Release()
}

// Reply collects the body of a response: bytes, and between them ranges of pinned sources. The server writes the
// response header itself.
type Reply struct {
	flexible  bool
	errorCode int16
	buf       *buffer // nil until the first Buf
	ranges    []sourceRange
	rangeSize int // bytes of all ranges
	usual     int // size of the last byte run: what the next buffer starts with
}

// sourceRange stands before the byte at index at of the reply's byte run.
type sourceRange struct {
	at     int
	source Source
	pos    int64
	size   int
}

// Ranges kept by a slot between calls; a longer slice is left to the garbage collector.
const keptRanges = 32

// SetFlexible chooses response header v1: one empty tag section (never for ApiVersions, KIP-511).
func (r *Reply) SetFlexible(flexible bool) { r.flexible = flexible }

// SetError records an error code of the reply for the metrics. The first one that is not 0 counts.
func (r *Reply) SetError(code int16) {
	if r.errorCode == 0 {
		r.errorCode = code
	}
}

// Buf returns the bytes so far, without the ranges. Append with r.SetBuf(append(r.Buf(), …)). They can be patched until
// the response is done.
func (r *Reply) Buf() []byte {
	if r.buf == nil {
		r.buf = takeBuffer(max(r.usual, smallBuffer))
		r.buf.b = r.buf.b[:0]
	}
	return r.buf.b
}

// SetBuf stores what an append to Buf returned.
func (r *Reply) SetBuf(b []byte) {
	if r.buf == nil {
		r.buf = new(buffer)
	}
	r.buf.b = b
}

// Len is the bytes so far, ranges included.
func (r *Reply) Len() int {
	if r.buf == nil {
		return r.rangeSize
	}
	return len(r.buf.b) + r.rangeSize
}

// memory is the bytes of memory that it holds.
func (r *Reply) memory() int64 {
	if r.buf == nil {
		return 0
	}
	return int64(cap(r.buf.b))
}

// Range adds n bytes of s from pos on. The reply takes over s, and releases it once the bytes are sent or dropped.
func (r *Reply) Range(s Source, pos int64, n int) {
	if n <= 0 {
		s.Release()
		return
	}
	at := 0
	if r.buf != nil {
		at = len(r.buf.b)
	}
	r.ranges = append(r.ranges, sourceRange{at: at, source: s, pos: pos, size: n})
	r.rangeSize += n
}

// Reset drops what was collected and releases the ranges.
func (r *Reply) Reset() {
	for i := range r.ranges {
		r.ranges[i].source.Release()
	}
	clear(r.ranges)
	r.ranges = r.ranges[:0]
	if cap(r.ranges) > keptRanges {
		r.ranges = nil
	}
	if r.buf != nil {
		r.usual = min(len(r.buf.b), largeBuffer)
		r.buf.put()
		r.buf = nil
	}
	r.flexible, r.errorCode, r.rangeSize = false, 0, 0
}
