//go:build gates

package gates

import (
	"context"
	"log/slog"
	"runtime"
	"runtime/debug"
	"testing"

	"ottla"
)

// TestHeapAndDisk measures nodes in this process, on the machine's file system.
func TestHeapAndDisk(t *testing.T) {
	gate(t, []kind{allocations, heapBytes, diskBytes, diskWrites, diskSyncs}, func(t *testing.T, q *request) (*scene, meter) {
		disk := &countedDisk{}
		n, err := ottla.Start(t.Context(), ottla.Config{
			Data: t.TempDir(), Listen: "127.0.0.1:0", FS: disk, Logger: slog.New(slog.DiscardHandler),
			Properties: map[string]string{"group.initial.rebalance.delay.ms": "0"},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := n.Close(context.Background()); err != nil {
				t.Errorf("close the node: %v", err)
			}
		})
		s := set(t, n.Addr().String())
		if q.pooled > 0 {
			s.fillPool(t, q.pooled)
		}
		return s, func(bursts [][]byte) map[kind]float64 { return q.heap(t, s, disk, bursts) }
	})
}

// heap is what one request of bursts costs. No collection takes pooled memory away meanwhile.
func (q *request) heap(t *testing.T, s *scene, disk *countedDisk, bursts [][]byte) map[kind]float64 {
	t.Helper()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	bytes, writes, syncs := disk.bytes.Load(), disk.writes.Load(), disk.syncs.Load()
	if err := q.send(s, bursts); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	s.awaitWritten(t)
	per := float64(len(bursts) * q.size())
	return map[kind]float64{
		allocations: float64(after.Mallocs-before.Mallocs) / per,
		heapBytes:   float64(after.TotalAlloc-before.TotalAlloc) / per,
		diskBytes:   float64(disk.bytes.Load()-bytes) / per,
		diskWrites:  float64(disk.writes.Load()-writes) / per,
		diskSyncs:   float64(disk.syncs.Load()-syncs) / per,
	}
}
