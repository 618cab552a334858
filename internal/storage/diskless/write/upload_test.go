package write

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/produce"
	"ottla/internal/storage/bucket"
	"ottla/log/batch"
)

func TestAnObjectIsUploadedWhenIdleFullOrDue(t *testing.T) {
	withRig(t, func(r *rig) {
		r.expectAfter(putTime, nil, r.send(0, 0))
		r.expectAfter(linger, nil, r.send(0, 1), r.send(1, 0))
		r.expectAfter(putTime, nil, r.send(0, 2, large), r.send(0, 3, large))
		if r.expectLog(0, 0, 1, 2, 3); r.bucket.Count(bucket.OpPut) != 4 {
			r.Errorf("%d PUTs, want 4", r.bucket.Count(bucket.OpPut))
		}
	})
}

func TestAnObjectIsOrderedByLeaderPartitionAndArrival(t *testing.T) {
	withRig(t, func(r *rig) {
		r.expect(nil, r.send(0, 0), r.send(1, 0), r.send(0, 1), r.send(2, 0), r.send(0, 2))
		all := slices.Concat(r.partitions[0].pointers[1:], r.partitions[2].pointers, r.partitions[1].pointers)
		for i, stored := range all {
			if p, _ := r.resolve(stored); p.Position != int32(i)*p.Size || p.Object.Epoch != 7 {
				r.Errorf("batch %d is at %+v", i, p)
			}
		}
	})
}

func TestASlowPutIsDuplicatedAndNotOvertaken(t *testing.T) {
	withRig(t, func(r *rig) {
		r.setPutTimes(time.Hour)
		r.expectAfter(slowFactor*firstTypical+putTime, nil, r.send(0, 0), r.send(0, 1))
		r.expectLog(0, 0, 1)
	})
}

func TestNoBatchOvertakesAFailedFirstOne(t *testing.T) {
	withRig(t, func(r *rig) {
		r.setPutTimes(-2 * linger)
		r.expect(kerr.KafkaStorageError, r.send(0, 0), r.send(0, 1), r.send(1, 0))
		time.Sleep(time.Second)
		r.expect(produce.ErrEarlierBatch, r.send(0, 2))
		if _, err := r.writers[0].Bypass(r.batch(0, 3)); err != produce.ErrEarlierBatch {
			r.Errorf("after diskless.enable=false: %v", err)
		}
		r.expect(nil, r.send(0, 0), r.send(0, 1), r.send(0, 2))
		r.expectLog(0, 0, 1, 2)

		// This partition's batches were retried through another broker.
		r.expect(produce.ErrEarlierBatch, r.send(1, 50))
		r.expect(nil, r.send(1, 50))
	})
}

func TestAnOutageFailsBatchesAtOnceAndEndsByItself(t *testing.T) {
	for cause, begin := range map[string]func(*rig){
		"store fail":      func(r *rig) { r.setPutTimes(slices.Repeat([]time.Duration{-putTime}, 100)...) },
		"does not answer": func(r *rig) { r.setPutTimes(slices.Repeat([]time.Duration{time.Hour}, 100)...) },
		"belongs to":      func(r *rig) { r.disowned.Store(true) },
	} {
		withRig(t, func(r *rig) {
			begin(r)
			began := time.Now()
			r.expect(kerr.KafkaStorageError, r.send(0, 0, large), r.send(0, 1, large), r.send(0, 2, large))
			if time.Since(began) > stallTimeout {
				r.Errorf("%s: the connection was held for %v", cause, time.Since(began))
			}
			time.Sleep(time.Minute)
			r.expectAfter(0, kerr.KafkaStorageError, r.send(0, 0))
			text, s := (<-r.send(0, 0)).Error(), r.writers[0].Status()
			if !strings.Contains(text, cause) || strings.Contains(text, "example") || s.FailingMs != 60_000 {
				r.Errorf("%s: the client reads %q, and the operator %+v", cause, text, s)
			}
			r.setPutTimes()
			r.disowned.Store(false)
			time.Sleep(stallTimeout + 2*maxProbePause)
			r.expectAfter(putTime, nil, r.send(0, 0))
		})
	}
}

func TestFullMemoryHoldsTheConnectionUntilAnUploadEnds(t *testing.T) {
	withRig(t, func(r *rig) {
		began := time.Now()
		answers := []<-chan error{r.send(0, 0, large), r.send(0, 1, large), r.send(0, 2)}
		if time.Since(began) != putTime {
			r.Errorf("the third batch was taken after %v", time.Since(began))
		}
		r.expect(nil, answers...)
	})
}

func TestDrainCommitsWithoutLingering(t *testing.T) {
	withRig(t, func(r *rig) {
		began, first, second := time.Now(), r.send(0, 0), r.send(0, 1)
		if r.check(r.writers[0].Drain(r.Context())); time.Since(began) != putTime {
			r.Errorf("it took %v", time.Since(began))
		}
		r.expectAfter(0, nil, first, second)
		r.expect(kerr.NotLeaderForPartition, r.send(0, 2))
	})
}

func TestStoreKeepsOffsetsAndMarkers(t *testing.T) {
	withRig(t, func(r *rig) {
		data := r.batch(0, 0, large, func(b *batch.Builder) { b.BaseOffset = 41 })
		marker := r.batch(0, 0, func(b *batch.Builder) { b.Control = true }).Records
		batches := append(bytes.Repeat(data.Records, 5), marker...) // more than the memory
		stored, err := r.writers[0].Store(r.Context(), data.Partition, batches)
		r.check(err)
		_, first := r.resolve(stored)
		if !bytes.Equal(first, data.Records) || !bytes.Equal(stored[5*batch.PointerSize:], marker) {
			r.Errorf("stored %x", stored)
		}
		r.expectLog(0)
		for _, bad := range [][]byte{stored, batches[:100]} {
			if _, err := r.writers[0].Store(r.Context(), data.Partition, bad); !errors.Is(err, kerr.CorruptMessage) {
				r.Errorf("a pointer or half a batch: %v", err)
			}
		}
	})
}

func TestASlowStoreFailsBatchesOnlyOnce(t *testing.T) {
	withRig(t, func(r *rig) {
		r.setPutTimes(slices.Repeat([]time.Duration{10 * time.Second}, 100)...)
		r.expect(kerr.KafkaStorageError, r.send(0, 0))
		time.Sleep(11 * time.Second)
		r.expectAfter(10*time.Second, nil, r.send(0, 0))
		r.expectAfter(10*time.Second, nil, r.send(0, 1))
	})
}

func TestAGreedyConnectionLeavesMemoryToOthers(t *testing.T) {
	withRig(t, func(r *rig) {
		greedy := r.batch(1, 0, func(b *batch.Builder) { b.Add(0, nil, make([]byte, memory/100)) })
		greedy.Connection, greedy.Done = 1, func(produce.Result) {}
		for full := false; !full; {
			wait, err := r.writers[0].Submit(greedy)
			r.check(err)
			full = wait != nil
		}
		began, answer := time.Now(), r.send(0, 0)
		if time.Since(began) > 0 {
			r.Errorf("the other connection was held for %v", time.Since(began))
		}
		r.expect(nil, answer)
	})
}
