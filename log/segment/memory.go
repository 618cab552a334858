package segment

import (
	"bytes"
)

// memory is what a memory handle has in place of a file.
type memory struct {
	bytes   []byte
	release func()
}

// memorySlot names memory handles in errors.
var memorySlot = slot{name: "tiered storage"}

// NewMemoryHandle returns a handle, pinned once, whose positions index b. The last Release calls release,
// unless that is nil; b must not change until then. The handle cannot be synced.
func NewMemoryHandle(b []byte, release func()) *Handle {
	h := &Handle{slot: &memorySlot, memory: &memory{b, release}}
	h.refs.Store(1)
	return h
}

// Memory returns all the bytes of a memory handle, so that a holder need not copy them. They are valid
// until its Release, and must not be changed. ok is false for a file.
func (h *Handle) Memory() (b []byte, ok bool) {
	if h.memory == nil {
		return nil, false
	}
	return h.memory.bytes, true
}

func (m *memory) readAt(p []byte, off int64) (int, error) {
	var r bytes.Reader
	r.Reset(m.bytes)
	return r.ReadAt(p, off)
}
