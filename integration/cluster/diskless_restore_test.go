package cluster

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/recovery"
	"ottla/integration/txnclient"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/restore"
	"ottla/internal/storage/status"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

const pastJournalInterval = 11 * time.Second

// crashAll ends all nodes without a last upload.
func (r *disklessRig) crashAll() {
	synctest.Wait()
	r.disk = r.disk.CrashClone(nil, 0)
	r.faults = vfs.NewFaulty(r.disk)
	for _, n := range r.nodes {
		closeNode(r.t, n.Node)
	}
}

// loseDisks crashes all nodes, and restores and starts the first. The only partition must have the given end.
func (r *disklessRig) loseDisks(end protocol.Offset) *restore.Report {
	r.t.Helper()
	r.crashAll()
	for i := range r.nodes {
		r.check(r.disk.RemoveAll(r.nodeConfig(i).Data))
	}
	first := r.nodeConfig(0)
	report, err := restore.Run(r.t.Context(), restore.Options{
		Bucket: r.store().Bucket, URL: tableStoreURL, FS: r.disk, Data: first.Data, NodeID: 1, Secret: testSecret,
		Force: true, Logger: quiet,
	})
	if r.check(err); report.Partitions[0].End != end {
		r.t.Fatalf("restored %+v, want the end %d", report.Partitions, end)
	}
	first.Join = nil
	r.start(0, first)
	return report
}

func (r *disklessRig) flushStore() {
	r.t.Helper()
	cl := r.all.client(r.t)
	defer cl.Close()
	if flushed, err := storageadmin.FlushStorage(r.t.Context(), cl, ""); err != nil || len(flushed.Problems) > 0 {
		r.t.Fatalf("flush: %+v, %v", flushed, err)
	}
}

func TestADisklessTopicIsRestoredTwiceAndThenReplicatedTieredAndSwept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3, "ottla.diskless.sweep.interval.ms", "3000", "ottla.storage.delete.delay.ms", "1000")
		r.createDiskless("t", 1)
		r.fill(r.all, "t", 0, 3)
		r.flushStore()
		r.fill(r.all, "t", 3, 6)
		time.Sleep(pastJournalInterval)
		r.loseDisks(6)
		r.fill(r.nodes[0], "t", 6, 9)
		time.Sleep(pastJournalInterval)
		r.loseDisks(9)
		for _, i := range []int{1, 2} {
			joining := r.nodeConfig(i)
			joining.Join = []string{r.address(0)}
			r.start(i, joining)
		}
		r.awaitHealthy(0)
		r.reassign(r.all, "t", int32(r.nodes[1].NodeID()), int32(r.nodes[2].NodeID()))
		time.Sleep(5 * time.Second)
		r.expect(r.all, "t", 9)
		r.flushStore()
		time.Sleep(20 * time.Second)
		if left := r.sharedObjects(); len(left) > 0 {
			t.Errorf("%q are not swept", left)
		}
		r.loseDisks(9)
		r.expect(r.nodes[0], "t", 9)
	})
}

func TestARecoveredClusterKeepsADisklessTopicAndCanBeRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3, "ottla.diskless.sweep.interval.ms", "3000", "ottla.storage.delete.delay.ms", "1000")
		r.createDiskless("t", 1)
		r.fill(r.all, "t", 0, 2)
		r.flushStore()
		r.fill(r.all, "t", 2, 4)
		r.crashAll()
		o := recoveryOn(r.disk)
		o.Dirs = []string{r.nodeConfig(0).Data}
		_, err := recovery.Recover(o)
		r.check(err)
		r.start(0, r.nodeConfig(0))
		r.fill(r.nodes[0], "t", 4, 6)
		time.Sleep(2 * pastJournalInterval)
		r.loseDisks(6)
		r.expect(r.nodes[0], "t", 6)
	})
}

func TestARestoreDecidesTheTransactionsOfADisklessTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1)
		r.createDiskless("t", 1)
		begin := func(value string) *kgo.Client {
			cl := r.all.client(t, kgo.TransactionalID(value), kgo.DefaultProduceTopic("t"))
			r.check(cl.BeginTransaction())
			r.check(cl.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
			return cl
		}
		committed, aborted := begin("committed"), begin("aborted")
		begin("open") // the tiered end stays here, within the other two
		r.check(aborted.ProduceSync(t.Context(), kgo.StringRecord("aborted too")).FirstErr())
		r.check(txnclient.End(t.Context(), committed, kgo.TryCommit))
		r.check(aborted.EndTransaction(t.Context(), kgo.TryAbort))
		r.writeValues("t", 0, "plain")
		_, err := storageadmin.FlushStorage(t.Context(), r.all.client(t), "")
		r.check(err)
		if report := r.loseDisks(7); report.AbortedDiskless != 1 {
			t.Errorf("%d transactions are aborted", report.AbortedDiskless)
		}
		r.writeValues("t", 0, "new")
		for range 2 { // from the pointers, and then from range objects
			var got []string
			cl := r.all.client(t, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			for len(got) < 3 {
				fetches := cl.PollFetches(t.Context())
				r.check(fetches.Err())
				fetches.EachRecord(func(k *kgo.Record) { got = append(got, fmt.Sprintf("%d %s", k.Offset, k.Value)) })
			}
			if cl.Close(); !slices.Equal(got, []string{"0 committed", "6 plain", "8 new"}) {
				t.Fatalf("read %q", got)
			}
			r.flushStore()
			r.loseDisks(9)
		}
	})
}

func TestARestoreHasThePointersBehindABacklogAndAfterSwitchingOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1)
		r.createTopic("t", 1, "compression.type", "uncompressed")
		for i := 0; i < 6; i += 3 {
			r.write(&kgo.Record{Topic: "t", Key: make([]byte, 100<<10), Value: fmt.Append(nil, i)})
			r.setDiskless("t", true)
			r.fill(r.all, "t", i+1, i+2)
			time.Sleep(pastJournalInterval)
			r.fill(r.all, "t", i+2, i+3)
			r.setDiskless("t", false)
		}
		time.Sleep(pastJournalInterval)
		r.loseDisks(6)
		r.expect(r.all, "t", 6)
	})
}

func TestATableGoesOnAtTheEndOfARestoredTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1, "ottla.storage.journal.interval.ms", "600000")
		r.createDiskless("t", 1, config.IcebergMode, config.TableKeyValue)
		r.writeValues("t", 0, "0 old")
		r.flush("t")
		time.Sleep(5 * time.Second) // the journal repeats its first rounds until the leaders are ready
		r.askAll(status.Request{Op: status.FlushJournal})
		r.writeValues("t", 0, "1 old")
		r.flush("t")
		r.loseDisks(1)
		r.writeValues("t", 0, "1 new")
		r.flush("t")
		r.expectValues("t", "0 old", "1 new", "1 old")
	})
}

func TestARecoveryRepeatsASwitchThatTheSurvivorMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3)
		r.createTopic("t", 1)
		r.createTopic("u", 1, "remote.storage.enable", "true") // the first tiered topic needs all brokers
		r.fill(r.all, "t", 0, 2)
		r.reassign(r.all, "t", int32(r.nodes[1].NodeID()), int32(r.nodes[2].NodeID()))
		time.Sleep(5 * time.Second)
		closeNode(t, r.nodes[0].Node)
		r.setDiskless("t", true)
		r.fill(r.nodes[1], "t", 2, 4)
		r.crashAll()
		o := recoveryOn(r.disk)
		o.Dirs = []string{r.nodeConfig(0).Data}
		report, err := recovery.Recover(o)
		r.check(err)
		r.start(0, r.nodeConfig(0))
		o.Dirs = []string{r.nodeConfig(1).Data}
		_, err = recovery.Rejoin(o, report.ClusterID, r.address(0))
		r.check(err)
		r.start(1, r.nodeConfig(1))
		time.Sleep(time.Minute)
		if p := r.partition(r.nodes[0], "t"); len(p.ISR) != 2 {
			t.Fatalf("the pointers are not replicated: %+v", p)
		}
		r.fill(r.nodes[0], "t", 4, 6)
		time.Sleep(pastJournalInterval)
		r.loseDisks(6)
		r.expect(r.nodes[0], "t", 6)
	})
}

// The old leader's journal reaches the store too late for the new leader, which uses its offsets again.
func TestARestoreFollowsAnUncleanElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3)
		r.createDiskless("t", 1, "min.insync.replicas", "1", "unclean.leader.election.enable", "true")
		r.fill(r.all, "t", 0, 2)
		r.reassign(r.all, "t", int32(r.nodes[1].NodeID()), int32(r.nodes[2].NodeID()))
		time.Sleep(5 * time.Second)
		closeNode(t, r.nodes[2].Node)
		r.fill(r.nodes[0], "t", 100, 104)
		time.Sleep(pastJournalInterval)
		closeNode(t, r.nodes[1].Node)
		sessions, err := r.disk.ReadDir("/store/journal/brokers")
		r.check(err)
		old := slices.IndexFunc(sessions, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), "1-2-") })
		late := "/store/journal/brokers/" + sessions[old].Name()
		withJournal := r.disk.CrashClone(nil, 0)
		r.check(r.disk.RemoveAll(late))
		r.start(2, r.nodeConfig(2))
		r.fill(r.nodes[0], "t", 2, 3)
		r.copyTree(withJournal, late)
		time.Sleep(pastJournalInterval)
		r.loseDisks(3)
		r.expect(r.nodes[0], "t", 3)
	})
}
