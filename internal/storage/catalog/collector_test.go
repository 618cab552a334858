package catalog

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
)

func withShard(t *testing.T, test func(*testing.T, *shard)) {
	synctest.Test(t, func(t *testing.T) {
		s := newShard(t)
		s.claim(1)
		test(t, s)
	})
}

func (s *shard) wantStatus(garbage int, waiting Wait, err error) {
	s.t.Helper()
	got := s.collector.Status().Shards[0]
	if got.Garbage != garbage || got.Waiting != waiting || !errors.Is(got.Err, err) {
		s.t.Fatalf("status %+v, want %d objects that wait for %q, and error %v", got, garbage, waiting, err)
	}
}

func TestDeletionWaitsForTheJournalTheDelayAndTheOwner(t *testing.T) {
	withShard(t, func(t *testing.T, s *shard) {
		all := s.upload(3)
		s.journaled = s.end
		s.do(Request{Op: Trim, Claim: 1, Offset: 25})
		s.settle()
		s.wantStatus(2, WaitJournal, nil)

		s.journaled = s.end
		s.pass(testDelay - time.Second)
		s.wantStatus(2, WaitDelay, nil)
		s.reload() // a failover starts the delay again
		s.pass(testDelay - time.Second)
		s.wantStatus(2, WaitDelay, nil)

		s.foreign = true
		s.pass(time.Second)
		s.wantStatus(2, WaitStore, prefix.ErrForeign)
		down := errors.New("connection refused")
		s.foreign = false
		s.bucket.Fail(down)
		s.pass(failurePause)
		s.wantStatus(2, WaitStore, down)
		s.wantObjects(all...)

		s.bucket.Fail(nil)
		s.pass(failurePause)
		s.wantStatus(0, "", nil)
		s.wantObjects(all[2])
	})
}

func TestAHundredThousandObjectsAreDroppedInSteps(t *testing.T) {
	withShard(t, func(t *testing.T, s *shard) {
		s.upload(100_000)
		s.setTiered(false)
		s.collector.sweep.running = true // only the catalog finds them
		s.pass(testDelay)
		s.wantObjects()
		if e := s.entry(); e.Discarded != 1_000_000 || e.End != 0 || e.Claim != 2 {
			t.Errorf("%+v", e)
		}
	})
}

func TestAnOlderImageDropsNothing(t *testing.T) {
	withShard(t, func(t *testing.T, s *shard) {
		all := s.upload(2)
		s.image = testImage{offset: s.image.offset - 1}
		s.settle()
		s.wantObjects(all...)
		s.image.offset++
		s.settle()
		s.wantObjects()
	})
}

func TestALateClaimDoesNotListADeletedTopicsObjectsAgain(t *testing.T) {
	withShard(t, func(t *testing.T, s *shard) {
		s.upload(2)
		s.image = testImage{offset: 20}
		s.pass(time.Second)
		s.claim(1)
		s.reload()
		if e := s.entry(); len(e.Ranges) > 0 {
			t.Fatalf("%+v", e)
		}
		s.settle()
		s.wantObjects()
	})
}

func TestTheSweepDeletesOnlyWhatCannotBeNeeded(t *testing.T) {
	withShard(t, func(t *testing.T, s *shard) {
		s.claim(2)
		listed := s.upload(3)
		of := func(generation, claim int32, sequence int64) object.Range {
			return object.Range{ID: object.ID{Generation: generation, Claim: claim, Sequence: sequence}, Base: 10}
		}
		orphans := []object.Range{of(1, 7, 0), of(2, 1, 9), of(2, 2, 2)}
		kept := []object.Range{of(2, 2, 3), of(3, 1, 0), of(2, 3, 0), objects(1, 0, 30, 1)[0]}
		s.put(slices.Concat(orphans, kept)...)
		s.settle()
		s.wantObjects(slices.Concat(listed, kept)...)
		if got, lists := s.collector.Status().Sweep, s.bucket.Count(bucket.OpList); got.Spared != 2 || lists != 2 {
			t.Errorf("%+v after %d lists", got, lists)
		}

		s.put(orphans[1]) // its PUT lands after its deletion
		s.settle()
		s.wantObjects(slices.Concat(listed, kept)...)
	})
}

func TestTheSweepSparesWhatALostCatalogListed(t *testing.T) {
	withShard(t, func(t *testing.T, s *shard) {
		old := s.upload(1)
		before := slices.Clone(s.log)
		merged := objects(1, 1, 0, 1)
		s.put(merged...)
		s.do(Request{Op: Replace, Claim: 1, Floor: 2, Old: []object.ID{old[0].ID}, Ranges: merged})
		s.settle()
		for _, s.log = range [][]loggedRecord{before, nil} {
			s.reload()
			s.settle()
			s.claim(2)
			s.settle()
			s.wantObjects(merged...)
		}
	})
}

func TestTheSweepDeletesTheObjectsOfAnUnknownTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShard(t)
		s.image.tiered = nil
		s.put(objects(5, 0, 0, 3)...)
		s.bucket.Set("objects/notes.txt", nil)
		s.settle()
		if got := s.bucket.Keys(""); !slices.Equal(got, []string{"objects/notes.txt"}) {
			t.Errorf("%q", got)
		}
	})
}

func TestAClaimAfterTieringWasOffEmptiesTheEntry(t *testing.T) {
	withShard(t, func(t *testing.T, s *shard) {
		end := s.upload(3)[2].Next
		claim := Request{Op: Claim, LeaderEpoch: 1, Activation: 1}
		if e := s.do(claim); e.End != 0 || len(e.Ranges) != 0 || e.Discarded != end {
			t.Fatalf("entry %+v", e)
		}
		kept := s.upload(1)
		s.reload()
		s.do(claim)
		s.claim(1) // by an older image
		if e := s.do(claim); !slices.Equal(e.Ranges, kept) {
			t.Fatalf("entry %+v", e)
		}
		s.journaled = s.end
		s.settle()
		s.wantObjects(kept...)
	})
}

func TestTheSweepSparesEarlierGenerationsUntilTheOperatorLetsThemGo(t *testing.T) {
	withShard(t, func(t *testing.T, s *shard) {
		listed, earlier := s.upload(2), object.Range{ID: object.ID{Generation: 1, Claim: 1}}
		s.put(earlier)
		must(t, prefix.Spare(t.Context(), s.bucket, 2))
		s.settle()
		if s.bucket.Bytes(nameOf(earlier)) == nil || s.collector.Status().Sweep.Spared != 1 {
			t.Fatalf("the bucket has %q", s.bucket.Keys(""))
		}
		must(t, s.bucket.Delete(t.Context(), s.bucket.Keys(prefix.SpareDir)))
		s.settle()
		s.wantObjects(listed...)
	})
}
