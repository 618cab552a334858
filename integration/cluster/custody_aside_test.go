package cluster

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla"
	"ottla/internal/storage/bucket"
	"ottla/log/vfs"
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

// leaveFollowerBehind stops broker 3, and has its leader upload more records and empty its log.
func (r *custodyRig) leaveFollowerBehind() {
	closeNode(r.t, r.nodes[2].Node)
	r.append(5)
	r.evict()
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
	r.awaitHealth(0, "last copy of a missing or corrupt object's records: "+r.setAside())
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
		r.leaveFollowerBehind()
		r.lose(r.rangeKeys()[0])
		r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
		r.expectSetAside()

		r.check(r.deleteBefore("t", 10))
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
		f, err := r.disk.Open("/data2/t-0" + firstSegment)
		r.check(err)
		info, err := r.disk.Stat("/data2/t-0" + firstSegment)
		r.check(err)
		r.check(f.Truncate(info.Size() - 5))
		r.check(f.Close())
		r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
		r.expectSetAside()

		r.check(bucket.PutBytes(t.Context(), r.store().Bucket, key, intact))
		r.awaitNothingAside()
		time.Sleep(2 * time.Minute)
		r.expectOnlyInStore(0)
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
