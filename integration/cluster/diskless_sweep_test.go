package cluster

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/admin"
)

func TestSharedObjectsGoOnceEveryReplicaKnowsThatTheyAreTiered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3, "ottla.diskless.sweep.interval.ms", "2000", "ottla.storage.delete.delay.ms", "0")
		r.createDiskless("t", 1)
		r.createDiskless("idle", 1)
		r.writeValues("t", 0, "a", "b")
		expect := func(objects int) *admin.StorageStatus {
			t.Helper()
			time.Sleep(20 * time.Second)
			s, err := admin.DescribeStorage(t.Context(), r.all.client(t), "")
			r.check(err)
			if got := r.sharedObjects(); len(got) != objects {
				t.Fatalf("the store has %v, want %d objects; warnings: %q", got, objects, s.Warnings)
			}
			return s
		}
		s := expect(1)
		if c := s.TopicCosts; len(c) != 1 || !c[0].Diskless || c[0].Racks != 3 || c[0].DisklessUSD <= c[0].ReplicatedUSD {
			t.Errorf("the costs are %+v, want a topic that is too small to be diskless", c)
		}

		closeNode(t, r.nodes[2].Node)
		_, err := admin.FlushStorage(t.Context(), r.all.client(t), "t")
		r.check(err)
		namesBroker := func(warning string) bool { return strings.Contains(warning, "broker 3 may need them") }
		if s = expect(1); !slices.ContainsFunc(s.Warnings, namesBroker) {
			t.Errorf("the warnings %q do not say what the sweep waits for", s.Warnings)
		}

		r.restart(2)
		if s = expect(0); len(s.Warnings) > 0 || len(r.batches("t", 0)) != 1 {
			t.Errorf("after the sweep the warnings are %q, and the batches %v", s.Warnings, r.batches("t", 0))
		}
	})
}
