package vfs

import (
	"math"
	"slices"
	"sync/atomic"
)

// window is the newest bytes of a file, in memory. Its fields are positions in the file:
//
//	base      start            from            end
//	 | unused  | tail           | pending       |
//
// The file has all bytes below from. The tail is written already and stays for readers. An empty window
// (start == end) holds no chunks. WriteBehind.mu guards it.
type window struct {
	pool   chunkPool
	chunks []*chunk // byte p is at index p-base of their concatenation

	base, start, from, end int64

	// Copies for readers without the lock. Each is MaxInt64 if there are no such bytes.
	firstHeld, firstPending atomic.Int64
}

func (m *window) empty() bool    { return m.start == m.end }
func (m *window) pending() int64 { return m.end - m.from }

// reset empties the window, so that its next byte is the one at position at. A position that is a multiple
// of align is then aligned in memory too.
func (m *window) reset(pool chunkPool, at, align int64) {
	m.start = m.end
	m.settle()
	m.pool, m.base, m.start, m.from, m.end = pool, at-at%align, at, at, at
}

// drop forgets all bytes.
func (m *window) drop() {
	m.start, m.from = m.end, m.end
	m.settle()
}

// grow takes chunks for n more bytes, if the pool has enough. settle must follow.
func (m *window) grow(n int) bool {
	for m.base+int64(len(m.chunks)*m.pool.chunkBytes()) < m.end+int64(n) {
		c := m.pool.take()
		if c == nil {
			return false
		}
		m.chunks = append(m.chunks, c)
	}
	return true
}

// add copies p to the end, after grow.
func (m *window) add(p []byte) {
	for len(p) > 0 {
		n := copy(m.chunkAt(m.end), p)
		m.end, p = m.end+int64(n), p[n:]
	}
}

// forgetBefore shortens the tail so that it starts at position to, or is empty. settle must follow.
func (m *window) forgetBefore(to int64) { m.start = max(m.start, min(to, m.from)) }

// settle gives back the chunks that hold no bytes, and publishes the window's positions.
func (m *window) settle() {
	first, last, held, pending := 0, 0, int64(math.MaxInt64), int64(math.MaxInt64)
	if !m.empty() {
		size := int64(m.pool.chunkBytes())
		first, last, held = int((m.start-m.base)/size), int((m.end-m.base+size-1)/size), m.start
		m.base += int64(first) * size
		if m.pending() > 0 {
			pending = m.from
		}
	}
	m.firstHeld.Store(held)
	m.firstPending.Store(pending)
	m.release(last, len(m.chunks))
	m.release(0, first)
}

func (m *window) release(from, to int) {
	for _, c := range m.chunks[from:to] {
		m.pool.give(c)
	}
	m.chunks = slices.Delete(m.chunks, from, to)
}

// chunkAt is the memory from a position to the end of its chunk.
func (m *window) chunkAt(at int64) []byte {
	size := int64(m.pool.chunkBytes())
	return m.chunks[(at-m.base)/size].bytes[(at-m.base)%size:]
}

// appendSlices appends the memory that holds the bytes from one position up to another.
func (m *window) appendSlices(vec [][]byte, from, to int64) [][]byte {
	for from < to {
		b := m.chunkAt(from)
		b = b[:min(int64(len(b)), to-from)]
		vec, from = append(vec, b), from+int64(len(b))
	}
	return vec
}

// read copies bytes from position at, which is not below start, and returns how many.
func (m *window) read(p []byte, at int64) (n int) {
	p = p[:max(0, min(int64(len(p)), m.end-at))]
	for n < len(p) {
		n += copy(p[n:], m.chunkAt(at+int64(n)))
	}
	return n
}
