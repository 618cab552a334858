package delivery

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/lease"
	"ottla/log/batch"
	"ottla/protocol"
)

func TestLeasesAndPurgesOutliveTheirLeader(t *testing.T) {
	withLeases(t, func(t *testing.T, b *leaseBench) {
		got := b.expect(3, 0, 1)
		b.newLeader()
		b.change(got[1], lease.AcceptHeld, nil)
		b.expect(1, 3, 1)
		b.change(got[2], lease.Extend, nil)
		b.newLeader()
		b.expect(1, 2, 2)
		if err := b.Purge(t.Context(), "g", firstPartition[0]); err != nil {
			t.Fatal(err)
		}
		b.newLeader()
		b.change(got[0], lease.Extend, lease.ErrFinished)
		b.change(got[0], lease.Accept, nil)
		b.expectNone(t.Context(), forAnHour(1), nil)
	})
}

func TestAnAlteredOrOutdatedReceiptFinishesNothing(t *testing.T) {
	withLeases(t, func(_ *testing.T, b *leaseBench) {
		got := b.expect(2, 0, 1)
		got[1].Offset = 0
		b.change(got[1], lease.Accept, lease.ErrStale)
		b.states.reset()
		b.change(got[0], lease.Accept, kerr.NotLeaderForPartition)
		b.expect(1, 0, 1)
		b.change(got[0], lease.Accept, lease.ErrStale)
	})
}

func TestAFailedLeaseHidesNothingAndCostsNoDelivery(t *testing.T) {
	withLeases(t, func(t *testing.T, b *leaseBench) {
		ctx, cancel := context.WithTimeout(t.Context(), writeTime/2)
		defer cancel()
		b.expectNone(ctx, forAnHour(1), context.DeadlineExceeded)
		b.states.failures = 1
		b.expectNone(t.Context(), forAnHour(1), kerr.CoordinatorNotAvailable)
		b.newLeader()
		b.expect(1, 0, 1)
	})
}

func TestBadDemandsAreRefused(t *testing.T) {
	withLeases(t, func(t *testing.T, b *leaseBench) {
		b.expectNone(t.Context(), forAnHour(0), kerr.InvalidRequest)
		b.expectNone(t.Context(), lease.Demand{MaxRecords: 1, Duration: 13 * time.Hour}, kerr.InvalidRequest)
		b.change(lease.Record{}, lease.Return+1, kerr.InvalidRequest)
		b.o.CheckLeases = func() error { return kerr.UnsupportedVersion }
		b.expectNone(t.Context(), forAnHour(1), kerr.UnsupportedVersion)
	})
}

func TestAPartitionWithoutStateIsRetriableAndHoldsUpNoOther(t *testing.T) {
	withLeases(t, func(t *testing.T, b *leaseBench) {
		d := forAnHour(100)
		d.Partitions = []protocol.TopicIDPartition{{Partition: 1}, {}}
		if got, err := b.Lease(t.Context(), d); len(got) != 100 {
			t.Fatalf("%d records: %v", len(got), err)
		}
		b.expectNone(t.Context(), d, kerr.LeaderNotAvailable)
		if err := b.AwaitReady(t.Context(), "g", d.Partitions); err != nil {
			t.Fatal(err)
		}
		b.expect(100, 0, 2)
	})
}

func (b *leaseBench) awaitReady() {
	b.t.Helper()
	if err := b.AwaitReady(b.t.Context(), "g", firstPartition); err != nil {
		b.t.Fatal(err)
	}
}

func TestAnUnreadableRecordWaitsAndACompactedOneIsSkipped(t *testing.T) {
	withLeases(t, func(t *testing.T, b *leaseBench) {
		b.awaitReady()
		b.log.set(func() { b.log.failure = kerr.KafkaStorageError })
		began := time.Now()
		for range 10 {
			b.expectNone(t.Context(), forAnHour(1), kerr.KafkaStorageError)
			b.awaitReady()
		}
		if time.Since(began) < 10*failurePause {
			t.Error("the waiter spins")
		}
		b.log.set(func() {
			b.log.raw, b.log.failure = batch.Thin(nil, b.log.raw, batch.MaxDecompressed,
				func(r *batch.Record) (bool, bool) { return r.Offset != 1, true })
		})
		b.expect(1, 0, 1)
		b.expect(1, 2, 1)
	})
}

func TestConcurrentLeasesShareOneReadAndDoNotWaitForEachOther(t *testing.T) {
	withLeases(t, func(t *testing.T, b *leaseBench) {
		b.awaitReady()
		began, reads := time.Now(), b.log.reads
		var calls sync.WaitGroup
		for range 64 {
			calls.Go(func() {
				if got, err := b.Lease(t.Context(), forAnHour(1)); len(got) != 1 {
					t.Errorf("%d records: %v", len(got), err)
				}
			})
		}
		if calls.Wait(); b.log.reads != reads+1 || time.Since(began) != writeTime {
			t.Errorf("%d reads in %v", b.log.reads-reads, time.Since(began))
		}
		b.expect(36, 64, 1)
	})
}

func TestParkedFetchesAndLeaseWaitersTakeTurns(t *testing.T) {
	withLeases(t, func(t *testing.T, b *leaseBench) {
		held := b.expect(100, 0, 1)
		var wakeUps atomic.Int32
		for range 8 {
			go func() {
				for b.AwaitReady(t.Context(), "g", firstPartition) == nil {
					wakeUps.Add(1)
					time.Sleep(offerTime / 2) // the way to another node and back
					if got, err := b.Lease(t.Context(), forAnHour(1)); len(got) != 1 {
						t.Errorf("woken in vain: %v", err)
					}
				}
			}()
		}
		go func() {
			for _, r := range held[:9] {
				time.Sleep(100 * time.Millisecond)
				b.change(r, lease.Return, nil)
			}
		}()
		member := tieredBench{tieredLog: &b.log.tieredLog, t: t, m: b.Manager}
		for o := protocol.Offset(0); o < 9; o += 2 {
			if got := member.fetch(time.Second); len(got.Acquired) != 1 || got.Acquired[0].First != o {
				t.Errorf("the member gets %v, want offset %d", got.Acquired, o)
			}
		}
		time.Sleep(time.Second)
		if synctest.Wait(); wakeUps.Load() != 4 {
			t.Errorf("%d wake-ups for 4 records", wakeUps.Load())
		}
	})
}

func TestLeasesWaitForTieredStorage(t *testing.T) {
	withTieredLog(t, "earliest", func(t *testing.T, b *tieredBench) {
		for next, calls := protocol.Offset(0), 0; next < 3; calls++ {
			if err := b.m.AwaitReady(t.Context(), "g", firstPartition); err != nil || calls > 10 {
				t.Fatalf("call %d: %v", calls, err)
			}
			if calls == 0 {
				b.set(func() { clear(b.loads) }) // the cache drops what the scan has loaded
			}
			got, err := b.m.Lease(t.Context(), forAnHour(1))
			if err != nil || len(got) > 0 && (got[0].Offset != next || got[0].DeliveryCount != 1) {
				t.Fatalf("at offset %d: %+v, %v", next, got, err)
			}
			next += protocol.Offset(len(got))
		}
	})
}

func TestTheLeaseOfADeletedRecordDoesNotStallANewLeader(t *testing.T) {
	withLeases(t, func(_ *testing.T, b *leaseBench) {
		held := b.expect(1, 0, 1)
		b.log.start.Store(10)
		b.newLeader()
		b.expect(1, 10, 1)
		b.change(held[0], lease.AcceptHeld, nil)
	})
}

func TestADeposedLeaderDoesNotRefuseTheReceiptsOfTheNext(t *testing.T) {
	withLeases(t, func(_ *testing.T, b *leaseBench) {
		b.expect(1, 0, 1)
		deposed := b.Manager
		b.Manager = nil
		b.states.reset()
		b.newLeader()
		got := b.expect(1, 0, 1)
		b.stop()
		b.Manager = deposed
		b.change(got[0], lease.Accept, kerr.NotLeaderForPartition)
	})
}

func TestAWaiterNoticesAReset(t *testing.T) {
	withLeases(t, func(t *testing.T, b *leaseBench) {
		b.expect(100, 0, 1)
		b.states.reset()
		began := time.Now()
		if b.awaitReady(); time.Since(began) > 3*idleLease {
			t.Errorf("it took %v", time.Since(began))
		}
	})
}

func TestALargeBatchIsDecompressedInParts(t *testing.T) {
	withKeyedLeases(t, make([]byte, 50<<10), func(t *testing.T, b *leaseBench) {
		b.awaitReady()
		reads := b.log.reads
		for o := protocol.Offset(0); o < 100; o += 4 {
			b.expect(4, o, 1)
		}
		if n := b.log.reads - reads; n != 3 {
			t.Errorf("%d reads of a batch of 5 MB", n)
		}
	})
}

func TestTheStateIDOutlivesARollbackButNotAReset(t *testing.T) {
	withLeases(t, func(t *testing.T, b *leaseBench) {
		first := b.expect(1, 0, 1)[0]
		clear(b.states.offsets) // as in a snapshot from before the lease
		b.newLeader()
		if again := b.expect(1, 0, 1)[0]; again.StateID != first.StateID || again.Incarnation == first.Incarnation {
			t.Errorf("leased as %+v, and after a rollback as %+v", first, again)
		}
		b.states.reset()
		b.newLeader()
		if b.expect(1, 0, 1)[0].StateID == first.StateID {
			t.Error("a reset has kept the id")
		}
	})
}
