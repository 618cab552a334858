package delivery

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/log/batch"
)

func TestARecordWaitsForMemoryAndCostsNoDelivery(t *testing.T) {
	const limitBytes, largeOffset = 64 << 20, 2
	largeKey := bytes.Repeat([]byte("k"), 32<<10)
	builder := batch.NewBuilder()
	for offset := range 100 {
		var key []byte
		if offset == largeOffset {
			key = largeKey
		}
		builder.Add(1, key, fmt.Append(nil, offset))
	}
	raw := builder.Build(nil)
	defer mem.SetLimit(0)

	for _, leaderChanges := range []bool{false, true} {
		withLeases(t, func(t *testing.T, b *leaseBench) {
			b.log.set(func() { b.log.raw = raw })
			mem.SetLimit(limitBytes)
			mem.Measured(limitBytes)
			if got, err := b.Lease(t.Context(), forAnHour(10)); len(got) != largeOffset || err != nil {
				t.Fatalf("got %d records and %v, want those before the large one", len(got), err)
			}
			for range 10 { // more than the delivery limit
				b.awaitReady()
				b.expectNone(t.Context(), forAnHour(10), kerr.KafkaStorageError)
			}

			mem.Measured(0)
			if leaderChanges {
				b.newLeader()
			}
			b.awaitReady()
			if got := b.expect(100-largeOffset, largeOffset, 1); !bytes.Equal(got[0].Key, largeKey) {
				t.Errorf("the key has %d bytes, want %d", len(got[0].Key), len(largeKey))
			}
		})
	}
}
