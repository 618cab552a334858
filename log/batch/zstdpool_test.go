package batch

import (
	"bytes"
	"sync"
	"testing"
	"testing/synctest"
)

func TestZstdWorksInOneBubbleAfterAnother(t *testing.T) {
	roundTrip := func(t *testing.T) {
		for _, size := range []int{100, 2 * smallWhole} { // in one piece, and streamed
			raw := append(make([]byte, HeaderSize), deflateZstd(nil, appendRecord(nil, 0, 0, nil, make([]byte, size), nil), 1)...)
			seal(raw, &Header{Magic: magicV2, Count: 1, Attributes: Attributes(Zstd), ProducerID: -1})
			for _, limit := range []int{size + 100, 100 * smallWhole} {
				options := ValidateOptions{Timestamps: anyTime, MaxDecompressed: limit}
				if err := accept(bytes.Clone(raw), new(Header), options); err != nil {
					t.Errorf("%d bytes with a limit of %d: %v", size, limit, err)
				}
			}
		}
	}
	synctest.Test(t, roundTrip)
	synctest.Test(t, roundTrip)
	roundTrip(t)
}

func TestZstdCodecsArePooledOutsideBubbles(t *testing.T) {
	var pool sync.Pool
	for range 1000 { // under the race detector, a pool drops a quarter of its values
		if putZstd(&pool, new(int)); pool.Get() != nil {
			return
		}
	}
	t.Error("no codec came back from the pool")
}
