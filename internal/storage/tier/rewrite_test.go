package tier

import (
	"context"
	"testing"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/log"
)

func compactedConfig() log.Config {
	c := tieredConfig()
	c.Compact, c.Delete, c.MinCleanableRatio = true, false, 0
	return c
}

func TestARewriteWaitsUntilTheRateLimitsHavePaidForTheLast(t *testing.T) {
	for name, s := range map[string]Settings{
		"cleaner": {CompactionBytesPerSecond: 1},
		"copy":    {CopyBytesPerSecond: 1},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, s, func(w *world) {
				c := compactedConfig()
				c.Compact = false
				brokers := []*broker{w.broker(0, c).lead(0, false), w.broker(1, c).lead(0, false)}
				for _, b := range brokers {
					b.put("a=1", "a=2")
				}
				w.flush()
				for _, b := range brokers {
					b.configure(func(c *log.Config) { c.Compact = true })
				}
				pass(time.Minute)
				if cleaned := brokers[0].entry().Cleaned + brokers[1].entry().Cleaned; cleaned != 2 {
					w.Errorf("%d records are compacted, want those of one partition", cleaned)
				}
				pass(30 * time.Minute)
				for _, b := range brokers {
					b.wantTiered([]string{"a=2"})
				}
			})
		})
	}
}

func TestNothingIsCompactedWhileTheCleanerIsOff(t *testing.T) {
	run(t, Settings{CompactionOff: true}, func(w *world) {
		b := w.broker(0, compactedConfig()).lead(0, false)
		b.put("a=1", "a=2")
		w.flush()
		pass(time.Minute)
		b.wantTiered([]string{"a=1", "a=2"})
	})
}

func TestACompactionEndsWithItsCleanupPolicy(t *testing.T) {
	run(t, Settings{}, func(w *world) {
		b := w.broker(0, compactedConfig()).lead(0, false)
		w.bucket.Before(func(_ context.Context, call buckettest.Call) error {
			if call.Op == bucket.OpGet {
				b.configure(func(c *log.Config) { c.Compact, c.Delete = false, true })
			}
			return nil
		})
		b.put("a=1", "a=2")
		w.flush()
		pass(time.Minute)
		if b.log.Config().Compact {
			w.Fatal("no compaction has begun")
		}
		b.wantWait("", false)
		b.wantTiered([]string{"a=1", "a=2"})
	})
}

func TestCompactionWaitsForATableThatBeginsMeanwhile(t *testing.T) {
	run(t, Settings{}, func(w *world) {
		b := w.broker(0, compactedConfig()).lead(0, false)
		w.bucket.Before(func(_ context.Context, call buckettest.Call) error {
			if call.Op == bucket.OpGet {
				b.hold.CompareAndSwap(int64(log.NotHeld), 0)
			}
			return nil
		})
		b.put("a=1", "a=2")
		w.flush()
		b.put("a=3", "a=4")
		w.flush()
		pass(time.Minute)
		b.wantWait("", false)
		b.wantTiered([]string{"a=1", "a=2", "a=3", "a=4"})
		b.hold.Store(2)
		pass(time.Minute)
		b.wantTiered([]string{"a=2", "a=3", "a=4"})
	})
}
