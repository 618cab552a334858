package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestRecordsThatAreDeletedBeforeTheirUploadKeepNoSharedObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3, "ottla.diskless.sweep.interval.ms", "2000", "ottla.storage.delete.delay.ms", "0",
			"log.retention.check.interval.ms", "1000", "log.initial.task.delay.ms", "1000")
		r.createDiskless("expired", 1, "retention.bytes", "0")
		r.createDiskless("emptied", 1)
		r.writeValues("expired", 0, "a", "b")
		r.writeValues("emptied", 0, "c", "d")
		if len(r.sharedObjects()) == 0 {
			t.Fatal("the records are not in shared objects")
		}
		deleted, err := r.all.admin(t).DeleteRecords(t.Context(), kadm.Offsets{"emptied": {0: {At: 2}}})
		r.check(err)
		r.check(deleted.Error())
		closeNode(t, r.nodes[2].Node) // it forgets the tiered ends
		r.restart(2)
		time.Sleep(30 * time.Second)
		if left := r.sharedObjects(); len(left) > 0 {
			t.Errorf("the store still has %v", left)
		}
	})
}
