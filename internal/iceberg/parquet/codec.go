package parquet

import (
	"fmt"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
)

const (
	compression    = 1  // SNAPPY in Parquet's enum CompressionCodec
	maxSnappyRatio = 22 // three bytes copy at most 64
	maxPooledBytes = 4 << 20
)

// codec has the scratch space for one page. A Writer borrows it only during a call.
type codec struct{ body, compressed, result []byte }

var codecs sync.Pool

func getCodec() *codec {
	if z, ok := codecs.Get().(*codec); ok {
		return z
	}
	return new(codec)
}

func (z *codec) release() {
	if cap(z.body) <= maxPooledBytes {
		codecs.Put(z)
	}
}

// compress returns the compressed form of z.body.
func (z *codec) compress() []byte {
	z.compressed = slices.Grow(z.compressed[:0], s2.MaxEncodedLen(len(z.body)))
	return s2.EncodeSnappy(z.compressed[:cap(z.compressed)], z.body)
}

// decompress sets z.body, which must come to size bytes.
func (z *codec) decompress(compressed []byte, size int) error {
	declared, err := s2.DecodedLen(compressed)
	if err != nil {
		return err
	}
	if declared != size || size > maxSnappyRatio*len(compressed) {
		return fmt.Errorf("the body does not have the %d bytes that the header announces", size)
	}
	z.body, err = s2.Decode(slices.Grow(z.body[:0], size), compressed)
	return err
}
