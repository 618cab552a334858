package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/protocol"
)

// newMergingRig has a store in which replaced objects do not last.
func newMergingRig(t *testing.T) *disklessRig {
	return newDisklessRig(t, 3, "ottla.storage.delete.delay.ms", "0", "log.segment.delete.delay.ms", "0")
}

// uploadEach gives each record an object. Eight of them are merged.
func (r *disklessRig) uploadEach(topic string, from, to int) {
	r.t.Helper()
	for i := from; i < to; i++ {
		r.fill(r.all, topic, i, i+1)
		r.flushStore()
	}
}

func (r *disklessRig) expectIntactStore(via *node) {
	r.t.Helper()
	v, err := storageadmin.VerifyStorage(r.t.Context(), via.client(r.t), "", true)
	if r.check(err); len(v.Problems) > 0 {
		r.t.Fatal(v.Problems)
	}
}

func TestARecoveryFindsMergedObjectsAndUnknownTopics(t *testing.T) {
	for _, withJournal := range []bool{true, false} {
		t.Run(fmt.Sprint("journal=", withJournal), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newMergingRig(t)
				r.createTopic("t", 1, "remote.storage.enable", "true")
				r.uploadEach("t", 0, 2)
				staleDisk := r.disk.CrashClone(nil, 0)
				r.createTopic("unknown", 1, "remote.storage.enable", "true")
				r.fill(r.all, "unknown", 0, 3)
				r.uploadEach("t", 2, 9)
				time.Sleep(3 * pastJournalInterval)

				r.crashAll()
				r.copyTree(staleDisk, r.nodeConfig(0).Data)
				if !withJournal {
					r.check(r.disk.RemoveAll("/store/journal"))
				}
				r.recoverFromFirst()
				r.start(0, r.nodeConfig(0))
				time.Sleep(2 * time.Minute)
				r.fill(r.nodes[0], "t", 9, 10)
				r.expect(r.nodes[0], "t", 10)
				r.expectIntactStore(r.nodes[0])
				wantKept := 1
				if withJournal {
					wantKept = 0
					r.fill(r.nodes[0], "unknown", 3, 4)
					r.expect(r.nodes[0], "unknown", 4)
				}
				for _, want := range []int{wantKept, 0} {
					kept, err := storageadmin.ReleaseStorage(t.Context(), r.nodes[0].client(t), true)
					if r.check(err); kept != want {
						t.Errorf("%d objects are kept, want %d", kept, want)
					}
				}
			})
		})
	}
}

func TestARecoveryTakesATopicThatWasDeletedAndCreatedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMergingRig(t)
		r.createDiskless("t", 1)
		r.uploadEach("t", 100, 101)
		staleDisk := r.disk.CrashClone(nil, 0)
		deleted, err := r.all.admin(t).DeleteTopics(t.Context(), "t")
		r.check(err)
		r.check(deleted.Error())
		synctest.Wait() // for all brokers: franz-go keeps the first topic id that it learns
		r.createDiskless("t", 1)
		r.uploadEach("t", 0, 2)
		r.fill(r.all, "t", 2, 3)
		time.Sleep(pastJournalInterval)

		r.crashAll()
		r.copyTree(staleDisk, r.nodeConfig(0).Data)
		r.recoverFromFirst()
		r.start(0, r.nodeConfig(0))
		r.fill(r.nodes[0], "t", 3, 4)
		r.expect(r.nodes[0], "t", 4)
		r.expectIntactStore(r.nodes[0])
	})
}

func TestLosingEveryReplicaOfTheCatalogLosesNoRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMergingRig(t)
		topics := map[string]int{"running": 0, "lost": 2} // the node that has the only replica
		for topic, i := range topics {
			r.placedTopic(topic, int32(r.nodes[i].NodeID()))
			r.setConfigsVia(r.all, topic, "remote.storage.enable", "true", "local.retention.ms", "1000")
			r.uploadEach(topic, 0, 3)
		}
		shards := map[int32][]int32{}
		for n := range int32(8) {
			shards[n] = []int32{3}
		}
		moved, err := r.all.admin(t).AlterPartitionAssignments(t.Context(),
			kadm.AlterPartitionAssignmentsReq{protocol.CatalogTopic: shards})
		r.check(err)
		r.check(moved.Error())
		time.Sleep(time.Minute)

		closeNode(t, r.nodes[2].Node)
		c := r.nodeConfig(2, r.address(0))
		c.Data, c.NodeID = "/replacement", new(int32(3))
		r.start(2, c)
		for topic, partitions := range map[string][]int32{"lost": {0}, protocol.CatalogTopic: {0, 1, 2, 3, 4, 5, 6, 7}} {
			_, err = clusteradmin.AcceptLoss(t.Context(), r.nodes[0].client(t), topic, partitions)
			r.check(err)
		}
		time.Sleep(10 * time.Second)
		r.expectIntactStore(r.nodes[0])
		for topic := range topics {
			r.fill(r.nodes[0], topic, 3, 4)
			r.expect(r.nodes[0], topic, 4)
		}
	})
}

func TestARestoreListsTheObjectsThatTheJournalLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMergingRig(t)
		r.createTopic("t", 1, "remote.storage.enable", "true")
		r.uploadEach("t", 0, 2)
		earlier := r.disk.CrashClone(nil, 0)
		r.uploadEach("t", 2, 9)
		time.Sleep(3 * pastJournalInterval)
		r.copyTree(earlier, "/store/journal")
		r.loseDisks(9)
		r.expect(r.nodes[0], "t", 9)
	})
}

func TestReclaimingFindsTheObjectsThatTheOtherClusterHasMerged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1, "ottla.storage.delete.delay.ms", "0")
		r.createTopic("t", 1, "remote.storage.enable", "true")
		r.uploadEach("t", 0, 2)
		r.setConfigsVia(r.all, "t", "retention.bytes", "5000") // which allows no merge
		r.uploadEach("t", 2, 8)
		closeNode(t, r.nodes[0].Node)
		original := r.disk.CrashClone(nil, 0)

		r.loseDisks(8)
		r.setConfigsVia(r.nodes[0], "t", "retention.bytes", "-1")
		r.fill(r.nodes[0], "t", 8, 9)
		time.Sleep(20 * time.Minute)
		closeNode(t, r.nodes[0].Node)

		r.copyTree(original, r.nodeConfig(0).Data)
		r.start(0, r.nodeConfig(0))
		r.check(storageadmin.ReclaimStorage(t.Context(), r.nodes[0].client(t)))
		time.Sleep(5 * time.Second)
		r.expectIntactStore(r.nodes[0])
		r.expect(r.nodes[0], "t", 8)
		if s := r.uploadStatus("t"); s.Objects != 1 || s.TieredEnd != 8 {
			t.Errorf("the status is %+v, want only the merged object", s)
		}
	})
}
