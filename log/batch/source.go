package batch

import (
	"bytes"
	"io"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
)

// source gives a batch's records inflated, piece by piece. Read's errors are inflate's, with their wire error, or io.EOF. The bytes that a source holds are those of one block (snappy,
// LZ4) or of one window (gzip, zstd), whatever the records inflate to. release gives them back; the source is dead then.
type source interface {
	io.Reader
	release()
}

// openSource begins to decompress src. The caller counts the output against the limit; the source
// only stops a single block that would exceed it.
func openSource(c Codec, src []byte, from origin, limit int) (source, error) {
	switch c {
	case Gzip:
		return openGzip(src)
	case Zstd:
		return openZstd(src, from, limit)
	}
	return openBlocks(c, src, from, limit)
}

// inOnePiece tells whether records need memory for much of what they inflate to at once: zstd at its highest levels, and snappy in blocks beyond those of LZ4.
func inOnePiece(c Codec, src []byte) bool {
	switch c {
	case Zstd:
		return zstdWindow(src) > zstdNarrow
	case Snappy:
		chunks, err := openSnappy(src)
		for err == nil {
			var block []byte
			block, err = chunks.next()
			if size, wrong := s2.DecodedLen(block); wrong == nil && size > lz4LargestBlock {
				return true
			}
		}
	}
	return false
}

// blockSource inflates the blocks of snappy and LZ4 one at a time.
type blockSource struct {
	codec  Codec
	from   origin
	lz4    lz4Frame
	xs     snappyChunks
	limit  int
	rest   []byte  // of the last block
	buf    []byte  // of blocks up to smallWhole
	stream *[]byte // of those up to lz4LargestBlock, if there was one
	whole  *[]byte // of larger ones, which only snappy can have: for whoever has the turn
}

var (
	blockSources = sync.Pool{New: func() any { return new(blockSource) }}
	// streamBuffers are as many as there are places in streams.
	streamBuffers = sync.Pool{New: func() any { return new([]byte) }}
)

func openBlocks(c Codec, src []byte, from origin, limit int) (source, error) {
	s := blockSources.Get().(*blockSource)
	s.codec, s.from, s.limit, s.rest = c, from, limit, nil
	var err error
	if c == LZ4 {
		if s.lz4, err = openLZ4(src, from); err != nil {
			err = errInflate(LZ4, err)
		}
	} else {
		s.xs, err = openSnappy(src)
	}
	if err != nil {
		s.release()
		return nil, err
	}
	return s, nil
}

func (s *blockSource) Read(p []byte) (int, error) {
	for len(s.rest) == 0 {
		out, err := s.next()
		if err != nil {
			return 0, err
		}
		s.rest = out
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

// next inflates the next block over an earlier one.
func (s *blockSource) next() ([]byte, error) {
	if s.codec == LZ4 {
		b, err := s.lz4.next()
		if err != nil {
			return nil, wireLZ4(err, s.limit)
		}
		buf := s.bufferFor(min(b.most, s.limit))
		out, err := b.inflate((*buf)[:0], 0, s.limit)
		if err != nil {
			return nil, wireLZ4(err, s.limit)
		}
		*buf = out
		if s.from == produced && !b.stored && !lz4EndsWell(b.src, out, s.lz4.blockMax) {
			return nil, errInflate(LZ4, errLZ4Ending)
		}
		return out, nil
	}
	block, err := s.xs.next()
	if err != nil {
		return nil, err
	}
	size, err := snappySize(block, 0, min(s.limit, largestWhole()))
	if err != nil {
		return nil, err
	}
	buf := s.bufferFor(size)
	out, err := snappyBlock((*buf)[:0], block, s.from, 0, s.limit)
	if err != nil {
		return nil, err
	}
	*buf = out
	return out, nil
}

// bufferFor is the buffer for a block of so many bytes.
func (s *blockSource) bufferFor(size int) *[]byte {
	switch {
	case size <= smallWhole:
		return &s.buf
	case size <= lz4LargestBlock:
		if s.stream == nil {
			s.stream = streamBuffers.Get().(*[]byte)
		}
		return s.stream
	}
	if s.whole == nil {
		s.whole = takeWhole()
	}
	return s.whole
}

func (s *blockSource) release() {
	if s.whole != nil {
		putWhole(s.whole)
	}
	if s.stream != nil {
		streamBuffers.Put(s.stream)
	}
	s.lz4, s.xs, s.rest, s.whole, s.stream = lz4Frame{}, snappyChunks{}, nil, nil, nil
	blockSources.Put(s)
}

// zstdSource inflates what is small in one go, which is fastest, and the rest through a window. A frame whose window is wider than any but the highest levels have needs that much memory
// anyway; it is inflated in one go as well, because then memory grows with what really comes out and not with what the frame claims.
type zstdSource struct {
	whole  *[]byte // if in one go
	turn   bool    // whole is for whoever has the turn, else pooled
	rest   []byte  // of whole
	stream *zstd.Decoder
	src    bytes.Reader
}

const zstdNarrow = 8 << 20 // window up to which frames are streamed; that of level 19

var zstdSources = sync.Pool{New: func() any { return new(zstdSource) }}

func openZstd(src []byte, from origin, limit int) (source, error) {
	if from == produced {
		if err := checkZstdFrames(src); err != nil {
			return nil, errInflate(Zstd, err)
		}
	}
	s := zstdSources.Get().(*zstdSource)
	if err := s.open(src, from, limit); err != nil {
		s.release()
		return nil, err
	}
	return s, nil
}

func (s *zstdSource) open(src []byte, from origin, limit int) error {
	switch {
	case limit <= smallWhole:
		return s.inflate(src, limit)
	case !inOnePiece(Zstd, src):
		return s.begin(src)
	case from == produced:
		limit = min(limit, maxZstdWindow)
	}
	s.turn = true
	return s.inflate(src, limit)
}

func (s *zstdSource) inflate(src []byte, limit int) error {
	if s.turn {
		s.whole = takeWhole()
	} else {
		s.whole = buffers.Get().(*[]byte)
	}
	out, err := inflateZstd((*s.whole)[:0], src, limit)
	if err != nil {
		s.dropWhole()
		return err
	}
	*s.whole, s.rest = out, out
	return nil
}

// dropWhole gives the buffer back to where it is from.
func (s *zstdSource) dropWhole() {
	if s.turn {
		putWhole(s.whole)
	} else {
		putBuffer(s.whole)
	}
	s.whole, s.rest = nil, nil
}

func (s *zstdSource) begin(src []byte) error {
	if s.stream == nil {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(zstdNarrow))
		if err != nil {
			panic(err) // the options are constants
		}
		s.stream = d
	}
	s.src.Reset(src)
	if err := s.stream.Reset(&s.src); err != nil {
		return errInflate(Zstd, err)
	}
	return nil
}

func (s *zstdSource) Read(p []byte) (int, error) {
	if s.whole != nil {
		if len(s.rest) == 0 {
			return 0, io.EOF
		}
		n := copy(p, s.rest)
		s.rest = s.rest[n:]
		return n, nil
	}
	n, err := s.stream.Read(p)
	if err != nil && err != io.EOF {
		err = errInflate(Zstd, err)
	}
	return n, err
}

func (s *zstdSource) release() {
	if s.whole != nil {
		s.dropWhole()
	}
	s.turn = false
	s.src.Reset(nil)
	if s.stream != nil {
		_ = s.stream.Reset(nil) // only lets go of src
	}
	putZstd(&zstdSources, s)
}
