package parquet

import (
	"hash/crc32"
	"io"
	"io/fs"
	"sort"
	"sync"
)

const blockBytes = 32 << 10

type block [blockBytes]byte

var blocks sync.Pool

// file stores bytes in the order in which pages end, and presents them in the order of a Parquet file.
type file struct {
	// mu orders ReadAt and close. An HTTP client may still read a request's body after the request has failed, and
	// must not see blocks that belong to another file by then.
	mu       sync.RWMutex
	blocks   []*block
	free     []byte // the rest of the last block
	pieces   []piece
	size     int64
	checksum uint32
}

type piece struct {
	start int64
	bytes []byte
}

// store copies b into blocks, and appends the parts of the copy to pieces.
func (f *file) store(pieces [][]byte, b []byte) [][]byte {
	for len(b) > 0 {
		if len(f.free) == 0 {
			next, ok := blocks.Get().(*block)
			if !ok {
				next = new(block)
			}
			f.blocks, f.free = append(f.blocks, next), next[:]
		}
		n := copy(f.free, b)
		pieces, f.free, b = append(pieces, f.free[:n]), f.free[n:], b[n:]
	}
	return pieces
}

// add makes pieces the next bytes of the file.
func (f *file) add(pieces ...[]byte) {
	for _, b := range pieces {
		f.pieces = append(f.pieces, piece{f.size, b})
		f.size += int64(len(b))
		f.checksum = updateChecksum(f.checksum, b)
	}
}

func updateChecksum(sum uint32, b []byte) uint32 {
	return crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), b)
}

func (f *file) held() int64 {
	return int64(len(f.blocks))*blockBytes + sizeOf(f.blocks) + sizeOf(f.pieces)
}

func (f *file) ReadAt(out []byte, offset int64) (n int, err error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	switch {
	case f.pieces == nil:
		return 0, fs.ErrClosed
	case offset < 0:
		return 0, fs.ErrInvalid
	case offset >= f.size:
		return 0, io.EOF
	}
	first := sort.Search(len(f.pieces), func(i int) bool { return f.pieces[i].start > offset }) - 1
	for _, p := range f.pieces[first:] {
		if n += copy(out[n:], p.bytes[max(0, offset-p.start):]); n == len(out) {
			return n, nil
		}
	}
	return n, io.EOF
}

func (f *file) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.blocks {
		blocks.Put(b)
	}
	f.blocks, f.free, f.pieces = nil, nil, nil
}
