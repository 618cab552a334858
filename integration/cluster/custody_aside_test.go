package cluster

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla"
	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/bucket"
	"ottla/log/vfs"
	"ottla/protocol"
)

const firstSegment = "/00000000000000000000.log"

// setAside returns the directory that broker 3 has set aside, or "".
func (r *custodyRig) setAside() string {
	entries, err := r.disk.ReadDir("/data2")
	r.check(err)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "ottla.aside.") {
			return "/data2/" + e.Name()
		}
	}
	return ""
}

// leaveFollowerBehind stops broker 3, and has its leader write more records and empty its log. It returns the key of
// the one object that has those, and all others that were not uploaded yet.
func (r *custodyRig) leaveFollowerBehind() string {
	closeNode(r.t, r.nodes[2].Node)
	key := r.upload(5)
	r.evict()
	return key
}

// corruptFollower shortens the first segment of broker 3, which must be stopped.
func (r *custodyRig) corruptFollower() {
	f, err := r.disk.Open("/data2/t-0" + firstSegment)
	r.check(err)
	info, err := r.disk.Stat("/data2/t-0" + firstSegment)
	r.check(err)
	r.check(f.Truncate(info.Size() - 5))
	r.check(f.Close())
}

func (r *custodyRig) awaitFollower() {
	r.t.Helper()
	await(r.t, 3*time.Minute, "broker 3 is in sync", func() bool { return len(r.partition(r.all, "t").ISR) == 2 })
}

// expectSetAside checks that broker 3 keeps its first segment through a restart, and that health says where.
func (r *custodyRig) expectSetAside() {
	r.t.Helper()
	await(r.t, 3*time.Minute, "broker 3 sets segments aside", func() bool { return r.setAside() != "" })
	r.awaitFollower()
	r.restart(2)
	time.Sleep(time.Minute)
	r.awaitHealth(0, "t-0 on node 3: the segments in "+r.setAside()+" may have the last copy")
	if info, err := r.disk.Stat(r.setAside() + firstSegment); err != nil || info.Size() == 0 {
		r.t.Fatalf("broker 3 has lost its segment: %v", err)
	}
}

func (r *custodyRig) awaitNothingAside() {
	r.t.Helper()
	await(r.t, time.Minute, "broker 3 deletes what it has set aside", func() bool { return r.setAside() == "" })
}

func TestAFollowerSetsAsideItsPartOfALostObjectUntilATrim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 3)
		r.reassign(r.all, "t", 1, 3)
		r.append(5)
		r.lose(r.leaveFollowerBehind())
		r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
		r.expectSetAside()

		cl, directory := r.all.client(t), r.setAside()
		verified, err := storageadmin.VerifyStorage(t.Context(), cl, "t", false)
		r.check(err)
		if !strings.Contains(strings.Join(verified.Problems, "\n"), directory) {
			t.Errorf("the verification has the problems %q, want one about %s", verified.Problems, directory)
		}
		_, err = storageadmin.PlanTrim(t.Context(), cl, "t", nil, admin.Position{Text: "10"})
		loss, refused := errors.AsType[*storageadmin.TrimLoss](err)
		if !refused || !strings.Contains(err.Error(), directory) {
			t.Fatalf("the plan of the trim has the error %v, want a refusal that names %s", err, directory)
		}
		_, err = storageadmin.Trim(t.Context(), cl, "t", loss.Plan, protocol.DeleteOverrides{AcceptLoss: true})
		r.check(err)
		r.awaitNothingAside()
		r.append(1)
		r.expectOnlyInStore(10)
	})
}

func TestAFollowerThatRestartsDuringAnOutageKeepsItsSegmentsUntilTheStoreIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 3)
		r.reassign(r.all, "t", 1, 3)
		key := r.upload(5)
		r.leaveFollowerBehind()
		r.faults.Set(vfs.Rule{Ops: vfs.OpRead, Path: key, Err: syscall.EIO})
		r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
		r.awaitFollower()
		time.Sleep(time.Minute)
		if r.setAside() == "" {
			t.Fatal("broker 3 has deleted records whose copy it could not read")
		}
		r.faults.Set()
		r.awaitNothingAside()
	})
}

func TestACorruptReplicaIsSetAsideUntilItsLostObjectIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 3)
		r.reassign(r.all, "t", 1, 3)
		key := r.upload(5)
		r.upload(5)
		r.leaveFollowerBehind()
		intact, err := vfs.ReadFile(r.disk, "/store/"+key, 1<<20)
		r.check(err)
		r.lose(key)
		r.corruptFollower()
		r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
		r.expectSetAside()

		r.check(bucket.PutBytes(t.Context(), r.store().Bucket, key, intact))
		r.awaitNothingAside()
		time.Sleep(2 * time.Minute)
		r.expectOnlyInStore(0)
	})
}

func TestACorruptReplicaThatAFullDiskCannotSetAsideIsNotOpenedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 3)
		r.reassign(r.all, "t", 1, 3)
		r.upload(5)
		r.leaveFollowerBehind()
		r.corruptFollower()
		r.faults.Set(vfs.Rule{Ops: vfs.OpRename, Path: "ottla.aside.", Err: syscall.ENOSPC})
		var logged logText
		config := r.nodeConfig(2)
		config.Logger = logged.logger()
		r.startAll(0, map[int]ottla.Config{2: config})
		time.Sleep(2 * time.Minute)
		if n := strings.Count(logged.String(), "discarding corrupt replica"); n != 1 {
			t.Errorf("broker 3 has given its replica up %d times, want once", n)
		}
		r.awaitHealth(0, "t-0")
		r.faults.Set()
		r.awaitFollower()
		r.awaitNothingAside()
	})
}

func TestAFollowerWhoseObjectsAreIntactRestartsWithoutSettingAnythingAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 3)
		r.reassign(r.all, "t", 1, 3)
		r.upload(5)
		r.leaveFollowerBehind()
		r.faults.Set(vfs.Rule{Ops: vfs.OpMkdir, Path: "ottla.aside.", Err: syscall.ENOSPC})
		r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
		r.awaitFollower()
	})
}

func TestHealthAdvisesSavingTheSharedObjectsOfALostObjectWithoutPointers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 1)
		r.setDiskless("t", true)
		key := r.upload(5)
		r.evict()
		r.lose(key)
		time.Sleep(time.Minute)
		r.awaitHealth(0, "copy those before a trim")
		_, err := storageadmin.PlanTrim(t.Context(), r.all.client(t), "t", nil, admin.Position{Text: "end"})
		if _, refused := errors.AsType[*storageadmin.TrimLoss](err); !refused || len(r.sharedObjects()) == 0 {
			t.Errorf("the plan of the trim has the error %v, and the shared objects are %v", err, r.sharedObjects())
		}
	})
}

func TestATrimRightAfterAFailoverKnowsOfTheLostObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 3)
		r.reassign(r.all, "t", 3, 1)
		key := r.upload(5)
		r.upload(5)
		r.evict()
		time.Sleep(time.Minute)
		closeNode(t, r.nodes[2].Node)
		r.lose(key)
		time.Sleep(time.Second)
		_, err := storageadmin.PlanTrim(t.Context(), r.nodes[0].client(t), "t", nil, admin.Position{Text: "5"})
		if _, refused := errors.AsType[*storageadmin.TrimLoss](err); !refused || !strings.Contains(err.Error(), "node 3") {
			t.Errorf("the plan of the trim has the error %v, want a refusal that names node 3", err)
		}
	})
}

func TestADisklessFollowerUploadsALostObjectFromItsPointersBeforeItRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 3)
		r.setDiskless("t", true)
		r.reassign(r.all, "t", 1, 3)
		key := r.upload(5)
		r.leaveFollowerBehind()
		r.lose(key)
		r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
		r.awaitFollower()
		r.expectOnlyInStore(0)
		r.awaitNothingAside()
	})
}
