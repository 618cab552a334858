package rewrite

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/object"
	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

var seeds = flag.Uint64("seeds", 30, "histories of TestHistoriesFollowTheModel")

var errInjected = errors.New("injected failure")

// history writes a random log, uploads it, and knows what a consumer may find in the bucket.
type history struct {
	*fixture
	random *rand.Rand
	keys   int

	next      protocol.Offset
	waiting   [][]byte // batches that are not uploaded
	open      map[protocol.ProducerID][]record
	committed map[protocol.Offset]record
	aborted   []segment.Aborted
	markers   map[protocol.ProducerID][]protocol.Offset
	// buriedMs is when the cleaned offset first passed a tombstone.
	buriedMs map[protocol.Offset]int64
}

func (h *history) write() {
	b := batch.NewBuilder()
	b.BaseOffset, b.Codec = h.next, batch.Codec(h.random.IntN(2))*batch.Snappy
	id := protocol.ProducerID(h.random.IntN(5) - 2)
	if id >= 0 {
		if len(h.open[id]) > 0 && h.random.IntN(2) == 0 {
			h.end(id)
			return
		}
		b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = id, 0, protocol.Sequence(h.next), true
	}
	for range 1 + h.random.IntN(4) {
		r := record{offset: h.next, timestamp: time.Now().UnixMilli(), key: strconv.Itoa(h.random.IntN(h.keys))}
		if h.next++; h.random.IntN(4) > 0 {
			r.value = fmt.Sprint("v", r.offset)
		}
		if b.Add(r.timestamp, []byte(r.key), valueOf(r.value)); id >= 0 {
			h.open[id] = append(h.open[id], r)
		} else {
			h.committed[r.offset] = r
		}
	}
	h.waiting = append(h.waiting, b.Build(nil))
}

func (h *history) end(id protocol.ProducerID) {
	b, m := batch.NewBuilder(), batch.Marker{Type: batch.MarkerType(h.random.IntN(2))}
	b.BaseOffset, b.ProducerID, b.ProducerEpoch, b.Transactional, b.Control = h.next, id, 0, true, true
	b.AddMarker(time.Now().UnixMilli(), m)
	if m.Type == batch.MarkerAbort {
		h.aborted = append(h.aborted, segment.Aborted{ProducerID: id, First: h.open[id][0].offset, Last: h.next})
	} else {
		for _, r := range h.open[id] {
			h.committed[r.offset] = r
		}
	}
	delete(h.open, id)
	h.waiting, h.markers[id] = append(h.waiting, b.Build(nil)), append(h.markers[id], h.next)
	h.next++
}

// uploadStable uploads at most so many batches below the last stable offset.
func (h *history) uploadStable(most int) {
	stable := h.next
	for _, records := range h.open {
		stable = min(stable, records[0].offset)
	}
	n := 0
	for header := new(batch.Header); n < min(most, len(h.waiting)); n++ {
		if must(h.t, batch.ParseHeader(h.waiting[n], header)); header.BaseOffset >= stable {
			break
		}
	}
	if n > 0 {
		h.upload(h.aborted, h.waiting[:n]...)
		h.waiting = h.waiting[n:]
	}
}

// check compares the bucket with the model. It runs after every commit, since a crash may follow any.
func (h *history) check() contents {
	h.t.Helper()
	got, nowMs := h.read(), time.Now().UnixMilli()
	present, lastRead := map[protocol.Offset]bool{}, map[string]record{}
	for _, r := range got.records {
		if h.committed[r.offset] != r {
			h.t.Fatalf("a consumer reads %+v, which was not committed", r)
		}
		present[r.offset], lastRead[r.key] = true, r
	}
	latest := map[string]record{}
	for _, r := range h.committed {
		if r.offset >= h.entry.End {
			continue
		}
		if known, ok := latest[r.key]; !ok || r.offset > known.offset {
			latest[r.key] = r
		}
		if _, ok := h.buriedMs[r.offset]; !ok && r.offset < h.entry.Cleaned {
			h.buriedMs[r.offset] = nowMs
		}
		if !present[r.offset] && (r.offset >= h.entry.Cleaned || r.timestamp > nowMs-h.config.MinCompactionLagMs) {
			h.t.Fatalf("%+v is gone too early; the cleaned offset is %d", r, h.entry.Cleaned)
		}
	}
	for key, want := range latest {
		switch last, ok := lastRead[key]; {
		case ok && last != want:
			h.t.Fatalf("key %s ends with %+v, want %+v", key, last, want)
		case !ok && (want.value != "" || nowMs < h.buriedMs[want.offset]+h.config.DeleteRetentionMs):
			h.t.Fatalf("%+v is lost", want)
		}
	}
	for id, offset := range got.open {
		if i, _ := slices.BinarySearch(h.markers[id], offset); h.markers[id][i] < h.entry.End {
			h.t.Fatalf("the batch at offset %d has lost its marker", offset)
		}
	}
	if f := got.footer; f != nil && (got.next != h.entry.End || f.LastEpoch != h.last.LastEpoch ||
		!bytes.Equal(f.Producers, h.last.Producers) || !slices.Equal(f.Epochs, h.last.Epochs)) {
		h.t.Fatalf("the last object, whose batches end at %d, has footer %+v, want %+v", got.next, f, h.last)
	}
	return got
}

func (h *history) run() {
	failing := true
	fail := func(oneIn int) error {
		if failing && h.random.IntN(oneIn) == 0 {
			return errInjected
		}
		return nil
	}
	h.options.Commit = func(old []object.ID, new []object.Range, cleaned protocol.Offset) error {
		if err := fail(12); err != nil {
			return err
		}
		must(h.t, h.commit(old, new, cleaned))
		h.check()
		return fail(12)
	}
	for range 25 {
		for range h.random.IntN(12) {
			h.write()
		}
		h.uploadStable(1 + h.random.IntN(12))
		time.Sleep(time.Duration(h.random.IntN(20)) * time.Second)
		h.bucket.Before(func(context.Context, buckettest.Call) error { return fail(80) })
		if _, err := h.step(); !errors.Is(err, errInjected) {
			must(h.t, err)
		}
		h.bucket.Before(nil)
	}
	failing = false
	for _, id := range slices.Sorted(maps.Keys(h.open)) {
		h.end(id)
	}
	h.uploadStable(len(h.waiting))
	h.config.MaxCompactionLagMs = max(h.config.MinCompactionLagMs, 1)
	for range 3 { // the topic is idle
		time.Sleep(time.Hour)
		h.settle()
	}
	seen := map[string]bool{}
	for _, r := range h.check().records {
		if r.value == "" || seen[r.key] {
			h.t.Fatalf("%+v has not been removed", r)
		}
		seen[r.key] = true
	}
}

func TestHistoriesFollowTheModel(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				h := history{
					fixture: newFixture(t), random: random, keys: 4 << random.IntN(5),
					open: map[protocol.ProducerID][]record{}, committed: map[protocol.Offset]record{},
					markers: map[protocol.ProducerID][]protocol.Offset{}, buriedMs: map[protocol.Offset]int64{},
				}
				h.config.MinCleanableRatio = random.Float64() * 0.7
				h.config.DeleteRetentionMs = 20_000 * random.Int64N(3)
				h.config.MinCompactionLagMs = 25_000 * random.Int64N(2)
				h.options.MapBytes, h.objectBytes = 4000*random.Int64N(2), 1<<(9+random.IntN(6))
				h.run()
			})
		})
	}
}
