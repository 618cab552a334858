package batch

import (
	"errors"

	"github.com/klauspost/compress/zstd"
)

// zstdFrame is what the headers of a frame and of its blocks say, without decompressing anything.
type zstdFrame struct {
	zstd.Header
	least, most  int // bounds of the decompressed size
	largestBlock int // stored bytes of the largest compressed block
}

// window is the history that a decoder needs. A single-segment frame needs its whole content.
func (f *zstdFrame) window() uint64 {
	if f.SingleSegment {
		return f.FrameContentSize
	}
	return f.WindowSize
}

// read describes the frame at the start of src and returns what follows it. If the frame is
// malformed or truncated, ok is false and f describes the part before that.
func (f *zstdFrame) read(src []byte) (rest []byte, ok bool) {
	*f = zstdFrame{}
	if f.Decode(src) != nil {
		*f = zstdFrame{}
		return nil, false
	}
	if src = src[f.HeaderSize:]; f.Skippable {
		return skip(src, int64(f.SkippableSize))
	}
	for last := false; !last; {
		var b zstdBlockHeader
		if b, src, ok = nextZstdBlock(src); !ok {
			return nil, false
		}
		f.least, f.most, f.largestBlock = f.least+b.least, f.most+b.most, max(f.largestBlock, b.compressed)
		last = b.last
	}
	if f.HasCheckSum {
		return skip(src, zstdChecksum)
	}
	return src, true
}

func skip(src []byte, n int64) (rest []byte, ok bool) {
	if n > int64(len(src)) {
		return nil, false
	}
	return src[n:], true
}

// zstdExtent bounds the decompressed size of all frames up to the first malformed block: raw and
// run-length blocks state their size, and a compressed block has at most zstdBlock bytes.
func zstdExtent(src []byte) (least, most int) {
	for len(src) > 0 {
		var f zstdFrame
		src, _ = f.read(src) // nothing follows a malformed frame
		least, most = least+f.least, most+f.most
	}
	return least, most
}

// zstdWindow is the widest window among the frames.
func zstdWindow(src []byte) (widest uint64) {
	for len(src) > 0 {
		var f zstdFrame
		src, _ = f.read(src) // nothing follows a malformed frame
		widest = max(widest, f.window())
	}
	return widest
}

// Kafka passes libzstd buffers of these sizes. A frame that states its content size and fits into
// both is decoded in one pass, without a window.
const (
	kafkaZstdInput  = zstdBlock + 3
	kafkaZstdOutput = 16 << 10
)

var (
	errZstdFrame  = errors.New("frame is malformed or truncated")
	errZstdWindow = errors.New("window exceeds 128 MiB; lower the producer's window size")
	errZstdBlock  = errors.New("block is larger than the frame's window")
	errZstdSize   = errors.New("content size does not match the blocks")
)

// checkZstdFrames rejects frames that libzstd, as Kafka uses it, does not read.
func checkZstdFrames(src []byte) error {
	for rest := src; len(rest) > 0; {
		var f zstdFrame
		var ok bool
		if rest, ok = f.read(rest); !ok {
			return errZstdFrame
		}
		onePass := f.HasFCS && f.FrameContentSize <= kafkaZstdOutput && len(src)-len(rest) <= kafkaZstdInput
		switch {
		case f.window() > maxZstdWindow && !onePass:
			return errZstdWindow
		case uint64(f.largestBlock) > f.window():
			return errZstdBlock
		case f.HasFCS && (f.FrameContentSize < uint64(f.least) || f.FrameContentSize > uint64(f.most)):
			return errZstdSize
		}
	}
	return nil
}

const zstdChecksum = 4 // bytes behind a frame that has one

type zstdBlockHeader struct {
	last        bool
	least, most int // bytes that it inflates to
	compressed  int // stored bytes, if it is a compressed block
}

// nextZstdBlock reads a block's header and passes the block; false if it is cut short or none of zstd's. Three bytes, the lowest first:
//
//	bit    0      1-2    3-23
//	    | last | kind | size |
func nextZstdBlock(src []byte) (b zstdBlockHeader, rest []byte, ok bool) {
	if len(src) < 3 {
		return b, nil, false
	}
	h := int(src[0]) | int(src[1])<<8 | int(src[2])<<16
	size, src := h>>3, src[3:]
	b.last = h&1 == 1
	if size > zstdBlock {
		return b, nil, false
	}
	length := size
	switch h >> 1 & 3 {
	case 0: // raw
		b.least, b.most = size, size
	case 1: // one byte, so many times
		b.least, b.most, length = size, size, 1
	case 2: // compressed
		b.most, b.compressed = zstdBlock, size
	default:
		return b, nil, false
	}
	if length > len(src) {
		return b, nil, false
	}
	return b, src[length:], true
}
