package tier

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/catalog"
	"ottla/protocol"
)

// Uploads, merges, DeleteRecords and elections overlap, while requests are slow, fail or lose their
// responses.
func TestTheLeadersEntryStaysExactUnderRandomFaults(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			run(t, Settings{UploadInterval: time.Millisecond}, func(w *world) { runWithFaults(w, seed) })
		})
	}
}

func runWithFaults(w *world, seed uint64) {
	var mu sync.Mutex
	faults, steps := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
	fault := func(percent int) error {
		mu.Lock()
		delay, fails := time.Duration(faults.IntN(400))*time.Millisecond, faults.IntN(100) < percent
		mu.Unlock()
		if time.Sleep(delay); fails {
			return errInjected
		}
		return nil
	}
	request := func(context.Context, catalog.Request) error { return fault(5) }
	w.catalog.hook(request, request)
	w.bucket.Before(func(context.Context, buckettest.Call) error { return fault(3) })

	b := w.broker(0, tieredConfig()).lead(0, false)
	var want []string
	for range 120 {
		switch start, end := b.log.LogStartOffset(), b.log.LogEndOffset(); steps.IntN(30) {
		case 0:
			b.resign()
			b.lead(b.epoch+1, false)
		case 1, 2:
			w.must(b.log.AdvanceLogStart(start + protocol.Offset(steps.Int64N(int64(end-start)+1))/3))
		case 3:
			b.dropLocal()
		default:
			b.produce(1)
			want = append(want, value(b.epoch, end))
		}
		pass(time.Second)
		if announced, e := b.log.TierState(), b.entry(); announced.End > e.End {
			w.Fatalf("announced %+v, but the entry ends at %d", announced, e.End)
		}
	}
	w.catalog.hook(nil, nil)
	w.bucket.Before(nil)
	pass(10 * time.Minute)

	b.wantEntry(b.log.LogStartOffset(), b.log.LogEndOffset())
	b.wantTiered(want[b.log.LogStartOffset():])
	b.wantWait("", false)
	if e, own := b.entry(), b.p.entry.Load(); !slices.Equal(e.Ranges, own.Ranges) || e.Claim != own.Claim {
		w.Errorf("the catalog has %+v, and the leader %+v", e, own)
	}
	if len(w.catalog.requests(catalog.Replace)) == 0 {
		w.Error("no objects were merged")
	}
}

// BenchmarkStepWithIdlePartitions measures one scan of 10,000 partitions.
func BenchmarkStepWithIdlePartitions(b *testing.B) {
	w := newWorld(b, Settings{}, func(job func()) { job() })
	l := w.broker(0, tieredConfig()).log
	for i := range int32(10_000) {
		w.m.Lead(Leadership{Leader: &leader{log: l}, Partition: protocol.TopicIDPartition{ID: topicID, Partition: i}})
	}
	for range 10_000 {
		w.m.Step(time.Now())
	}
	now := time.Now()
	for b.Loop() {
		now = now.Add(scanInterval)
		w.m.Step(now)
	}
}
