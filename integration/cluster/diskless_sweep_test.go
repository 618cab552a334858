package cluster

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/txnclient"
	"ottla/internal/admin/storageadmin"
)

func TestSharedObjectsGoOnceEveryReplicaKnowsThatTheyAreTiered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3, "ottla.diskless.sweep.interval.ms", "2000", "ottla.storage.delete.delay.ms", "0")
		r.createDiskless("t", 1)
		r.createDiskless("idle", 1)
		r.writeValues("t", 0, "a", "b")
		expect := func(objects int) *storageadmin.StorageStatus {
			t.Helper()
			time.Sleep(20 * time.Second)
			s, err := storageadmin.DescribeStorage(t.Context(), r.all.client(t), "")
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
		_, err := storageadmin.FlushStorage(t.Context(), r.all.client(t), "t")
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

func TestTheSweepWaitsForATransactionAndGoesOnWithoutClientsOrALostBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3, "ottla.diskless.sweep.interval.ms", "2000", "ottla.storage.delete.delay.ms", "0",
			"ottla.storage.upload.interval.ms", "1000")
		r.createDiskless("t", 1)
		cl := r.all.client(t, kgo.TransactionalID("id"), kgo.DefaultProduceTopic("t"))
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			r.check(cl.BeginTransaction())
			r.check(cl.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr())
			if time.Sleep(15 * time.Second); len(r.sharedObjects()) != 1 {
				t.Fatalf("the store has %v, want the object of the open transaction", r.sharedObjects())
			}
			r.check(txnclient.End(t.Context(), cl, end))
		}
		cl.Close()

		closeNode(t, r.nodes[0].Node)
		moved, err := r.all.admin(t).AlterPartitionAssignments(t.Context(),
			kadm.AlterPartitionAssignmentsReq{"t": {0: {2, 3}}})
		r.check(err)
		r.check(moved.Error())
		r.restart(1, 2)
		if time.Sleep(40 * time.Second); len(r.sharedObjects()) > 0 {
			t.Errorf("the store still has %v", r.sharedObjects())
		}
		if got := r.all.consumeAll(t, "t", 1, kgo.FetchIsolationLevel(kgo.ReadCommitted())); got[0].Offset != 2 {
			t.Errorf("the first committed record is %+v, want offset 2", got[0])
		}
	})
}
