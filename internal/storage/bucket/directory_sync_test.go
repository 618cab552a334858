package bucket

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSyncStepsGrowOnlyWithTheLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for latency, want := range map[time.Duration]int{chunkTime / 2: 255, 15 * chunkTime: 16, time.Second: 2} {
			var steps syncSteps
			syncs := 0
			for size := int64(0); size < 64<<20; size += chunkBytes {
				err := steps.wrote(size, func() error {
					syncs++
					time.Sleep(latency)
					return nil
				})
				if err != nil {
					t.Fatal(err)
				}
			}
			if syncs != want {
				t.Errorf("%d syncs of %v, want %d", syncs, latency, want)
			}
		}
	})
}
