package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

const testLoss = 50 // a metadata offset

// failingService fails after some requests.
type failingService struct {
	shard *shard
	left  int
}

func (f *failingService) Do(_ context.Context, r Request) (Entry, error) {
	if f.left--; f.left < 0 {
		return Entry{}, context.DeadlineExceeded
	}
	return f.shard.try(r)
}

// epochsOf makes leader epochs from pairs of an epoch and its start.
func epochsOf(pairs ...int) (epochs []checkpoint.Epoch) {
	for pair := range slices.Chunk(pairs, 2) {
		epochs = append(epochs, checkpoint.Epoch{Epoch: protocol.LeaderEpoch(pair[0]), Start: protocol.Offset(pair[1])})
	}
	return epochs
}

// store puts a real object into the bucket. Its sequence is its only name in the tests. The default history has
// leader epoch 1 throughout.
func (s *shard) store(claim int32, sequence int64, base, next protocol.Offset, epochs ...int) object.Range {
	if epochs == nil {
		epochs = []int{1, 0}
	}
	id := object.ID{Generation: 2, Claim: claim, Sequence: sequence}
	if slices.Max(epochs) >= 1_000_000 || sequence >= 900_000 { // of a cluster that was restored from this one
		id.Generation = 3
	}
	w, err := object.NewWriter(orders, base, nil)
	must(s.t, err)
	defer w.Close()
	f, err := w.Finish(object.Meta{ID: id, Next: next, Epochs: epochsOf(epochs...)})
	must(s.t, err, w.Put(context.Background(), s.bucket))
	return f.Range
}

func (s *shard) add(ranges ...object.Range) []object.Range {
	s.do(Request{Op: Add, Claim: 1, Ranges: ranges})
	return ranges
}

func (s *shard) remove(ranges ...object.Range) {
	for _, r := range ranges {
		s.bucket.Remove(nameOf(r))
	}
}

func (s *shard) relist(service Service, ev Evidence) (Entry, error) {
	ctx := context.Background()
	claim := Request{Op: Claim, Partition: orders, LeaderEpoch: 9, MetadataOffset: testLoss}
	return Relist(ctx, service, s.bucket, claim, func(*Entry) (Evidence, error) {
		ev.MaxEpoch = 500_000
		err := s.bucket.List(ctx, object.KeyPrefix, func(info bucket.Info) error {
			ev.Objects = append(ev.Objects, info)
			return nil
		})
		return ev, err
	})
}

// outline shows an entry's start, its objects by sequence, and the garbage that the bucket has.
func (s *shard) outline() string {
	e := s.entry()
	words := []string{fmt.Sprint("from ", e.Start, ":")}
	for _, r := range e.Ranges {
		if r.ID.Generation == 0 {
			words = append(words, fmt.Sprintf("lost(%d-%d)", r.Base, r.Next))
		} else {
			words = append(words, fmt.Sprint(r.ID.Sequence))
		}
	}
	for _, k := range s.machine.garbageBelow(s.end) {
		if s.bucket.Bytes(object.Key(orders, k.id, k.base)) != nil {
			words = append(words, fmt.Sprint("-", k.id.Sequence))
		}
	}
	return strings.Join(words, " ")
}

func TestAnEntryIsListedAgainFromTheStore(t *testing.T) {
	for name, c := range map[string]struct {
		history func(s *shard, ev *Evidence)
		want    string
	}{
		"later uploads": {func(s *shard, _ *Evidence) {
			s.add(s.store(1, 1, 0, 10))
			s.store(1, 2, 10, 20)
			s.store(4, 3, 20, 30, 1, 0, 2, 25)
		}, "from 0: 1 2 3"},
		"a compaction and a merge": {func(s *shard, _ *Evidence) {
			s.remove(s.add(s.store(1, 1, 0, 10), s.store(1, 2, 10, 20), s.store(1, 3, 20, 30))[0])
			s.store(1, 4, 30, 40)
			s.store(2, 5, 0, 10)
			s.store(2, 6, 20, 40)
		}, "from 0: 5 2 6 -3 -4"},
		"a deposed leader's upload": {func(s *shard, _ *Evidence) {
			s.store(1, 1, 0, 10)
			s.store(1, 2, 10, 20)
			s.store(1, 3, 20, 30)
			s.store(2, 4, 10, 20, 1, 0, 2, 15)
		}, "from 0: 1 4"},
		"a deposed leader's longer upload of the same records": {func(s *shard, _ *Evidence) {
			s.store(1, 1, 0, 20)
			s.store(2, 2, 0, 10)
		}, "from 0: 1 -2"},
		"a log that has used the offsets again": {func(s *shard, ev *Evidence) {
			s.store(1, 1, 0, 10)
			s.store(1, 2, 10, 20)
			ev.Logs = []Log{{End: 12, Epochs: epochsOf(1, 0, 2, 10)}}
		}, "from 0: 1"},
		"a stale log that diverges": {func(s *shard, ev *Evidence) {
			s.store(2, 1, 0, 20, 1, 0, 3, 10)
			ev.Logs = []Log{{End: 12, Epochs: epochsOf(1, 0, 2, 10)}}
		}, "from 0: 1"},
		"a log that serves clients": {func(s *shard, ev *Evidence) {
			s.store(1, 1, 0, 10)
			s.store(1, 2, 10, 20)
			ev.Logs = []Log{{End: 12, Epochs: epochsOf(1, 0), Serving: true}}
		}, "from 0: 1"},
		"another replica's initial upload": {func(s *shard, ev *Evidence) {
			s.store(1, 1, 0, 10)
			ev.Logs = []Log{{End: 12, Epochs: epochsOf(1, 0), Initial: true}}
		}, "from 0:"},
		"deleted records": {func(s *shard, ev *Evidence) {
			s.store(1, 1, 0, 10)
			s.store(1, 2, 10, 20)
			ev.Logs = []Log{{DeletedBelow: 15}}
		}, "from 15: 2 -1"},
		"everything has expired": {func(s *shard, ev *Evidence) {
			s.remove(s.add(s.store(1, 1, 0, 10))...)
			ev.Copies = []Entry{{Start: 40, End: 40}}
		}, "from 40:"},
		"expired objects without a journal": {func(s *shard, _ *Evidence) {
			s.remove(s.add(s.store(1, 1, 0, 10))...)
			s.store(1, 4, 30, 40, 1, 20)
			s.store(1, 3, 20, 30)
		}, "from 20: 3 4"},
		"garbage": {func(s *shard, _ *Evidence) {
			s.add(s.store(1, 1, 0, 10))
			s.claim(1)
			s.do(Request{Op: Reset, Claim: 2})
		}, "from 0: -1"},
		"lost objects": {func(s *shard, ev *Evidence) {
			s.store(1, 2, 10, 20)
			s.store(1, 4, 30, 40)
			last := s.store(1, 5, 40, 50)
			s.remove(last)
			ev.Copies = []Entry{{End: 50, Ranges: []object.Range{last}}}
		}, "from 0: lost(0-10) 2 lost(20-30) 4 5"},
		"a lost compacted object, whose source has a value without its tombstone": {func(s *shard, ev *Evidence) {
			s.add(s.store(1, 1, 0, 10))
			later := []object.Range{s.store(1, 3, 0, 10), s.store(1, 4, 10, 20)}
			s.remove(later[0])
			ev.Copies = []Entry{{End: 20, Cleaned: 20, Ranges: later}}
		}, "from 0: 3 4"},
		"a replacement of only a part": {func(s *shard, _ *Evidence) {
			s.add(s.store(1, 1, 0, 20))
			s.store(2, 2, 0, 10)
		}, "from 0: 1 -2"},
		"another cluster's merge and records": {func(s *shard, _ *Evidence) {
			s.remove(s.add(s.store(1, 1, 0, 10), s.store(1, 2, 10, 20))...)
			s.store(3, 900_000, 0, 20)
			s.store(3, 900_001, 20, 30, 1, 0, 1_000_001, 20)
		}, "from 0: 900000"},
		"a corrupt entry": {func(s *shard, _ *Evidence) {
			s.add(s.store(1, 1, 0, 10), s.store(1, 2, 10, 20))
			s.remove(s.add(s.store(1, 3, 20, 30))...)
			s.log = slices.Delete(s.log, 1, 2)
			s.reload()
		}, "from 0: 1 2 lost(20-30)"},
	} {
		t.Run(name, func(t *testing.T) {
			for left := 0; ; left++ { // the first attempt is cut short at each request in turn
				s, ev := newShard(t), Evidence{}
				s.claim(1)
				c.history(s, &ev)
				_, cut := s.relist(&failingService{s, left}, ev)
				if cut != nil {
					if e, err := s.try(Request{Op: Describe}); !errors.Is(cut, context.DeadlineExceeded) ||
						err == nil && e.MetadataOffset >= testLoss {
						t.Fatalf("after %d requests: %v, entry %+v", left, cut, e)
					}
					s.reload()
					_, err := s.relist(&failingService{s, 99}, ev)
					must(t, err)
				}
				live := s.entry()
				s.reload()
				got, want := s.outline(), c.want
				if cut != nil { // it may keep more
					got, want = strings.Split(got, " -")[0], strings.Split(want, " -")[0]
				}
				if got != want || !equalEntries(live, s.entry()) {
					t.Fatalf("cut after %d requests: %q, want %q", left, got, want)
				}
				if cut == nil {
					return
				}
			}
		})
	}
}

func TestALargeCorruptEntryIsListedAgainAboveTheForgottenClaims(t *testing.T) {
	s := newShard(t)
	s.claim(1)
	const n = 2*stepSize + 5
	for i := range protocol.Offset(n) {
		s.add(s.store(1, int64(i), i, i+1))
	}
	s.store(7, 0, n, n+1)
	s.log = slices.Delete(s.log, 1, 2)
	s.reload()
	e, err := s.relist(&failingService{s, 99}, Evidence{})
	must(t, err)
	if s.reload(); len(e.Ranges) != n+1 || e.Claim <= 7 || !equalEntries(e, s.entry()) {
		t.Errorf("%d objects, claim %d", len(e.Ranges), e.Claim)
	}
}

func TestReleaseDeletesSparedObjectsButNoneThatALeaderMayListAgain(t *testing.T) {
	withShard(t, func(t *testing.T, s *shard) {
		listed := s.add(s.store(1, 1, 0, 10))
		other := s.store(1, 2, 10, 20, 0, 0)
		s.collector.o.Loss = func() protocol.Offset { return testLoss }
		if kept, err := s.collector.Release(); kept != 1 || err != nil {
			t.Fatalf("it keeps %d objects: %v", kept, err)
		}
		_, err := s.relist(&failingService{s, 99}, Evidence{})
		must(t, err)
		s.settle()
		s.wantObjects(listed[0], other)
		_, err = s.collector.Release()
		must(t, err)
		s.settle()
		s.wantObjects(listed...)
	})
}
