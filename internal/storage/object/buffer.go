package object

import (
	"errors"
	"io"
	"sync"
)

const chunkSize = 256 << 10

// chunks are shared by all writers. The garbage collector takes those that stay unused.
var chunks = sync.Pool{New: func() any { return new([chunkSize]byte) }}

// buffer holds an object in chunks, so that it grows without being copied.
type buffer struct {
	chunks []*[chunkSize]byte
	size   int64
}

func (b *buffer) write(p []byte) {
	for len(p) > 0 {
		if b.size == int64(len(b.chunks))*chunkSize {
			b.chunks = append(b.chunks, chunks.Get().(*[chunkSize]byte))
		}
		n := copy(b.chunks[b.size/chunkSize][b.size%chunkSize:], p)
		p, b.size = p[n:], b.size+int64(n)
	}
}

func (b *buffer) free() {
	for _, c := range b.chunks {
		chunks.Put(c)
	}
	*b = buffer{}
}

var errBodyClosed = errors.New("the upload is over")

// body is the content of one upload. An HTTP client may still read a request's body after the call has
// returned. By then the chunks may hold another object, which must not arrive under this key.
type body struct {
	mu     sync.RWMutex
	data   buffer
	footer []byte
	closed bool
}

func (b *body) ReadAt(p []byte, position int64) (n int, err error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.closed {
		return 0, errBodyClosed
	}
	for n < len(p) {
		switch at := position + int64(n); {
		case at < 0 || at >= b.data.size+int64(len(b.footer)):
			return n, io.EOF
		case at >= b.data.size:
			n += copy(p[n:], b.footer[at-b.data.size:])
		default:
			start := at - at%chunkSize
			n += copy(p[n:], b.data.chunks[at/chunkSize][at-start:min(chunkSize, b.data.size-start)])
		}
	}
	return n, nil
}

func (b *body) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
}
