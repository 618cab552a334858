package admin

import (
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/log/batch"
)

// DecompressBudget is a kgo.Decompressor that bounds the sum of its results. The console reads records
// inside a broker's process, and a fetch of 1 MiB can decompress to a gigabyte.
type DecompressBudget struct {
	Bytes      int // that are left for all batches together
	FirstBatch int // bytes that the first batch may have even if they exceed Bytes

	mu      sync.Mutex
	Refused bool // a batch was not decompressed
}

var errBudgetSpent = errors.New("the records decompress to too many bytes")

// Decompress implements kgo.Decompressor. After one failure it refuses all further batches.
func (d *DecompressBudget) Decompress(src []byte, codec kgo.CompressionCodecType) (out []byte, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	err = errBudgetSpent
	if limit := max(d.Bytes, d.FirstBatch); limit > 0 && !d.Refused {
		out, err = batch.Decompress(src, batch.Codec(codec), limit)
	}
	d.Bytes, d.FirstBatch, d.Refused = d.Bytes-len(out), 0, err != nil
	return out, err
}
