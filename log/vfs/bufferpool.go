package vfs

import (
	"sync"
	"sync/atomic"
)

// chunk is the unit in which a WriteBehind takes memory.
type chunk struct {
	bytes []byte
	slab  *slab // nil for a chunk on the Go heap
}

// chunkPool lends out a bounded number of chunks of one size.
type chunkPool interface {
	chunkBytes() int
	// take returns nil if all chunks are in use.
	take() *chunk
	give(c *chunk)
}

// heapPool has chunks that the garbage collector frees when they are not in use.
type heapPool struct {
	size int
	left atomic.Int64
	free sync.Pool
}

func newHeapPool(count, size int) *heapPool {
	p := &heapPool{size: size}
	p.free.New = func() any { return &chunk{bytes: make([]byte, size)} }
	p.left.Store(int64(count))
	return p
}

func (p *heapPool) chunkBytes() int { return p.size }

func (p *heapPool) take() *chunk {
	if p.left.Add(-1) < 0 {
		p.left.Add(1)
		return nil
	}
	return p.free.Get().(*chunk)
}

func (p *heapPool) give(c *chunk) {
	p.free.Put(c)
	p.left.Add(1)
}

// chunksPerSlab makes chunks of 256 KiB out of a huge page. Smaller ones would split each direct write
// into more pieces for the device.
const chunksPerSlab = 8

// slabPool has aligned chunks for direct writes. It cuts them from slabs, which it allocates on demand.
type slabPool struct {
	size, slabBytes int

	mu    sync.Mutex
	slabs []slab // take prefers the first ones, so that the last ones fall idle
}

type slab struct {
	memory *[]byte // nil: not allocated
	free   []*chunk
	used   bool // since the last releaseIdle
}

// newSlabPool has count slabs of slabBytes. The size of its chunks is a multiple of block.
func newSlabPool(count, slabBytes, block int) *slabPool {
	size := max(slabBytes/chunksPerSlab/block, 1) * block
	return &slabPool{size: size, slabBytes: slabBytes, slabs: make([]slab, count)}
}

func (p *slabPool) chunkBytes() int { return p.size }

func (p *slabPool) take() *chunk {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.slabs {
		s := &p.slabs[i]
		if s.memory == nil {
			s.memory = directBuffer(p.slabBytes)
			for at := (p.slabBytes/p.size - 1) * p.size; at >= 0; at -= p.size {
				s.free = append(s.free, &chunk{bytes: (*s.memory)[at:][:p.size], slab: s})
			}
		}
		if last := len(s.free) - 1; last >= 0 {
			c := s.free[last]
			s.free, s.used = s.free[:last], true
			return c
		}
	}
	return nil
}

func (p *slabPool) give(c *chunk) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.slab.free = append(c.slab.free, c)
}

// releaseIdle frees the slabs that were not used since its last call. It returns how many are left.
func (p *slabPool) releaseIdle() (allocated int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.slabs {
		switch s := &p.slabs[i]; {
		case s.memory == nil:
		case !s.used && len(s.free) == p.slabBytes/p.size:
			discardBuffer(s.memory)
			*s = slab{}
		default:
			s.used = false
			allocated++
		}
	}
	return allocated
}

func alignedBuffer(size int) *[]byte {
	b := Aligned(size)
	return &b
}

// HugeBuffer returns HugePage bytes for direct writes, which the kernel and the device handle in one piece where
// huge pages exist. The bytes are valid while the pointer is reachable.
func HugeBuffer() *[]byte { return directBuffer(HugePage) }
