package catalog

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"ottla/group/runtime"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/log/timeline"
	"ottla/protocol"
)

// Replay reads the records of one partition of Topic without a running broker.
type Replay struct{ m *Machine }

// NewReplay returns a replay of no records.
func NewReplay() *Replay { return &Replay{NewMachine(timeline.New())} }

// Apply takes the next record. A nil value is a tombstone. It must not follow Entries or Records.
func (r *Replay) Apply(at protocol.Offset, record runtime.Record) error {
	if err := r.m.Apply(at, record); err != nil {
		return fmt.Errorf("record %d of %s: %w", at, Topic, err)
	}
	return nil
}

// ApplyBatch is Apply for each record of a batch.
func (r *Replay) ApplyBatch(b []byte) error { return runtime.EachRecord(b, r.Apply) }

func (r *Replay) finish() {
	if r.m.replayed != nil {
		r.m.Replayed()
	}
}

// Do implements Service, so that Relist can complete the entries. It must not follow Forget.
func (r *Replay) Do(_ context.Context, request Request) (Entry, error) {
	r.finish()
	records, e, err := r.m.Decide(request)
	for _, record := range records {
		err = cmp.Or(err, r.m.Apply(r.m.end.Get(), record))
	}
	return e, err
}

// Put adds an entry from a backup, and makes garbage of those given objects that the entry lacks.
func (r *Replay) Put(p protocol.TopicIDPartition, e Entry, objects []bucket.Info) {
	r.finish()
	r.m.entries.Set(p, state{Entry: e})
	for _, info := range objects {
		if _, id, base, ok := object.ParseKey(info.Key); ok && e.Lacks(info) {
			r.m.addGarbage(objectKey{p, id, base})
		}
	}
}

// Entries returns the entries. It fails if records are missing.
func (r *Replay) Entries() (map[protocol.TopicIDPartition]Entry, error) {
	r.finish()
	if bad := r.m.partitions(func(_ protocol.TopicIDPartition, s *state) bool { return s.corrupt }); len(bad) > 0 {
		return nil, fmt.Errorf("%s: %w", describePartition(bad[0]), ErrCorrupt)
	}
	entries := map[protocol.TopicIDPartition]Entry{}
	for p, s := range r.m.entries.All() {
		s.Ranges = slices.Clip(s.Ranges)
		entries[p] = s.Entry
	}
	return entries, nil
}

// Records returns the records with which a restored cluster starts the partition, in batches of any size.
// They hold the same objects and garbage. Each claim is fenced, and each MetadataOffset is 0, because the
// new cluster's metadata log has other offsets. An unfinished initial upload ends where it is, because no
// replica can begin it again. The caller has checked that Entries succeeds.
func (r *Replay) Records() (records []runtime.Record) {
	r.finish()
	for _, p := range r.m.partitions(func(protocol.TopicIDPartition, *state) bool { return true }) {
		s, _ := r.m.entries.Get(p)
		for i := range s.Ranges {
			records = append(records, listedRecord(p, s.series, &s.Ranges[i]))
		}
		s.fence()
		s.MetadataOffset, s.InitialEnd = 0, min(s.InitialEnd, s.End)
		records = append(records, entryRecord(p, &s))
	}
	for _, k := range r.m.garbageBelow(math.MaxInt64) {
		records = append(records, garbageRecord(k))
	}
	return records
}

// Forget leaves an entry out of Records, so that its objects are unlisted and not garbage. It must follow
// Entries or Do.
func (r *Replay) Forget(p protocol.TopicIDPartition) { r.m.entries.Delete(p) }

// ForgetCorrupt leaves the corrupt entries out of Entries and Records, and reports whether there were any.
func (r *Replay) ForgetCorrupt() bool {
	r.finish()
	corrupt := r.m.partitions(func(_ protocol.TopicIDPartition, s *state) bool { return s.corrupt })
	for _, p := range corrupt {
		r.Forget(p)
	}
	return len(corrupt) > 0
}
