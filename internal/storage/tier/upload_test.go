package tier

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/protocol"
)

// tenBatches makes an object of every ten batches.
var tenBatches = Settings{ObjectBytes: 10 * batchBytes}

func TestUploadsBySizeAndThenByAge(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(25)
		pass(14 * time.Minute)
		b.wantEntry(0, 20)
		if s := b.wantWait("", false); s.LagBytes != 5*batchBytes || s.LagAge < 13*time.Minute || s.Objects != 2 {
			w.Errorf("status %+v", s)
		}
		pass(2 * time.Minute)
		b.wantEntry(0, 25)
		if s := b.log.TierState(); s.End != 25 {
			w.Errorf("the log knows %+v", s)
		}
		b.dropLocal()
		if b.log.LocalStartOffset() == 0 {
			w.Error("local retention has deleted nothing")
		}
		b.wantTiered(values(0, 0, 25))
	})
}

func TestLocalRetentionShortensTheWait(t *testing.T) {
	run(t, Settings{}, func(w *world) {
		c := tieredConfig()
		c.Tiering.LocalRetentionMs = 5000
		b := w.broker(0, c).lead(0, false)
		b.produce(1)
		pass(4 * time.Second)
		b.wantEntry(0, 0)
		pass(4 * time.Second)
		b.wantEntry(0, 1)
	})
}

func TestANewLeaderDoesNotRestartTheUploadInterval(t *testing.T) {
	run(t, Settings{}, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(1)
		pass(10 * time.Minute)
		b.resign()
		b.lead(1, false)
		pass(6 * time.Minute)
		b.wantEntry(0, 1)
	})
}

// Redpanda 1791 and KAFKA-16890.
func TestUploadsContinueExactlyAtTheTieredEndAfterAnElection(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		other := tieredConfig()
		other.SegmentBytes = 1300
		old, next := w.broker(0, tieredConfig()).lead(0, false), w.broker(0, other)
		old.produce(13)
		w.flush()

		// The deposed leader does not know it, and its commit comes late.
		release := make(chan struct{})
		w.catalog.hook(func(_ context.Context, r catalog.Request) error {
			if r.Op == catalog.Add && r.Claim == 1 {
				<-release
			}
			return nil
		}, nil)
		old.produce(10)
		next.produce(27)
		pass(2 * time.Second)
		next.lead(1, false)
		pass(2 * time.Second)
		close(release)
		pass(time.Second)
		old.resign()
		next.produce(3)
		w.flush()
		next.wantTiered(append(values(0, 0, 27), values(1, 27, 30)...))
		if listed, stored := len(next.entry().Ranges), len(w.bucket.Keys("")); stored != listed+1 {
			w.Errorf("%d objects are stored and %d listed, want one orphan", stored, listed)
		}
	})
}

func TestALostResponseOfTheCatalogDoublesNothing(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		var lost atomic.Bool
		w.catalog.hook(nil, func(_ context.Context, r catalog.Request) error {
			if r.Op == catalog.Add && !lost.Swap(true) {
				return errInjected
			}
			return nil
		})
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(30)
		pass(5 * time.Second)
		b.wantTiered(values(0, 0, 30))
		if b.entry().Claim != 2 || w.bucket.Count(bucket.OpPut) != 3 || w.logged.count("\n") > 0 {
			w.Errorf("%d claims, %d uploads, %d log lines",
				b.entry().Claim, w.bucket.Count(bucket.OpPut), w.logged.count("\n"))
		}
	})
}

// KAFKA-17801.
func TestEachFooterListsTheAbortsThatOverlapItsObject(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(3)
		b.transact(1, 0)
		b.produce(30)
		if r := w.flush()[0]; r.End != 3 || r.Wait != WaitTransaction || r.HighWatermark != 34 {
			w.Fatalf("flush: %+v", r)
		}
		pass(time.Hour)
		b.wantWait(WaitTransaction, false)
		b.endTransaction(1, false)
		w.flush()
		for _, r := range b.entry().Ranges[1:] {
			f, err := object.ReadFooter(w.Context(), w.bucket, b.id, r)
			w.must(err)
			if len(f.Aborted) != 1 || f.Aborted[0].First != 3 || f.Aborted[0].Last != 34 {
				w.Errorf("the object at offset %d lists %+v", r.Base, f.Aborted)
			}
		}
		b.wantEntry(0, 35)
	})
}

// Aiven's plugin, 820.
func TestAHungUploadEndsAtItsDeadlineAndIsReported(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		var hung atomic.Bool
		w.bucket.Before(func(ctx context.Context, c buckettest.Call) error {
			if c.Op == bucket.OpPut && !hung.Swap(true) {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(20)
		pass(time.Minute)
		b.wantWait(WaitUpload, false)
		pass(2 * time.Minute)
		b.wantWait(WaitStore, true)
		if b.dropLocal(); b.log.LocalStartOffset() != 0 {
			w.Error("records that are not in the bucket were deleted")
		}
		pass(putTimeout)
		b.wantWait("", false)
		b.wantTiered(values(0, 0, 20))
	})
}

func TestAFailingStoreIsProbedAndLoggedOnce(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		w.bucket.Fail(errInjected)
		var brokers []*broker
		for i := range int32(20) {
			brokers = append(brokers, w.broker(i, tieredConfig()).lead(0, false))
			brokers[i].produce(10)
		}
		pass(time.Minute)
		for _, b := range brokers {
			if s := b.wantWait(WaitStore, true); !errors.Is(s.Err, errInjected) {
				w.Errorf("status %+v", s)
			}
		}
		if n := w.bucket.Count(bucket.OpPut); n > 20 {
			w.Errorf("%d attempts in a minute", n)
		}
		for _, r := range w.m.Flush(w.Context(), "t") {
			if r.Wait != WaitStore || !errors.Is(r.Err, errInjected) || r.Target != 10 || r.End != 0 {
				w.Errorf("flush: %+v", r)
			}
		}
		w.bucket.Fail(nil)
		pass(2 * maxBackoff)
		for _, b := range brokers {
			b.wantEntry(0, 10)
		}
		if w.logged.count("is failing") != 1 || w.logged.count("has recovered") != 1 {
			w.Errorf("log:\n%s", &w.logged.text)
		}
	})
}

func TestUploadsShareTheMemoryBudgetAndTakeTurns(t *testing.T) {
	run(t, Settings{ObjectBytes: 10 * batchBytes, UploadMemoryBytes: 25 * batchBytes}, func(w *world) {
		var (
			mu            sync.Mutex
			running, most int
		)
		w.bucket.Before(func(context.Context, buckettest.Call) error {
			mu.Lock()
			running++
			most = max(most, running)
			mu.Unlock()
			time.Sleep(time.Second)
			mu.Lock()
			defer mu.Unlock()
			running--
			return nil
		})
		for i, batches := range []int{70, 70, 70, 10, 10} {
			b := w.broker(int32(i), tieredConfig())
			b.produce(batches)
			b.lead(0, false)
		}
		pass(time.Minute)
		adds := w.catalog.requests(catalog.Add)
		if len(adds) != 23 || most != 2 {
			w.Fatalf("%d objects, %d at a time", len(adds), most)
		}
		for i, r := range adds {
			if r.Partition.Partition >= 3 && i > 5 {
				w.Errorf("the only object of partition %d was number %d", r.Partition.Partition, i)
			}
		}
	})
}

func TestABatchLargerThanTheMemoryBudgetIsUploadedAlone(t *testing.T) {
	run(t, Settings{UploadMemoryBytes: 100}, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(3)
		w.flush()
		if n := len(b.entry().Ranges); n != 3 {
			w.Errorf("%d objects", n)
		}
	})
}

func TestTheRateLimitSpacesUploads(t *testing.T) {
	run(t, Settings{ObjectBytes: 10 * batchBytes, CopyBytesPerSecond: batchBytes}, func(w *world) {
		b := w.broker(0, tieredConfig())
		b.produce(70)
		b.lead(0, false)
		pass(35 * time.Second)
		b.wantEntry(0, 40)
		b.wantWait(WaitRateLimit, false)
	})
}

func TestCopyDisableStopsUploadsOnly(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(10)
		w.flush()
		b.configure(func(c *log.Config) { c.Tiering.CopyDisabled = true })
		b.produce(20)
		pass(time.Hour)
		b.wantWait(WaitCopyDisabled, false)
		if r := w.m.Flush(w.Context(), "t")[0]; r.Err == nil || r.Wait != WaitCopyDisabled {
			w.Errorf("flush: %+v", r)
		}
		b.wantTiered(values(0, 0, 10))
		b.configure(func(c *log.Config) { c.Tiering.CopyDisabled = false })
		pass(2 * time.Second)
		b.wantEntry(0, 30)
	})
}

func TestCopyLagKeepsTheNewestRecordsLocal(t *testing.T) {
	const hour = 3_600_000
	for name, test := range map[string]struct {
		tiering log.Tiering
		end     protocol.Offset // of 30 records that are 90 minutes old, and 30 that are 30 minutes old
	}{
		"time":                {log.Tiering{CopyLagMs: hour, CopyLagBytes: -1, LocalRetentionMs: -1}, 30},
		"local retention":     {log.Tiering{CopyLagMs: -1, CopyLagBytes: -1, LocalRetentionMs: hour}, 30},
		"size":                {log.Tiering{CopyLagMs: -1, CopyLagBytes: 15 * batchBytes, LocalRetentionMs: -1}, 40},
		"either":              {log.Tiering{CopyLagMs: hour, CopyLagBytes: 45 * batchBytes, LocalRetentionMs: -1}, 30},
		"zero means at once":  {log.Tiering{CopyLagMs: hour, CopyLagBytes: 0, LocalRetentionMs: -1}, 60},
		"neither has a limit": {log.Tiering{CopyLagMs: -1, CopyLagBytes: -1, LocalRetentionMs: -1}, 60},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, tenBatches, func(w *world) {
				c := tieredConfig()
				c.Tiering = test.tiering
				c.Tiering.Enabled, c.Tiering.LocalRetentionBytes = true, -1
				b := w.broker(0, c)
				b.produce(30)
				pass(time.Hour)
				b.produce(30)
				b.lead(0, false)
				pass(30 * time.Minute)
				if b.wantEntry(0, test.end); test.end < 60 {
					b.wantWait(WaitCopyLag, false)
				}
				w.flush()
				b.wantEntry(0, 60)
			})
		})
	}
}

func TestRecordsReadAfterTheLeadershipAreNotUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b *broker
		w := newWorld(t, tenBatches, func(job func()) {
			if b.p.jobs[uploadJob].running() {
				b.leader.over = true // and Close has not been called yet
			}
			job()
		})
		b = w.broker(0, tieredConfig()).lead(0, false)
		b.produce(10)
		for range 10 {
			w.m.Step(time.Now())
		}
		if !b.leader.over || w.bucket.Count(bucket.OpPut) > 0 {
			w.Errorf("upload begun: %v; %d objects", b.leader.over, w.bucket.Count(bucket.OpPut))
		}
	})
}

func TestIdlePartitionsStartNoJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		jobs := 0
		w := newWorld(t, tenBatches, func(job func()) { jobs++; job() })
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(20)
		steps := func() {
			for range 100 {
				time.Sleep(time.Second)
				w.m.Step(time.Now())
			}
		}
		steps()
		b.wantEntry(0, 20)
		jobs, b.leader.calls = 0, 0
		if steps(); jobs > 0 || b.leader.calls > 0 {
			w.Errorf("%d jobs and %d calls of the replica", jobs, b.leader.calls)
		}
	})
}

func TestTheFloorSparesObjectsThatMayStillBeCommitted(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		c := tieredConfig()
		c.Compact, c.Delete = true, false
		b := w.broker(0, c).lead(0, false)
		// The second object is compaction's. Two uploads overtake it.
		release := make(chan struct{})
		w.bucket.Before(func(_ context.Context, c buckettest.Call) error {
			if c.Op == bucket.OpPut && strings.Contains(c.Key, "/1-1-1-") {
				<-release
			}
			return nil
		})
		pass(time.Second)
		for _, pairs := range [][]string{{"a=1", "a=2"}, {"b=1"}, {"c=1"}} {
			b.put(pairs...)
			w.flush()
		}
		if e := b.entry(); e.Floor != 1 || e.End != 4 || e.Cleaned != 0 {
			w.Errorf("entry %+v", e)
		}
		close(release)
		pass(time.Second)
		if e := b.entry(); e.Floor != 4 || e.Claim != 1 || !slices.Equal(e.Ranges, b.p.entry.Load().Ranges) {
			w.Errorf("entry %+v, and the leader has %+v", e, b.p.entry.Load())
		}
		b.wantTiered([]string{"a=2", "b=1", "c=1"})
		if s := b.log.TierState(); s.Cleaned < 2 || b.log.LocalStartOffset() != s.Cleaned {
			w.Errorf("the log knows %+v, and starts at %d", s, b.log.LocalStartOffset())
		}
	})
}

func TestANewLeaderBeginsTheInitialUploadAgain(t *testing.T) {
	run(t, Settings{ObjectBytes: 1, CopyBytesPerSecond: 10}, func(w *world) {
		c := tieredConfig()
		c.Compact, c.Delete = true, false
		old, next := w.broker(0, c), w.broker(0, c)
		pairs := []string{"a=1", "b=1", "c=1", "d=1"}
		for _, pair := range pairs {
			old.put(pair)
			next.put(pair)
		}
		old.lead(0, false)
		pass(10 * time.Second)
		old.wantEntry(0, 2)
		end, _, err := old.p.Tiered()
		if old.log.TierState().End != 0 || end != 0 || err != nil || old.entry().InitialEnd != 4 {
			w.Errorf("announced %+v; a new replica starts at %d (%v)", old.log.TierState(), end, err)
		}
		old.resign()
		next.lead(1, true)
		w.flush()
		if slices.ContainsFunc(next.entry().Ranges, func(r object.Range) bool { return r.ID.Claim != 2 }) {
			w.Errorf("objects of the first leader remain: %+v", next.entry())
		}
		if next.wantTiered(pairs); next.log.TierState().End != 4 || next.leader.restart != nil {
			w.Errorf("announced %+v; restart %+v", next.log.TierState(), next.leader.restart)
		}
	})
}

func TestAFailedCompactionIsReportedAndRetried(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		c := tieredConfig()
		c.Compact, c.Delete = true, false
		b := w.broker(0, c).lead(0, false)
		w.bucket.Fail(errInjected, bucket.OpGet)
		for _, pair := range []string{"a=1", "a=2"} {
			b.put(pair)
			w.flush()
		}
		pass(time.Minute)
		b.wantWait(WaitCompaction, false)
		w.bucket.Fail(nil)
		pass(5 * time.Minute)
		b.wantWait("", false)
		if b.wantTiered([]string{"a=2"}); w.logged.count("is failing") != 1 || w.logged.count("has recovered") != 1 {
			w.Errorf("log:\n%s", &w.logged.text)
		}
	})
}

func TestAPartitionThatKeepsUpIsNotOverdue(t *testing.T) {
	run(t, Settings{UploadInterval: time.Millisecond}, func(w *world) {
		w.bucket.Before(func(context.Context, buckettest.Call) error { time.Sleep(30 * time.Second); return nil })
		b := w.broker(0, tieredConfig()).lead(0, false)
		for range 40 {
			b.produce(1)
			if pass(10 * time.Second); b.status().Overdue {
				w.Fatalf("status %+v", b.status())
			}
		}
	})
}
