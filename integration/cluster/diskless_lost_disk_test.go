package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/protocol"
)

// assignReplicas moves t-0.
func (r *disklessRig) assignReplicas(brokers ...int32) {
	r.t.Helper()
	moved, err := r.all.admin(r.t).AlterPartitionAssignments(r.t.Context(),
		kadm.AlterPartitionAssignmentsReq{"t": {0: brokers}})
	r.check(err)
	r.check(moved.Error())
	await(r.t, time.Minute, "they are the ISR", func() bool { return len(r.partition(r.all, "t").ISR) == len(brokers) })
}

// electDisk restarts node 3, which has the only replica of t-0, on another directory, and accepts the loss.
func (r *disklessRig) electDisk(directory string) {
	r.t.Helper()
	r.startOn(directory)
	_, err := clusteradmin.AcceptLoss(r.t.Context(), r.nodes[0].client(r.t), "t", []int32{0})
	r.check(err)
}

func (r *disklessRig) awaitSweep() {
	r.t.Helper()
	await(r.t, time.Minute, "all shared objects are deleted", func() bool { return len(r.sharedObjects()) == 0 })
}

func TestTrimmingRepairsAWrittenOffDiskWithPointersToSweptObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3, "ottla.diskless.sweep.interval.ms", "2000", "ottla.storage.delete.delay.ms", "0")
		r.createDiskless("t", 1, "min.insync.replicas", "1")
		r.assignReplicas(3)
		r.writeValues("t", 0, "tiered")
		r.flushStore()
		r.writeValues("t", 0, "swept")
		r.writeValues("t", 0, "swept too")
		closeNode(t, r.nodes[2].Node)
		r.check(r.disk.RemoveAll(tailsDirectory)) // or the replacement would keep the records
		r.check(r.disk.RemoveAll("/store/journal/brokers"))
		r.electDisk("/replacement")
		r.awaitSweep()
		r.electDisk(r.nodeConfig(2).Data)
		r.writeValues("t", 0, "later")
		r.assignReplicas(3, 1)

		r.awaitHealth(0, "t-0 on node 3: objects are missing")
		for offset, want := range []error{nil, kerr.KafkaStorageError, kerr.KafkaStorageError, nil} {
			got, err := r.nodes[2].fetchBatches(t, "t", 0, int64(offset))
			if !errors.Is(err, want) || err == nil && (len(got) != 1 || int(got[0].BaseOffset) != offset) {
				t.Errorf("offset %d gives %v and %v, want its batch alone or %v", offset, got, err, want)
			}
		}

		cl := r.all.client(t)
		verified, err := storageadmin.VerifyStorage(t.Context(), cl, "t", true)
		r.check(err)
		lost := verified.Partitions[0].Findings
		if len(lost) != 1 || lost[0].Base != 1 || lost[0].Next != 3 {
			t.Fatalf("the verification is %+v, want offsets 1 and 2", verified)
		}
		plan, err := storageadmin.PlanTrim(t.Context(), cl, "t", nil, admin.Position{Text: fmt.Sprint(lost[0].Next)})
		r.check(err)
		_, err = storageadmin.Trim(t.Context(), cl, "t", plan, protocol.DeleteOverrides{})
		r.check(err)

		if time.Sleep(time.Minute); strings.Contains(r.health(0), "objects") {
			t.Errorf("after the trim health says: %s", r.health(0))
		}
		r.flushStore()
		r.awaitSweep()
		if got := r.all.consumeAll(t, "t", 1); got[0].Offset != 3 || string(got[0].Value) != "later" {
			t.Errorf("the first record is %+v", got[0])
		}
	})
}

func TestAMissingSharedObjectIsReportedWithoutAReaderUntilItIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1)
		r.createDiskless("t", 1)
		r.writeValues("t", 0, "a")
		object := r.sharedObjects()[0]
		r.check(r.disk.Rename(object, "/backup"))
		r.restart(0)
		for range 10 {
			if time.Sleep(7 * time.Second); !strings.Contains(r.health(0), "t-0 on node 1: objects are missing") {
				t.Fatalf("health says %q", r.health(0))
			}
		}
		r.check(r.disk.Rename("/backup", object))
		time.Sleep(time.Minute)
		r.awaitHealth(0, "")
	})
}
