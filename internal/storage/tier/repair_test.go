package tier

import (
	"sync/atomic"
	"testing"
	"time"

	"ottla/internal/storage/object"
	"ottla/log"
)

func TestAGapOfManyObjectsIsUploadedAgainInSeveral(t *testing.T) {
	const objectBytes = 4 * batchBytes
	run(t, Settings{ObjectBytes: objectBytes, CompactionOff: true}, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(24)
		w.flush()
		b.resign()
		e, last := b.entry(), b.entry().Ranges[5]
		e.Ranges = []object.Range{object.Lost(0, last.Base, 0, time.Now().UnixMilli()), last}
		w.catalog.mu.Lock()
		w.catalog.entries[b.id] = e
		w.catalog.mu.Unlock()

		b.lead(1, false)
		results := w.flush()
		w.m.CheckFlushed(w.Context(), "", results)
		w.must(results[0].Err)
		for _, r := range b.entry().Ranges {
			if r.DataSize > objectBytes {
				w.Errorf("the object at offset %d has %d bytes", r.Base, r.DataSize)
			}
		}
		b.wantTiered(values(0, 0, 24))
	})
}

func TestALeaderRestartsItsLogOnlyWhenTheCustodianAllows(t *testing.T) {
	run(t, Settings{}, func(w *world) {
		first := w.broker(0, tieredConfig()).lead(0, false)
		first.produce(10)
		w.flush()
		first.resign()

		var allowed atomic.Bool
		w.m.o.MayRestart = func(*log.Log) bool { return allowed.Load() }
		behind := w.broker(0, tieredConfig())
		behind.produce(5)
		behind.lead(1, true)
		if pass(10 * time.Second); behind.log.LogEndOffset() != 5 {
			w.Fatal("the log has been restarted")
		}
		allowed.Store(true)
		if pass(10 * time.Second); behind.log.LocalStartOffset() != 10 || behind.status().Held {
			w.Fatalf("the log has not been restarted: %+v", behind.status())
		}
	})
}
