package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/integration/txnclient"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/internal/storage/status"
	"ottla/log/vfs"
)

// custodyRig has the tiered topic t, with one partition whose values are their offsets.
type custodyRig struct {
	*disklessRig
	next int
}

func newCustodyRig(t *testing.T, nodes int, properties ...string) *custodyRig {
	r := &custodyRig{disklessRig: newDisklessRig(t, nodes, properties...)}
	r.createTopic("t", 1, "remote.storage.enable", "true", "min.insync.replicas", "1")
	return r
}

func (r *custodyRig) append(count int) {
	r.t.Helper()
	var values []string
	for range count {
		values = append(values, strconv.Itoa(r.next))
		r.next++
	}
	r.writeValues("t", 0, values...)
}

// upload writes records, and returns the key of their object.
func (r *custodyRig) upload(count int) string {
	r.t.Helper()
	before := r.rangeKeys()
	r.append(count)
	r.flushStore()
	added := slices.DeleteFunc(r.rangeKeys(), func(key string) bool { return slices.Contains(before, key) })
	if len(added) != 1 {
		r.t.Fatalf("the flush has added the objects %v, want one", added)
	}
	return added[0]
}

func (r *custodyRig) rangeKeys() (keys []string) {
	r.check(r.store().Bucket.List(r.t.Context(), object.KeyPrefix, func(info bucket.Info) error {
		keys = append(keys, info.Key)
		return nil
	}))
	return keys
}

func (r *custodyRig) lose(key string) { r.check(r.disk.Remove("/store/" + key)) }

// corrupt changes a byte of the first batch, and leaves the size and the footer alone.
func (r *custodyRig) corrupt(key string) {
	f, err := r.disk.Open("/store/" + key)
	r.check(err)
	defer f.Close()
	_, err = f.WriteAt([]byte{0xa5, 0x5a}, 62)
	r.check(err)
}

func (r *custodyRig) localStart() int64 {
	for _, answer := range r.askAll(status.Request{Op: status.Describe, Topic: "t"}) {
		for _, p := range answer.Broker.Partitions {
			return p.LocalStart
		}
	}
	return -1
}

// evict has the leader's disk give up all that is tiered.
func (r *custodyRig) evict() {
	r.t.Helper()
	r.setConfigsVia(r.all, "t", "local.retention.ms", "1")
	await(r.t, time.Minute, "the local log is empty", func() bool { return r.localStart() == int64(r.next) })
}

// expectOnlyInStore reads the records from an offset on, once no disk has them.
func (r *custodyRig) expectOnlyInStore(from int) {
	r.t.Helper()
	r.evict()
	r.awaitHealthy(0)
	for i, record := range r.all.consumeAll(r.t, "t", r.next-from) {
		if want := from + i; int(record.Offset) != want || string(record.Value) != strconv.Itoa(want) {
			r.t.Fatalf("offset %d has %q, want offset and value %d", record.Offset, record.Value, want)
		}
	}
}

func TestLocalRetentionHasALostObjectUploadedAgainFirst(t *testing.T) {
	for name, damage := range map[string]func(*custodyRig, string){
		"missing": (*custodyRig).lose, "corrupt": (*custodyRig).corrupt,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newCustodyRig(t, 1)
				r.upload(3)
				for _, key := range []string{r.upload(3), r.upload(3)} {
					damage(r, key)
				}
				r.expectOnlyInStore(0)
			})
		})
	}
}

func TestAFollowerUploadsALostObjectThatItsLeaderNeverHad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 3)
		r.reassign(r.all, "t", 1)
		key := r.upload(5)
		r.reassign(r.all, "t", 2, 1)
		r.restart(0)
		await(t, time.Minute, "broker 1 follows again", func() bool { return len(r.partition(r.all, "t").ISR) == 2 })
		if leader, start := r.partition(r.all, "t").Leader, r.localStart(); leader != 2 || start != 5 {
			t.Fatalf("broker %d leads from local offset %d, want broker 2 from the tiered end", leader, start)
		}
		r.lose(key)
		await(t, 2*time.Minute, "the store has an object again", func() bool { return len(r.rangeKeys()) == 1 })
		r.expectOnlyInStore(0)
	})
}

func TestAReplicaThatIsMovedAwayStaysUntilTheStoreHasItsRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 3)
		r.reassign(r.all, "t", 3)
		key := r.upload(5)
		r.upload(5)
		r.reassign(r.all, "t", 3, 2)
		r.faults.Set(vfs.Rule{Ops: vfs.OpWrite, Path: "/store/", Err: syscall.EACCES})
		r.lose(key)
		r.reassign(r.all, "t", 2)
		r.restart(2)
		r.awaitHealth(0, "node 3")
		time.Sleep(20 * time.Second)
		if _, err := r.disk.Stat("/data2/t-0"); err != nil {
			t.Fatalf("broker 3 has deleted the last copy: %v", err)
		}

		r.faults.Set()
		await(t, 3*time.Minute, "broker 3 deletes the replica", func() bool {
			_, err := r.disk.Stat("/data2/t-0")
			return err != nil
		})
		r.expectOnlyInStore(0)
	})
}

func TestAReplicaThatIsMovedAwayAndBackKeepsTheLastCopy(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprint("restarts=", restarts), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newCustodyRig(t, 3)
				r.reassign(r.all, "t", 3)
				key := r.upload(5)
				r.upload(5)
				r.reassign(r.all, "t", 3, 2)
				r.faults.Set(vfs.Rule{Ops: vfs.OpWrite, Path: "/store/", Err: syscall.EACCES})
				r.lose(key)
				r.reassign(r.all, "t", 2)
				if restarts {
					r.restart(2)
				}
				r.append(2)
				r.reassign(r.all, "t", 2, 3)
				if keys := r.rangeKeys(); len(keys) != 1 {
					t.Fatalf("the store has %v, although it refuses writes", keys)
				}
				r.faults.Set()
				await(t, 3*time.Minute, "the object is uploaded again", func() bool { return len(r.rangeKeys()) == 2 })
				r.reassign(r.all, "t", 3)
				r.upload(1)
				r.expectOnlyInStore(0)
			})
		})
	}
}

func TestACorruptObjectThatIsPutBackLeavesHealth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 1)
		key := r.upload(3)
		r.evict()
		r.restart(0)
		intact, err := vfs.ReadFile(r.disk, "/store/"+key, 1<<20)
		r.check(err)
		r.corrupt(key)
		time.Sleep(time.Minute)
		r.awaitHealth(0, "no running replica has its records")
		r.check(bucket.PutBytes(t.Context(), r.store().Bucket, key, intact))
		time.Sleep(2 * time.Minute)
		r.awaitHealthy(0)
	})
}

func TestADecommissionWaitsForTheLastCopyOnItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 4)
		r.reassign(r.all, "t", 4)
		key := r.upload(5)
		r.upload(5)
		r.reassign(r.all, "t", 4, 2)
		r.faults.Set(vfs.Rule{Ops: vfs.OpWrite, Path: "/store/", Err: syscall.EACCES})
		r.lose(key)
		r.reassign(r.all, "t", 2)
		decommission := func() error {
			return clusteradmin.Decommission(t.Context(), r.all.client(t), 4, func(p clusteradmin.DecommissionProgress) {
				if p.Step == clusteradmin.AwaitingShutdown {
					closeNode(t, r.nodes[3].Node)
				}
			})
		}
		if err := decommission(); !strings.Contains(fmt.Sprint(err), "may have the last copy of records of t-0") {
			t.Fatalf("the decommission has ended with %v, want a refusal", err)
		}
		r.faults.Set()
		time.Sleep(time.Minute)
		r.check(decommission())
		r.expectOnlyInStore(0)
	})
}

func TestAFollowerThatHasBeenDownUploadsALostObjectBeforeItRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 3)
		r.reassign(r.all, "t", 1, 3)
		key := r.upload(5)
		r.leaveFollowerBehind()
		r.lose(key)
		r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
		r.awaitFollower()
		r.expectOnlyInStore(0)
	})
}

func TestWhatIsLeftOfALostObjectIsKeptAndUploadedAfterATrim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 1)
		r.append(2)
		r.append(3)
		key := r.upload(5)
		r.check(r.deleteBefore("t", 2))
		r.lose(key)
		r.expectOnlyInStore(2)
	})
}

func TestAnObjectWithoutAnotherCopyIsReportedWithoutAReaderAndFailsAFlush(t *testing.T) {
	for name, damage := range map[string]func(*custodyRig, string){
		"missing": (*custodyRig).lose, "corrupt": (*custodyRig).corrupt,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newCustodyRig(t, 1)
				key := r.upload(3)
				r.upload(3)
				r.evict()
				damage(r, key)
				r.restart(0)
				r.awaitHealth(0, "no running replica has its records")
				flushed, err := storageadmin.FlushStorage(t.Context(), r.all.client(t), "")
				r.check(err)
				if len(flushed.Problems) == 0 || !strings.HasPrefix(flushed.Problems[0], "t-0: object missing or corrupt") {
					t.Errorf("the flush has the problems %q, want the lost object", flushed.Problems)
				}
				r.check(r.deleteBefore("t", 3))
				r.expectOnlyInStore(3)
			})
		})
	}
}

func TestANewLeaderReportsWhatItsPredecessorHasFound(t *testing.T) {
	for name, damage := range map[string]func(*custodyRig, string){
		"missing": (*custodyRig).lose, "corrupt": (*custodyRig).corrupt,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newCustodyRig(t, 3)
				r.reassign(r.all, "t", 1, 3)
				key := r.upload(3)
				r.upload(3)
				r.evict()
				time.Sleep(time.Minute)
				intact, err := vfs.ReadFile(r.disk, "/store/"+key, 1<<20)
				r.check(err)
				damage(r, key)
				r.restart(0) // empties its cache
				time.Sleep(3 * time.Minute)
				r.awaitHealth(0, "objects are missing or corrupt")

				for _, leader := range []int32{3, 1} {
					r.reassign(r.all, "t", leader)
					time.Sleep(100 * time.Millisecond)
					if got := r.damagedKeys(); !slices.Equal(got, []string{key}) {
						t.Fatalf("node %d reports the objects %v, want %s", leader, got, key)
					}
				}
				r.check(bucket.PutBytes(t.Context(), r.store().Bucket, key, intact))
				r.reassign(r.all, "t", 3)
				time.Sleep(5 * time.Second)
				r.reassign(r.all, "t", 1)
				time.Sleep(100 * time.Millisecond)
				if got := r.damagedKeys(); len(got) > 0 {
					t.Errorf("the objects %v are reported although they are back", got)
				}
			})
		})
	}
}

func (r *custodyRig) damagedKeys() (keys []string) {
	for _, answer := range r.askAll(status.Request{Op: status.Describe, Topic: "t"}) {
		for _, p := range answer.Broker.Partitions {
			for _, f := range p.Damaged {
				keys = append(keys, f.Key)
			}
		}
	}
	return keys
}

func TestAnObjectThatIsUploadedAgainKeepsItsAbortedTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 1)
		cl := r.all.client(t, kgo.TransactionalID("id"), kgo.DefaultProduceTopic("t"))
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			r.check(cl.BeginTransaction())
			r.check(cl.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint(end))).FirstErr())
			r.check(txnclient.End(t.Context(), cl, end))
		}
		r.next = 4
		r.lose(r.upload(1))
		r.evict()
		got := r.all.consumeAll(t, "t", 2, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		if got[0].Offset != 2 || got[1].Offset != 4 {
			t.Errorf("the committed offsets are %d and %d, want 2 and 4", got[0].Offset, got[1].Offset)
		}
	})
}

func TestTheSweepKeepsTheSharedObjectsOfALostRangeObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 1, "ottla.diskless.sweep.interval.ms", "2000", "ottla.storage.delete.delay.ms", "0")
		r.setDiskless("t", true)
		r.lose(r.upload(3))
		r.awaitSweep()
		r.restart(0) // empties the cache of shared objects
		r.expectOnlyInStore(0)
	})
}

func TestASweepAfterALongPauseKeepsTheSharedObjectsOfAnOldLostObject(t *testing.T) {
	for _, failing := range []vfs.Op{vfs.OpReadDir, vfs.OpRemove} {
		synctest.Test(t, func(t *testing.T) {
			r := newCustodyRig(t, 3, "ottla.diskless.sweep.interval.ms", "2000", "ottla.storage.delete.delay.ms", "0")
			r.setDiskless("t", true)
			r.reassign(r.all, "t", 1)
			r.faults.Set(vfs.Rule{Ops: failing, Path: sharedDirectory, Err: syscall.EACCES})
			key := r.upload(3)
			time.Sleep(200 * time.Second)
			r.lose(key)
			r.faults.Set()
			await(t, 3*time.Minute, "the object is uploaded again", func() bool { return len(r.rangeKeys()) == 1 })
		})
	}
}

func TestRecordsOfALostSharedObjectAreTieredFromTheLeadersCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 1)
		r.setDiskless("t", true)
		r.append(3)
		time.Sleep(3 * time.Second)
		r.check(r.disk.Remove(r.sharedObjects()[0]))
		await(t, 2*time.Minute, "the records are tiered", func() bool { return len(r.rangeKeys()) == 1 })
		r.restart(0)
		r.expectOnlyInStore(0)
	})
}

func TestMergedObjectsStayWhileTheirReplacementIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 1, "ottla.storage.delete.delay.ms", "30000")
		r.setConfigsVia(r.all, "t", "retention.ms", "-1")
		var originals []string
		for range 7 {
			originals = append(originals, r.upload(1))
		}
		r.append(1)
		r.flushStore()
		r.evict()
		await(t, time.Minute, "the objects are merged", func() bool { return len(r.rangeKeys()) == 9 })
		for _, key := range r.rangeKeys() {
			if strings.HasSuffix(key, "-0.range") && key != originals[0] {
				r.lose(key)
			}
		}
		time.Sleep(90 * time.Second)
		r.expectOnlyInStore(0)
	})
}

func TestACompactedObjectIsUploadedAgainWithoutItsDeletedValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 1, "ottla.storage.delete.delay.ms", "0", "ottla.storage.journal.interval.ms", "1000")
		r.setConfigsVia(r.all, "t", "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "1",
			"delete.retention.ms", "1000")
		put := func(key string, value []byte) { r.write(&kgo.Record{Topic: "t", Key: []byte(key), Value: value}) }
		put("kept", []byte("1"))
		put("deleted", []byte("1"))
		r.flushStore()
		put("deleted", nil)
		put("last", []byte("1"))
		r.flushStore()
		put("not uploaded", []byte("1")) // keeps the local segment
		r.setConfigsVia(r.all, "t", "min.cleanable.dirty.ratio", "0.01")
		time.Sleep(3 * time.Minute) // until the tombstone is gone
		r.setConfigsVia(r.all, "t", "min.cleanable.dirty.ratio", "1")
		r.next = 5
		for _, key := range r.rangeKeys() {
			if strings.HasSuffix(key, "-0.range") {
				r.lose(key)
			}
		}
		r.evict()
		time.Sleep(90 * time.Second)
		r.awaitHealthy(0)
		if got := r.all.consumeAll(t, "t", 3); len(got) != 3 || got[0].Offset != 0 || got[1].Offset != 3 {
			t.Errorf("the topic has %d records from offset %d on, want only offsets 0, 3 and 4", len(got), got[0].Offset)
		}
	})
}

func TestALostDiskAndALostObjectLeaveTheSharedObjectsAndAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCustodyRig(t, 3, "ottla.diskless.sweep.interval.ms", "2000", "ottla.storage.delete.delay.ms", "20000")
		r.setDiskless("t", true)
		r.reassign(r.all, "t", 3)
		key := r.upload(3)
		time.Sleep(12 * time.Second) // the sweep has begun the delay
		closeNode(t, r.nodes[2].Node)
		r.lose(key)
		empty := r.nodeConfig(2, r.address(0))
		empty.Data, empty.NodeID = "/replacement", new(int32(3))
		r.start(2, empty)
		time.Sleep(time.Minute)
		if len(r.sharedObjects()) == 0 {
			t.Error("the sweep has deleted the last copy")
		}
		losses, err := clusteradmin.PreviewLoss(t.Context(), r.nodes[0].client(t), "t")
		r.check(err)
		if said := losses[0].Forecast(); !strings.Contains(said, "Objects are missing for 3 records") {
			t.Errorf("the forecast does not count the lost object: %s", said)
		}
	})
}
