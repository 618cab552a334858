package vfs

import (
	"sync"
	"sync/atomic"
)

// bufferPool lends out a bounded number of buffers of one size.
type bufferPool struct {
	size int
	left atomic.Int64
	free freeList
}

// freeList holds the buffers, as *[]byte, that are not in use. Get allocates one if it has none.
type freeList interface {
	Get() any
	Put(buffer any)
}

// newChunkPool has buffers that the garbage collector frees when they are not in use.
func newChunkPool(count, size int) *bufferPool {
	return newBufferPool(count, size, &sync.Pool{New: func() any {
		b := make([]byte, size)
		return &b
	}})
}

// newDirectPool has buffers for direct writes, and keeps them. A sync.Pool may allocate a spare one for
// each processor, in memory that the garbage collector does not count.
func newDirectPool(count, size int) *bufferPool {
	return newBufferPool(count, size, &keptBuffers{size: size, free: make(chan any, count)})
}

func newBufferPool(count, size int, free freeList) *bufferPool {
	p := &bufferPool{size: size, free: free}
	p.left.Store(int64(count))
	return p
}

// take returns nil if all buffers are in use.
func (p *bufferPool) take() *[]byte {
	if p.left.Add(-1) < 0 {
		p.left.Add(1)
		return nil
	}
	return p.free.Get().(*[]byte)
}

func (p *bufferPool) give(b *[]byte) {
	p.free.Put(b)
	p.left.Add(1)
}

type keptBuffers struct {
	size int
	free chan any // with room for all buffers
}

func (k *keptBuffers) Put(buffer any) { k.free <- buffer }

func (k *keptBuffers) Get() any {
	select {
	case buffer := <-k.free:
		return buffer
	default:
		return directBuffer(k.size)
	}
}

func alignedBuffer(size int) *[]byte {
	b := Aligned(size)
	return &b
}
