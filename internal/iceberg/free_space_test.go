package iceberg

import (
	"sync/atomic"
	"testing"

	"ottla/log/vfs"
)

type fixedSpace struct {
	vfs.FS
	space vfs.Space
}

func (f fixedSpace) Space(string) (vfs.Space, error) { return f.space, nil }

func TestAnErasureStopsWellBeforeProducersAreRefused(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct{ minFree, spare int64 }{{-1, 4 * gib}, {0, 5 * gib}, {8 * gib, -3 * gib}} {
		b := &sparingBucket{fs: fixedSpace{space: vfs.Space{Total: 100 * gib, Free: 10 * gib}}, minFree: new(atomic.Int64)}
		b.minFree.Store(c.minFree)
		if got := b.spare(); got != c.spare {
			t.Errorf("with a minimum of %d: got %d spare bytes, want %d", c.minFree, got, c.spare)
		}
	}
}
