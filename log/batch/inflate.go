package batch

import (
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/protocol"
)

// errTooLarge says that the records inflate past the caller's limit: MESSAGE_TOO_LARGE.
func errTooLarge(limit int) error {
	err := protocol.Errorf(kerr.MessageTooLarge, "records decompress to more than %d bytes", limit)
	if limit == largestWhole() {
		return mem.TooLarge(err)
	}
	return err
}

// errInflate says that the records are not what their codec writes: INVALID_RECORD.
func errInflate(c Codec, err error) error {
	rule := fmt.Sprintf("records do not decompress as %s", c)
	return &protocol.RuleError{Rule: rule, Err: protocol.Errorf(kerr.InvalidRecord, "%s: %v", rule, err)}
}

// origin says where compressed records come from, which decides how strictly they are read.
type origin bool

const (
	// produced records come from a client. They must be readable by Kafka's own decoders, or they
	// would block Java consumers.
	produced origin = true
	// stored records are in a log, which may also hold data that only the Go decoders read.
	stored origin = false
)

// measureAbove is the decompressed size from which a second pass costs less than the copies of a growing buffer.
const measureAbove = 8 << 20

// inflate appends the decompressed src to dst, at most limit bytes. Large data is first measured as a stream. So it
// gets one buffer of the right size, and none if it exceeds the limit.
func inflate(dst, src []byte, c Codec, limit int) ([]byte, error) {
	out, err := inflateGrowing(dst, src, c, min(limit, measureAbove))
	if limit <= measureAbove || !isLarge(err, limit) {
		return out, err
	}
	size, limit := 0, min(limit, largestWhole())
	if !inOnePiece(c, src) {
		if size, err = measure(src, c, limit); err != nil {
			return nil, err
		}
		limit = size
	}
	buf := *takeWhole()
	if need := len(dst) + size + zstdBlock; cap(buf) < need {
		buf = make([]byte, 0, need)
	}
	return inflateGrowing(append(buf, dst...), src, c, limit)
}

// measure returns the decompressed size of src.
func measure(src []byte, c Codec, limit int) (int, error) {
	s, err := openSource(c, src, stored, limit)
	if err != nil {
		return 0, err
	}
	defer s.release()
	size, err := io.Copy(io.Discard, io.LimitReader(s, min(int64(limit), math.MaxInt64-1)+1))
	if size > int64(limit) {
		return 0, errTooLarge(limit)
	}
	return int(size), err
}

// inflateGrowing is inflate in one pass. A length that src claims is compared with the limit before it is allocated.
// Where src claims none, the buffer grows with what has really come out.
func inflateGrowing(dst, src []byte, c Codec, limit int) ([]byte, error) {
	switch c {
	case Gzip:
		return inflateGzip(dst, src, limit)
	case Snappy:
		return inflateSnappy(dst, src, limit)
	case LZ4:
		return inflateLZ4(dst, src, limit)
	case Zstd:
		return inflateZstd(dst, src, limit)
	}
	return nil, protocol.Errorf(kerr.UnsupportedCompressionType, "unknown compression type id: %d", c)
}

// grow makes room for at least one more byte and at most limit bytes in all behind the first start bytes. It doubles.
func grow(dst []byte, start, least, limit int) []byte {
	want := min(max(2*(cap(dst)-start), least), limit)
	bigger := make([]byte, len(dst), start+want)
	copy(bigger, dst)
	return bigger
}

const leastInflate = 4 << 10 // bytes of the first buffer

// A decoder works on the caller's goroutine and writes straight into the caller's buffer, which is also its window, and never past that buffer's capacity.
// So a frame that claims a window of 128 MiB (Java at level 22 does, for any size) costs nothing by claiming it.
var zstdDecoders = sync.Pool{New: func() any {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(widestZstdWindow), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		panic(err) // the options are constants
	}
	return d
}}

const (
	maxZstdWindow    = 128 << 20 // what libzstd's streaming decoder accepts by default
	widestZstdWindow = 1<<32 - 1 // what libzstd accepts in a frame that it decodes in one pass
)

func inflateZstd(dst, src []byte, limit int) ([]byte, error) {
	d := zstdDecoders.Get().(*zstd.Decoder)
	defer putZstd(&zstdDecoders, d)
	start, limit := len(dst), min(limit, largestWhole())
	var first zstd.Header
	least := max(leastInflate, 4*len(src))
	if err := first.Decode(src); err != nil {
		return nil, errInflate(Zstd, err)
	} else if first.HasFCS && first.FrameContentSize > uint64(limit) {
		return nil, errTooLarge(limit)
	} else if first.HasFCS {
		// Believed as far as a block of 128 KiB for each 4 bytes of input (the best that zstd can do) allows.
		least = int(min(first.FrameContentSize, uint64(len(src))<<15)) + zstdSlack
	} else if surely, perhaps := zstdExtent(src); surely > limit {
		return nil, errTooLarge(limit)
	} else if perhaps > smallWhole && limit > smallWhole {
		// To begin again in a larger buffer would cost more. Blocks that may be almost empty are believed as far as records usually shrink.
		least = max(least, surely+zstdBlock, min(perhaps+zstdBlock, usualRatio*len(src)))
	}
	// A block beyond the limit tells records that are too large from a decoder that has run out of room, which it reports in several ways.
	most := limit + zstdBlock
	for {
		if room := cap(dst) - start; room < min(least, most) {
			dst = grow(dst, start, least, most)
		}
		full := dst[:start:min(cap(dst), start+most)]
		out, err := d.DecodeAll(src, full)
		switch {
		case len(out)-start > limit:
			return nil, errTooLarge(limit)
		case err == nil:
			return out, nil
		case !errors.Is(err, zstd.ErrDecoderSizeExceeded) && cap(full)-len(out) >= zstdBlock:
			return nil, errInflate(Zstd, err)
		case cap(full)-start >= most:
			return nil, errTooLarge(limit)
		}
		least = 4 * max(cap(full)-start, leastInflate)
	}
}

// zstdSlack is the spare bytes behind the output that let the decoder copy 16 bytes at a time.
const zstdSlack = 16

const usualRatio = 32 // of records that are no bomb, at most

const zstdBlock = 128 << 10 // bytes that a block inflates to at most

// buffers hold what inflate appends to, between two readers. Of the large ones, only lastWhole is kept.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

const keptBuffer = 4 << 20

func putBuffer(b *[]byte) {
	if cap(*b) <= keptBuffer {
		*b = (*b)[:0]
		buffers.Put(b)
	} else if len(*b) > measureAbove {
		putWhole(b)
	}
}
