package vfs

import (
	"sync"
	"sync/atomic"
)

// bufferPool lends out a bounded number of buffers of one size. The garbage collector frees those
// that are not in use.
type bufferPool struct {
	size int
	left atomic.Int64
	free sync.Pool // of *[]byte
}

func newBufferPool(count, size int, allocate func(size int) *[]byte) *bufferPool {
	p := &bufferPool{size: size}
	p.free.New = func() any { return allocate(size) }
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

func plainBuffer(size int) *[]byte {
	b := make([]byte, size)
	return &b
}

func alignedBuffer(size int) *[]byte {
	b := Aligned(size)
	return &b
}
