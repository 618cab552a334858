package cluster

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/integration/txnclient"
	"ottla/internal/admin/clusteradmin"
	"ottla/log/vfs"
)

const tailsDirectory = "/store/journal/tails"

// newSingleReplicaRig has the diskless partition t-0 on node 3 alone. Its sweep deletes within seconds.
func newSingleReplicaRig(t *testing.T) *disklessRig {
	r := newDisklessRig(t, 3, "ottla.diskless.sweep.interval.ms", "2000", "ottla.storage.delete.delay.ms", "0",
		"ottla.storage.journal.interval.ms", "1000")
	r.createDiskless("t", 1, "min.insync.replicas", "1")
	r.assignReplicas(3)
	return r
}

// startOn restarts node 3 on another directory.
func (r *disklessRig) startOn(directory string) {
	closeNode(r.t, r.nodes[2].Node)
	c := r.nodeConfig(2, r.address(0))
	c.Data, c.NodeID = directory, new(int32(3))
	r.start(2, c)
}

// acceptLoss does what `ottla topic accept-loss t` does without and with --yes.
func (r *disklessRig) acceptLoss(wantForecast, wantResult string) {
	r.t.Helper()
	cl := r.nodes[0].client(r.t)
	losses, err := clusteradmin.PreviewLoss(r.t.Context(), cl, "t")
	if r.check(err); len(losses) != 1 {
		r.t.Fatalf("the losses are %+v", losses)
	}
	matches(r.t, "the forecast", losses[0].Forecast(), wantForecast)
	_, err = clusteradmin.AcceptLoss(r.t.Context(), cl, "t", []int32{0})
	r.check(err)
	clusteradmin.AwaitOnline(r.t.Context(), cl, losses)
	matches(r.t, "the result", losses[0].Result(), wantResult)
}

// expectCommitted reads t, and wants its first records as "OFFSET VALUE".
func (r *disklessRig) expectCommitted(want ...string) {
	r.t.Helper()
	var got []string
	for _, k := range r.nodes[0].consumeAll(r.t, "t", len(want), kgo.FetchIsolationLevel(kgo.ReadCommitted())) {
		got = append(got, fmt.Sprintf("%d %s", k.Offset, k.Value))
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("t has %q, want %q", got, want)
	}
}

func (r *disklessRig) trimTo(offset int64) {
	r.t.Helper()
	deleted, err := r.all.admin(r.t).DeleteRecords(r.t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: offset}}})
	r.check(err)
	r.check(deleted.Error())
}

func TestAcceptingALossKeepsJournaledDisklessRecordsAndTheirTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSingleReplicaRig(t)
		r.writeValues("t", 0, "tiered")
		r.flushStore()
		begin := func(value string) *kgo.Client {
			cl := r.all.client(t, kgo.TransactionalID(value), kgo.DefaultProduceTopic("t"),
				kgo.TransactionTimeout(10*time.Minute))
			r.check(cl.BeginTransaction())
			r.check(cl.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
			return cl
		}
		r.check(begin("aborted").EndTransaction(t.Context(), kgo.TryAbort))
		time.Sleep(time.Second) // for the marker
		open := begin("open")
		r.startOn("/replacement")
		time.Sleep(70 * time.Second) // the sweep has begun
		r.acceptLoss(`would keep 4 records \(offsets 0 to 3\).* would lose only records written after`,
			`has kept 4 records \(offsets 0 to 3\)`)
		time.Sleep(10 * time.Second)

		r.check(open.ProduceSync(t.Context(), kgo.StringRecord("goes on")).FirstErr())
		r.check(open.EndTransaction(t.Context(), kgo.TryCommit))
		r.assignReplicas(3, 1)
		r.assignReplicas(1)
		r.expectCommitted("0 tiered", "3 open", "4 goes on")
		r.flushStore()
		r.awaitSweep()
		r.expectCommitted("0 tiered", "3 open", "4 goes on")
	})
}

func TestALeaderThatRestartsBeforeItHasReadTheJournalStillReadsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSingleReplicaRig(t)
		r.writeValues("t", 0, "deleted", "a") // one batch
		r.writeValues("t", 0, "b")
		r.trimTo(1)
		r.startOn("/replacement")
		unreadable := vfs.Rule{Ops: vfs.OpRead, Path: tailsDirectory, Err: syscall.EIO}
		r.faults.Set(unreadable)
		r.acceptLoss("cannot be counted", "serves no client yet")
		r.awaitHealth(0, "read the records that are not tiered from the journal")
		r.startOn("/replacement")
		r.faults.Set()
		r.writeValues("t", 0, "new")
		r.expectCommitted("1 a", "2 b", "3 new")

		r.faults.Set(vfs.Rule{Ops: vfs.OpRead, Glob: "*.journal", Err: syscall.EIO})
		r.startOn("/replacement") // a clean restart needs no journal
		r.writeValues("t", 0, "later")
		r.expectCommitted("1 a", "2 b", "3 new", "4 later")
	})
}

func TestOffsetsWhoseTailIsLostAreReportedAndNotUsedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSingleReplicaRig(t)
		r.writeValues("t", 0, "kept")
		time.Sleep(2 * time.Second)
		earlier := r.disk.CrashClone(nil, 0)
		r.writeValues("t", 0, "lost", "lost too")
		r.startOn("/replacement")
		r.copyTree(earlier, tailsDirectory)
		r.acceptLoss(`would keep 1 record .* would lose 2 records \(offsets 1 to 2\)`,
			`has kept 1 record .* has lost 2 records \(offsets 1 to 2\)`)
		r.awaitHealth(0, "t-0 lacks 2 records (offsets 1 to 2)")
		r.flushStore()
		r.writeValues("t", 0, "new")
		r.assignReplicas(3, 1)
		r.flushStore()
		r.expectCommitted("0 kept", "3 new")
	})
}

func TestAMissingSharedObjectCostsOnlyItsOwnRecordsAfterALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSingleReplicaRig(t)
		r.writeValues("t", 0, "missing")
		object := r.sharedObjects()[0]
		r.writeValues("t", 0, "kept")
		r.startOn("/replacement")
		r.check(r.disk.Remove(object))
		r.acceptLoss("missing for 1 record of those kept", "has kept 2 records.* missing for 1 record")
		r.awaitHealth(0, "t-0 on node 3: objects are missing")
		r.trimTo(1)
		r.expectCommitted("1 kept")
	})
}

func TestAnOutdatedDiskTakesTheRecordsThatItMissedFromTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareDisklessRig(t, 3)
		configure := r.configure
		r.configure = func(c *ottla.Config) {
			configure(c)
			if c.Listen == r.address(2) { // a controller refuses to start on an outdated disk
				c.Properties["process.roles"] = "broker"
			}
		}
		r.startVoters()
		r.createDiskless("t", 1, "min.insync.replicas", "1")
		r.assignReplicas(3)
		r.fill(r.all, "t", 0, 1)
		closeNode(t, r.nodes[2].Node)
		backup := r.disk.CrashClone(nil, 0)
		r.start(2, r.nodeConfig(2, r.address(0)))
		r.fill(r.all, "t", 1, 3)
		closeNode(t, r.nodes[2].Node)
		r.copyTree(backup, r.nodeConfig(2).Data)
		r.start(2, r.nodeConfig(2, r.address(0)))
		r.fill(r.all, "t", 3, 4)
		r.expect(r.all, "t", 4)
	})
}

func TestAnUncleanLeaderTakesDisklessRecordsFromTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 4)
		r.createDiskless("t", 1, "min.insync.replicas", "1", "unclean.leader.election.enable", "true")
		r.assignReplicas(4, 3)
		r.fill(r.all, "t", 0, 1)
		closeNode(t, r.nodes[2].Node)
		r.fill(r.nodes[0], "t", 1, 3)
		closeNode(t, r.nodes[3].Node)
		r.start(2, r.nodeConfig(2))
		r.fill(r.nodes[0], "t", 3, 4)
		r.expect(r.nodes[0], "t", 4)

		r.start(3, r.nodeConfig(3))
		r.assignReplicas(4, 3)
		r.assignReplicas(4)
		r.expect(r.nodes[0], "t", 4)
	})
}

func TestARecoveryFromAStaleSurvivorKeepsJournaledDisklessRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3)
		r.createDiskless("t", 1)
		r.fill(r.all, "t", 0, 2)
		time.Sleep(time.Second)
		staleDisk := r.disk.CrashClone(nil, 0)
		r.fill(r.all, "t", 2, 3)
		r.flushStore()
		r.fill(r.all, "t", 3, 5)
		time.Sleep(pastJournalInterval)
		r.crashAll()
		r.copyTree(staleDisk, r.nodeConfig(0).Data)
		r.recoverFromFirst()
		r.start(0, r.nodeConfig(0))
		r.fill(r.nodes[0], "t", 5, 6)
		r.expect(r.nodes[0], "t", 6)
		if health := r.health(0); strings.Contains(health, "records were lost") {
			t.Errorf("health says %s", health)
		}
	})
}

func TestTransactionsThatARecoveredCoordinatorHasMissedBlockNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3, "transaction.state.log.num.partitions", "1")
		r.createDiskless("t", 1)
		write := func(via *node, id, value string, commit bool) {
			cl := via.client(t, kgo.TransactionalID(id), kgo.DefaultProduceTopic("t"))
			defer cl.Close()
			r.check(cl.BeginTransaction())
			r.check(cl.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
			if commit {
				r.check(txnclient.End(t.Context(), cl, kgo.TryCommit))
			}
			time.Sleep(time.Second) // for the marker
		}
		write(r.all, "returns", "a", true)
		write(r.all, "stays away", "b", true)
		staleDisk := r.disk.CrashClone(nil, 0)
		write(r.all, "returns", "c", true)
		write(r.all, "returns", "open", false)
		write(r.all, "stays away", "open", false)
		time.Sleep(pastJournalInterval)
		r.crashAll()
		r.copyTree(staleDisk, r.nodeConfig(0).Data)
		r.recoverFromFirst()
		r.start(0, r.nodeConfig(0))

		write(r.nodes[0], "returns", "d", true)
		time.Sleep(3 * time.Minute)
		r.expectCommitted("0 a", "2 b", "4 c", "8 d")
	})
}
