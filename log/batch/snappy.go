package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/klauspost/compress/s2"
)

// Snappy comes in two shapes. Kafka's Java client writes the stream of snappy-java ("xerial"), numbers big-endian:
//
//	magic       8   0x82 S N A P P Y 0
//	version     4   1
//	compatible  4   1
//	chunks      …   size 4, then one raw snappy block of that size
//
// Others write one raw snappy block, which begins with its decoded length. Both are read; xerial is
// written. Like snappy-java, the reader ignores the versions in the first header, accepts further
// headers between chunks, and ignores a rest that is too short for a chunk size.
const (
	xerialHeader = 16
	xerialChunk  = 32 << 10 // bytes before compression, snappy-java's default
)

var (
	xerialMagic     = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}
	errSnappyChunk  = errors.New("chunk exceeds the stream")
	errSnappyHeader = errors.New("header of a concatenated stream is malformed")
	errSnappyBlock  = errors.New("block is corrupt or uses S2 extensions; the producer must write standard snappy")
	errSnappySize   = errors.New("block claims more than its bytes can hold")
)

func inflateSnappy(dst, src []byte, limit int) ([]byte, error) {
	start := len(dst)
	chunks, err := openSnappy(src)
	if err != nil {
		return nil, err
	}
	for {
		block, err := chunks.next()
		if err == io.EOF {
			return dst, nil
		}
		if err != nil {
			return nil, err
		}
		if dst, err = snappyBlock(dst, block, stored, start, limit); err != nil {
			return nil, err
		}
	}
}

// snappyChunks is what is left of a stream, or a raw block.
type snappyChunks struct {
	src    []byte
	xerial bool
	done   bool // the raw block was given
}

func openSnappy(src []byte) (snappyChunks, error) {
	if !bytes.HasPrefix(src, xerialMagic) {
		return snappyChunks{src: src}, nil
	}
	if len(src) < xerialHeader {
		return snappyChunks{}, errInflate(Snappy, errSnappyChunk)
	}
	return snappyChunks{src: src[xerialHeader:], xerial: true}, nil
}

// next returns the next raw block, or io.EOF after the last.
func (c *snappyChunks) next() ([]byte, error) {
	if !c.xerial {
		if c.done {
			return nil, io.EOF
		}
		c.done = true
		return c.src, nil
	}
	if err := c.skipHeaders(); err != nil {
		return nil, errInflate(Snappy, err)
	}
	if len(c.src) < 4 {
		return nil, io.EOF
	}
	size, rest := int64(int32(be.Uint32(c.src))), c.src[4:]
	if size < 0 || size > int64(len(rest)) {
		return nil, errInflate(Snappy, errSnappyChunk)
	}
	c.src = rest[size:]
	return rest[:size], nil
}

// skipHeaders passes the headers of concatenated streams.
func (c *snappyChunks) skipHeaders() error {
	for bytes.HasPrefix(c.src, xerialMagic[:4]) {
		if len(c.src) < xerialHeader {
			return errSnappyHeader
		}
		header := c.src[:xerialHeader]
		c.src = c.src[xerialHeader:]
		if !bytes.HasPrefix(header, xerialMagic) {
			// Whether snappy-java reads chunks after such a header depends on its caller's buffer.
			if len(c.src) >= 4 {
				return errSnappyHeader
			}
		} else if version := int32(be.Uint32(header[len(xerialMagic):])); version < 1 {
			return errSnappyHeader
		}
	}
	return nil
}

// snappySize is the length that a raw block claims, checked before memory is taken: against what is left of the limit, and against what its bytes can hold.
func snappySize(block []byte, used, limit int) (int, error) {
	size, err := s2.DecodedLen(block)
	switch {
	case err != nil:
		return 0, errInflate(Snappy, err)
	case size > limit-used:
		return 0, errTooLarge(limit)
	case size > 64*len(block): // a copy of three bytes makes at most 64
		return 0, errInflate(Snappy, errSnappySize)
	}
	return size, nil
}

// snappyBlock decodes one raw block behind dst, whose first start bytes do not count against the limit.
func snappyBlock(dst, block []byte, from origin, start, limit int) ([]byte, error) {
	size, err := snappySize(block, len(dst)-start, limit)
	if err != nil {
		return nil, err
	}
	for cap(dst)-len(dst) < size {
		dst = grow(dst, start, len(dst)-start+size, limit)
	}
	end := len(dst) + size
	if from == stored {
		_, err = s2.Decode(dst[len(dst):end], block)
	} else if _, n := binary.Uvarint(block); !decodeSnappy(dst[len(dst):end], block[n:]) {
		err = errSnappyBlock
	}
	if err != nil {
		return nil, errInflate(Snappy, err)
	}
	return dst[:end], nil
}

func deflateSnappy(dst, src []byte) []byte {
	dst = append(dst, xerialMagic...)
	dst = append(dst, 0, 0, 0, 1, 0, 0, 0, 1)
	for len(src) > 0 {
		chunk := src[:min(len(src), xerialChunk)]
		src = src[len(chunk):]
		at := len(dst)
		dst = extend(dst, 4+s2.MaxEncodedLen(len(chunk)))
		n := len(s2.EncodeSnappy(dst[at+4:], chunk))
		be.PutUint32(dst[at:], uint32(n))
		dst = dst[:at+4+n]
	}
	return dst
}

// extend makes dst n bytes longer; what they hold is undefined.
func extend(dst []byte, n int) []byte {
	if cap(dst)-len(dst) < n {
		dst = append(make([]byte, 0, 2*len(dst)+n), dst...)
	}
	return dst[:len(dst)+n]
}
