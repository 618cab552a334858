package catalog

import (
	"testing"
	"time"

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
