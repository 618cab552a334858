package tier

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
)

func TestRetentionBytesCountsTheBucketAndTheLogOnce(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(45)
		pass(2 * time.Second)
		b.configure(func(c *log.Config) { c.RetentionBytes, c.Delete = 25*batchBytes, false })
		pass(2 * time.Second)
		b.wantEntry(0, 40)
		b.configure(func(c *log.Config) { c.Delete = true })
		pass(2 * time.Second)
		if b.wantEntry(20, 40); b.log.LogStartOffset() != 20 {
			w.Errorf("log start offset %d", b.log.LogStartOffset())
		}
	})
}

// Redpanda 8945.
func TestAPartitionGoesOnAfterEverythingHasExpired(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		c := tieredConfig()
		c.RetentionMs = 60_000
		b := w.broker(0, c).lead(0, false)
		b.produce(10)
		pass(40 * time.Second)
		b.produce(10)
		pass(40 * time.Second)
		b.wantEntry(10, 20)
		pass(40 * time.Second)
		b.wantEntry(20, 20)
		if _, err := b.fetch(19); !errors.Is(err, kerr.OffsetOutOfRange) {
			w.Errorf("read: %v", err)
		}
		if _, ok, err := b.p.OffsetForTimestamp(0, 0, 20); ok || err != nil {
			w.Errorf("search: %v, %v", ok, err)
		}
		b.resign()

		next := w.broker(0, c).lead(1, true)
		pass(time.Second)
		next.produce(10)
		w.flush()
		next.wantTiered(values(1, 20, 30))
	})
}

func TestUploadsContinueFromALogStartInsideABatch(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(2)
		w.flush()
		b.put("a=2", "b=3", "c=4")
		w.must(b.log.AdvanceLogStart(3))
		w.flush()
		b.wantEntry(3, 5)
		b.wantTiered([]string{"a=2", "b=3", "c=4"}) // as from the log, a consumer gets the whole batch
		if _, err := b.fetch(2); !errors.Is(err, kerr.OffsetOutOfRange) {
			w.Errorf("read: %v", err)
		}
	})
}

func TestRetentionInTheBucketWaitsForTheTable(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(30)
		w.flush()
		b.hold.Store(0)
		b.dropLocal() // does not wait
		b.configure(func(c *log.Config) { c.RetentionMs = 1 })
		pass(time.Minute)
		if b.wantEntry(0, 30); b.p.ExpiredBelow() != 30 || b.log.LocalStartOffset() != 30 {
			w.Errorf("expired below %d, local start offset %d", b.p.ExpiredBelow(), b.log.LocalStartOffset())
		}
		b.hold.Store(19)
		pass(time.Minute)
		b.wantEntry(10, 30)
		b.hold.Store(int64(log.NotHeld))
		pass(time.Minute)
		b.wantEntry(30, 30)
	})
}
