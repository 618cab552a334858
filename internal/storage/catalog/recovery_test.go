package catalog

import (
	"slices"
	"testing"
	"time"

	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

func TestARecoveryThatForgetsATopicDeletesNoneOfItsObjects(t *testing.T) {
	const afterRecovery = 10_000_000
	for name, forget := range map[string]func(*shard){
		"its creation": func(s *shard) { s.image = testImage{offset: afterRecovery} },
		"its tiering": func(s *shard) {
			s.image = testImage{offset: afterRecovery, tiered: map[protocol.TopicID]bool{orders.ID: false}}
		},
		"its tiering, which is switched on again": func(s *shard) {
			s.setTiered(false)
			s.pass(time.Second)
			s.setTiered(true)
			s.claim(2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withShard(t, func(t *testing.T, s *shard) {
				all := objects(1, 0, 0, 3)
				for i := range all {
					all[i].ID.Generation = 1
				}
				s.put(all...)
				s.do(Request{Op: Add, Claim: 1, Floor: 3, Ranges: all})
				must(t, prefix.Spare(t.Context(), s.bucket, 2))
				s.do(Request{Op: Trim, Claim: 1, Offset: 10})
				s.settle()
				if s.bucket.Bytes(nameOf(all[0])) != nil {
					t.Error("retention deletes nothing after a recovery")
				}

				forget(s)
				s.settle()
				s.settle()
				if s.bucket.Bytes(nameOf(all[1])) == nil || s.bucket.Bytes(nameOf(all[2])) == nil ||
					s.collector.Status().Sweep.Spared != 2 {
					t.Fatalf("the bucket has %q, and the sweep says %+v", s.bucket.Keys(""), s.collector.Status().Sweep)
				}
				must(t, s.bucket.Delete(t.Context(), s.bucket.Keys(prefix.SpareDir)))
				s.image = testImage{offset: afterRecovery + 1}
				s.settle()
				s.settle()
				s.wantObjects()
			})
		})
	}
}

func TestForgottenObjectsStayUntilTheOperatorGivesThemUp(t *testing.T) {
	// Each case loses the catalog's records after the first object, and returns the objects that then
	// hold the only copy of offsets 10 to 20, and those that are listed in the end.
	for name, history := range map[string]func(s *shard, lose func()) (forgotten, listed []object.Range){
		"a merged object outlives the listed one that it replaced": func(s *shard, lose func()) (_, _ []object.Range) {
			s.upload(1)
			old, merged := s.entry().Ranges, objects(1, 2, 0, 1)
			merged[0].Next = 20
			s.put(merged...)
			s.do(Request{Op: Replace, Claim: 1, Floor: 3, Old: []object.ID{old[0].ID, old[1].ID}, Ranges: merged})
			s.settle()
			lose()
			s.do(Request{Op: Trim, Claim: 2, Offset: 10}) // retention
			return merged, nil
		},
		"a leader that lacks the records uses their offsets again": func(s *shard, lose func()) (_, _ []object.Range) {
			forgotten := s.upload(1)
			lose()
			s.upload(2)
			return forgotten, s.entry().Ranges
		},
	} {
		t.Run(name, func(t *testing.T) {
			withShard(t, func(t *testing.T, s *shard) {
				s.upload(1)
				before := slices.Clone(s.log)
				forgotten, listed := history(s, func() {
					s.log, s.keep = before, true
					s.reload()
					s.claim(2)
				})
				s.settle()
				s.settle()
				s.wantObjects(slices.Concat(forgotten, listed)...)
				if got := s.collector.Status().Sweep; got.Spared != 1 {
					t.Errorf("the sweep says %+v", got)
				}
				s.keep = false
				s.settle()
				s.wantObjects(listed...)
			})
		})
	}
}

func TestDeletingATopicGivesUpItsForgottenObjects(t *testing.T) {
	withShard(t, func(t *testing.T, s *shard) {
		s.upload(1)
		s.put(objects(1, 1, 10, 1)...)
		s.keep, s.image = true, testImage{offset: 20}
		s.settle()
		s.settle()
		s.wantObjects()
	})
}
