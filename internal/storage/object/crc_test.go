package object

import (
	"context"
	"hash/crc32"
	"io"
	"testing"

	"ottla/internal/storage/bucket"
	"ottla/protocol"
)

// crcChecker compares the checksum that a body names with its bytes.
type crcChecker struct {
	bucket.Bucket
	t *testing.T
}

func (c crcChecker) Put(_ context.Context, _ string, body io.ReaderAt, size int64) error {
	data, err := io.ReadAll(io.NewSectionReader(body, 0, size))
	if crc := body.(bucket.Checksummed).CRC32C; crc != crc32.Checksum(data, castagnoli) {
		c.t.Errorf("an object of %d bytes names the CRC %x", size, crc)
	}
	return err
}

func TestUploadKnowsItsChecksum(t *testing.T) {
	for _, sizes := range [][]int{{}, {5}, {1, 777, 65_536}, {3 << 20, 1<<20 + 1, 12_345, 5 << 20, 9}} {
		var batches [][]byte
		for i, size := range sizes {
			batches = append(batches, records(protocol.Offset(2*i), -1, false, size))
		}
		upload(t, crcChecker{t: t}, 0, nil, Meta{ID: ID{1, 2, 3}, Next: 100}, batches...)
	}
}
