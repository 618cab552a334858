package archive

// This file has a model of a cluster that is backed up.

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

const testRetention = 10 * time.Minute

// testLog has one record in each batch.
type testLog struct {
	start, end protocol.Offset
	batches    map[protocol.Offset][]byte
	entry      *catalog.Entry
	history    int64 // a chain continues only within one
}

func (l *testLog) read(from, next protocol.Offset) (all []byte) {
	for o := from; o < next; o++ {
		all = append(all, l.batches[o]...)
	}
	return all
}

type contents = map[protocol.TopicIDPartition][]byte

type world struct {
	*testing.T
	random     *rand.Rand
	store      *buckettest.Memory
	generation prefix.Generation
	series     *Series
	keeper     *Keeper
	policy     Policy
	skew       time.Duration // of the time of day

	logs    map[protocol.TopicIDPartition]*testLog
	counter int64
	garbage []string
	moments map[int64]contents // by time, also those whose Append has failed
}

func inWorld(t *testing.T, seed uint64, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			T: t, random: rand.New(rand.NewPCG(seed, 0)), store: buckettest.NewMemory(), generation: 1,
			policy: Policy{Retention: testRetention, Enabled: true},
			logs:   map[protocol.TopicIDPartition]*testLog{}, moments: map[int64]contents{},
		}
		w.keeper = NewKeeper(w.store, func() bool { return w.policy.Enabled })
		w.must(w.resume())
		test(w)
	})
}

func (w *world) Generation(context.Context) (prefix.Generation, error) { return w.generation, nil }
func (w *world) Confirm(context.Context) (prefix.Generation, error)    { return w.generation, nil }

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) resume() error {
	s, err := Resume(w.Context(), Options{Bucket: w.store, Owner: w})
	if err == nil {
		w.series = s
	}
	return err
}

func (w *world) create(tiered bool) protocol.TopicIDPartition {
	w.counter++
	p := protocol.TopicIDPartition{ID: protocol.TopicID{byte(w.counter), byte(w.counter >> 8), 1}}
	w.logs[p] = &testLog{batches: map[protocol.Offset][]byte{}}
	if tiered {
		w.logs[p].entry = &catalog.Entry{}
	}
	return p
}

func (w *world) produce(p protocol.TopicIDPartition) {
	l, b := w.logs[p], batch.NewBuilder()
	w.counter++
	b.Add(w.counter, nil, fmt.Appendf(nil, "%v %d", p.ID, w.counter))
	l.batches[l.end] = b.Build(nil)
	batch.Place(l.batches[l.end], l.end, 0)
	l.end++
}

func (w *world) putRange(p protocol.TopicIDPartition, from, next protocol.Offset) object.Range {
	writer := object.NewReplacement(p, from)
	defer writer.Close()
	w.must(writer.Append(w.logs[p].read(from, next)))
	w.counter++
	f, err := writer.FinishReplacement(object.Footer{
		Range:  object.Range{ID: object.ID{Generation: 1, Claim: 1, Sequence: w.counter}, Next: next},
		Epochs: []checkpoint.Epoch{{}},
	})
	w.must(err)
	reliable, key := buckettest.NewMemory(), object.Key(p, f.ID, f.Base)
	w.must(writer.Put(w.Context(), reliable))
	w.store.Set(key, reliable.Bytes(key))
	return f.Range
}

// edit changes the entry of a tiered partition, and makes garbage of the objects that leave it.
func (w *world) edit(p protocol.TopicIDPartition, change func(*testLog, *catalog.Entry)) {
	l := w.logs[p]
	if l.entry == nil {
		return
	}
	e := *l.entry
	e.Ranges = slices.Clone(e.Ranges)
	change(l, &e)
	for _, r := range l.entry.Ranges {
		if !slices.Contains(e.Ranges, r) {
			w.garbage = append(w.garbage, object.Key(p, r.ID, r.Base))
		}
	}
	l.entry = &e
}

func (w *world) upload(p protocol.TopicIDPartition) {
	w.edit(p, func(l *testLog, e *catalog.Entry) {
		if e.End < l.end {
			e.Ranges = append(e.Ranges, w.putRange(p, e.End, l.end))
			e.End = l.end
		}
	})
}

func (w *world) merge(p protocol.TopicIDPartition) {
	w.edit(p, func(_ *testLog, e *catalog.Entry) {
		if first := len(e.Ranges) - 2; first >= 0 {
			e.Ranges = append(e.Ranges[:first], w.putRange(p, e.Ranges[first].Base, e.End))
		}
	})
}

func (w *world) compact(p protocol.TopicIDPartition) {
	if l := w.logs[p]; l.entry == nil {
		delete(l.batches, l.start+protocol.Offset(w.random.Int64N(int64(l.end-l.start)+1)))
		l.history++
	}
	w.edit(p, func(l *testLog, e *catalog.Entry) {
		if len(e.Ranges) > 0 {
			r := &e.Ranges[w.random.IntN(len(e.Ranges))]
			delete(l.batches, r.Base+protocol.Offset(w.random.Int64N(int64(r.Next-r.Base))))
			*r = w.putRange(p, r.Base, r.Next)
			e.Cleaned = max(e.Cleaned, r.Next)
		}
	})
}

func (w *world) trim(p protocol.TopicIDPartition, start protocol.Offset) {
	w.logs[p].start = start
	w.edit(p, func(_ *testLog, e *catalog.Entry) {
		e.Start, e.End = start, max(e.End, start)
		e.Ranges = slices.DeleteFunc(e.Ranges, func(r object.Range) bool { return r.Next <= start })
	})
}

func (w *world) remove(p protocol.TopicIDPartition) {
	w.trim(p, w.logs[p].end)
	delete(w.logs, p)
}

// round does the work of the leaders and the coordinator.
func (w *world) round(s *Series, isMoment bool) error {
	time.Sleep(10 * time.Second)
	state, want := s.State(), contents{}
	step := Step{Time: time.Now().Add(w.skew), IsMoment: isMoment, Image: image.Empty(), Changed: Positions{}}
	packs := NewPackWriter(w.store, state.Next)
	for p, l := range w.logs {
		want[p] = l.read(l.start, l.end)
		old, exists := state.Positions[p]
		// Bytes tells the histories of a log apart, as leader epochs do.
		next := Position{Chain: old.Chain, Start: l.start, End: l.end, Entry: l.entry, Bytes: l.history}
		from := max(old.End, next.firstInPacks())
		if !exists || old.Broken || old.Bytes != l.history {
			next.Chain, from = state.Next, next.firstInPacks()
		}
		if from < l.end {
			w.must(packs.Add(w.Context(), Run{p, next.Chain, from, l.end, l.entry != nil}, l.read(from, l.end)))
		}
		if !reflect.DeepEqual(old, next) {
			step.Changed[p] = next
		}
	}
	for p := range state.Positions {
		if w.logs[p] == nil {
			step.Removed = append(step.Removed, p)
		}
	}
	w.moments[step.Time.UnixMilli()] = want
	var err error
	step.Packs, err = packs.Finish(w.Context())
	if err != nil {
		return err
	}
	return s.Append(w.Context(), step)
}

func (w *world) maintain(s *Series) error {
	_, err := s.Maintain(w.Context(), w.policy)
	return err
}

// collect does the work of the catalog's collector.
func (w *world) collect() error {
	needed, err := w.keeper.Needed(w.Context(), w.garbage)
	for i, stays := range slices.Backward(needed) {
		if !stays {
			w.store.Remove(w.garbage[i])
			w.garbage = slices.Delete(w.garbage, i, i+1)
		}
	}
	return err
}

// run lets a healthy cluster run for a while, in which it produces to the given partitions.
func (w *world) run(d time.Duration, active ...protocol.TopicIDPartition) {
	w.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		for _, p := range active {
			w.produce(p)
		}
		w.must(w.round(w.series, true))
		w.must(w.maintain(w.series))
		w.must(w.collect())
	}
}

func (w *world) open() *Archive {
	w.Helper()
	a, err := Open(w.Context(), w.store)
	w.must(err)
	return a
}

func (w *world) newest() *Moment {
	w.Helper()
	m, err := w.open().Newest(w.Context())
	w.must(err)
	return m
}

func (w *world) checkMoment(m *Moment) {
	w.Helper()
	got, from := contents{}, map[protocol.TopicIDPartition]protocol.Offset{}
	for p := range m.Positions {
		got[p], from[p] = nil, 0
	}
	w.must(m.Replay(w.Context(), from, func(p protocol.TopicIDPartition, batches []byte) error {
		got[p] = append(got[p], batches...)
		return nil
	}))
	if !maps.EqualFunc(got, w.moments[m.Time.UnixMilli()], bytes.Equal) {
		w.Fatalf("moment %d differs from what the cluster had", m.ID)
	}
	_, err := m.Metadata(w.Context())
	w.must(err)
}

// checkEntry requires an entry that a restored catalog can use.
func (w *world) checkEntry(p protocol.TopicIDPartition, position Position) {
	e := position.Entry
	next := e.Start
	for i, r := range e.Ranges {
		if r.Base > next || (i > 0 && r.Base < next) || w.store.Bytes(object.Key(p, r.ID, r.Base)) == nil {
			w.Fatalf("object %d does not fit, or is missing: %+v", i, e)
		}
		next = r.Next
	}
	if next != e.End || e.End > position.End || e.Start > position.Start {
		w.Fatalf("%+v does not fit %+v", e, position)
	}
}

func (w *world) checkAll() {
	w.Helper()
	a := w.open()
	for _, s := range a.ledger.steps {
		if !s.isMoment {
			continue
		}
		m, err := a.ByID(w.Context(), s.id)
		w.must(err)
		w.checkMoment(m)
		for p, position := range m.Positions {
			if position.Entry != nil {
				w.checkEntry(p, position)
			}
		}
	}
}

func (w *world) wantKeys(keyPrefix string, n int) {
	w.Helper()
	if keys := w.store.Keys(keyPrefix); len(keys) != n {
		w.Fatalf("want %d objects under %q, got %v", n, keyPrefix, keys)
	}
}
