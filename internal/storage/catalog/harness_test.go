package catalog

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"ottla/group/runtime"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/log/timeline"
	"ottla/protocol"
)

var orders = protocol.TopicIDPartition{ID: protocol.TopicID{1}, Partition: 3}

const testDelay = 10 * time.Minute

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// objects returns n consecutive objects of ten offsets each.
func objects(claim int32, sequence int64, base protocol.Offset, n int) []object.Range {
	ranges := make([]object.Range, n)
	for i := range ranges {
		ranges[i] = object.Range{
			ID: object.ID{Generation: 2, Claim: claim, Sequence: sequence + int64(i)}, Base: base, Next: base + 10,
			DataSize: 100, MaxTimestamp: 7, UploadedMs: 8, TombstonesDueMs: 9, FooterSize: 20, LastEpoch: 4,
		}
		base += 10
	}
	return ranges
}

func nameOf(r object.Range) string { return object.Key(orders, r.ID, r.Base) }

func equalEntries(a, b Entry) bool {
	return slices.Equal(putHeader(nil, &a), putHeader(nil, &b)) && slices.Equal(a.Ranges, b.Ranges) &&
		slices.Equal(a.Damage, b.Damage)
}

type loggedRecord struct {
	runtime.Record
	at protocol.Offset
}

// testImage implements Metadata. A topic that it lacks is deleted.
type testImage struct {
	offset protocol.Offset
	tiered map[protocol.TopicID]bool
}

func (i testImage) Offset() protocol.Offset { return i.offset }
func (i testImage) Shards() int             { return 1 }

func (i testImage) Topic(id protocol.TopicID) (exists, tiered bool) {
	tiered, exists = i.tiered[id]
	return exists, tiered
}

// shard hosts one machine and its collector on a single goroutine, as a simulator does.
type shard struct {
	t       testing.TB
	log     []loggedRecord
	end     protocol.Offset
	machine *Machine

	bucket    *buckettest.Memory
	image     testImage
	journaled protocol.Offset
	foreign   bool // another cluster has taken the store
	keep      bool // ottla.storage.keep.unlisted
	collector *Collector
}

func newShard(t testing.TB) *shard {
	s := &shard{
		t: t, bucket: buckettest.NewMemory(), journaled: math.MaxInt64,
		image: testImage{offset: 10, tiered: map[protocol.TopicID]bool{orders.ID: true}},
	}
	s.collector = NewCollector(CollectorOptions{
		Host: s, Bucket: s.bucket, Owner: s, Metadata: func() Metadata { return s.image },
		Journaled: func(int32) protocol.Offset { return s.journaled }, Delay: func() time.Duration { return testDelay },
		KeepUnlisted: func() bool { return s.keep },
		Go:           func(job func()) { job() }, Logger: slog.New(slog.DiscardHandler),
	})
	s.reload()
	return s
}

func (s *shard) reload() {
	s.machine = NewMachine(timeline.New())
	for _, r := range s.log {
		must(s.t, s.machine.Apply(r.at, r.Record))
	}
	s.machine.Replayed()
}

// compact removes those records that the cleaner may remove and that chosen picks.
func (s *shard) compact(chosen func() bool) {
	latest, kept := map[string]protocol.Offset{}, map[string]bool{}
	for _, r := range s.log {
		latest[string(r.Key)] = r.at
	}
	s.log = slices.DeleteFunc(s.log, func(r loggedRecord) bool {
		key := string(r.Key)
		remove := (r.at < latest[key] || r.Value == nil && !kept[key]) && chosen()
		kept[key] = kept[key] || !remove
		return remove
	})
}

func (s *shard) Generation(context.Context) (prefix.Generation, error) { return 2, nil }

func (s *shard) Confirm(context.Context) (prefix.Generation, error) {
	if s.foreign {
		return 0, prefix.ErrForeign
	}
	return 2, nil
}

func (s *shard) Led() []int32 { return []int32{0} }

func (s *shard) Write(_ context.Context, _ int32, decide func(*Machine) []runtime.Record) error {
	size := 0
	for _, r := range decide(s.machine) {
		must(s.t, s.machine.Apply(s.end, r))
		s.log, s.end = append(s.log, loggedRecord{r, s.end}), s.end+1
		size += len(r.Key) + len(r.Value) + 32
	}
	if size > 1_000_000 {
		s.t.Fatalf("a decision has %d bytes", size)
	}
	return nil
}

func (s *shard) try(r Request) (Entry, error) {
	var p page
	r.Partition = orders
	must(s.t, s.Write(context.Background(), 0, answer(r, &p)))
	return p.entry, p.err
}

func (s *shard) do(r Request) Entry {
	s.t.Helper()
	e, err := s.try(r)
	must(s.t, err)
	return e
}

func (s *shard) entry() Entry { return s.do(Request{Op: Describe}) }

func (s *shard) claim(epoch protocol.LeaderEpoch) Entry {
	return s.do(Request{Op: Claim, LeaderEpoch: epoch, MetadataOffset: s.image.offset})
}

func (s *shard) put(ranges ...object.Range) {
	for _, r := range ranges {
		s.bucket.Set(nameOf(r), []byte{1})
	}
}

// upload stores and adds n objects with the current claim.
func (s *shard) upload(n int) []object.Range {
	e := s.entry()
	ranges := objects(e.Claim, e.Floor, e.End, n)
	s.put(ranges...)
	for step := range slices.Chunk(ranges, MaxObjects) {
		s.do(Request{Op: Add, Claim: e.Claim, Floor: step[len(step)-1].ID.Sequence + 1, Ranges: step})
	}
	return ranges
}

// pass runs the collector now and after some time. It needs a synctest bubble.
func (s *shard) pass(d time.Duration) {
	s.collector.Step(time.Now())
	time.Sleep(d)
	s.collector.Step(time.Now())
}

// settle lets a sweep happen, and the deletion of what it finds.
func (s *shard) settle() {
	s.pass(time.Hour)
	s.pass(testDelay)
	s.pass(time.Second)
}

func (s *shard) wantObjects(ranges ...object.Range) {
	s.t.Helper()
	want := map[string]bool{}
	for _, r := range ranges {
		want[nameOf(r)] = true
	}
	if got, want := s.bucket.Keys(""), slices.Sorted(maps.Keys(want)); !slices.Equal(got, want) {
		s.t.Fatalf("the bucket has %d objects, want %d:\n%.2000q\n%.2000q", len(got), len(want),
			got[:min(len(got), 20)], want[:min(len(want), 20)])
	}
}
