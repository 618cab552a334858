package log

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/vfs"
)

func TestEachDirectoryIsProbedAloneAndAHangShowsWhileItLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFaulty(vfs.NewMem())
		store, err := OpenStore(StoreOptions{FS: disk, Dirs: []string{"quick", "slow", "hung"}})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		released, stopped := make(chan struct{}), make(chan struct{})
		disk.Set(
			vfs.Rule{Ops: vfs.OpSync, Path: "slow/" + probeName, Before: func() { time.Sleep(200 * time.Millisecond) }},
			vfs.Rule{Ops: vfs.OpSync, Path: "hung/" + probeName, Before: func() { <-released }},
		)
		prober := store.NewProber()
		expect := func(want ...time.Duration) {
			t.Helper()
			time.Sleep(3 * time.Second)
			synctest.Wait()
			results := prober.Results()
			for n := range want {
				if r := results[n]; r.Latency != want[n] {
					t.Errorf("%s takes %s, want %s", r.Path, r.Latency, want[n])
				}
			}
		}
		go func() {
			defer close(stopped)
			prober.Run(t.Context(), 500*time.Millisecond)
		}()
		t.Cleanup(func() { <-stopped })
		expect(0, 200*time.Millisecond, 3*time.Second)
		expect(0, 200*time.Millisecond, 6*time.Second)
		if usage := store.Usage(); usage[0].Stalled != 0 || usage[2].Stalled != 6*time.Second || store.Stalled() == "" {
			t.Errorf("a hung probe is not a stall: %+v", usage)
		}
		close(released)
		expect(0, 200*time.Millisecond, 0)
	})
}
