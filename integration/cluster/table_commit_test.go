package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/txnclient"
	"ottla/internal/iceberg/table"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/restore"
	"ottla/internal/storage/status"
	"ottla/protocol/config"
)

const commitInterval = "ottla.iceberg.commit.interval.ms"

func TestATableFollowsItsTopicUnasked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 3, commitInterval, "2000")
		r.createTopic("t", 2)
		r.writeValues("t", 0, "a")
		r.setMode("t", config.TableKeyValue)
		r.writeValues("t", 1, "c")
		time.Sleep(3 * time.Second)
		r.expectValues("t", "a", "c")

		grown, err := r.all.admin(t).CreatePartitions(t.Context(), 1, "t")
		r.check(err)
		r.check(grown.Error())
		time.Sleep(time.Second) // until every broker knows the partition
		r.writeValues("t", 2, "d")
		r.restart(0, 1, 2)
		time.Sleep(15 * time.Second)
		r.expectValues("t", "a", "c", "d")

		r.setMode("t", config.TableDisabled)
		r.writeValues("t", 0, "b")
		time.Sleep(3 * time.Second)
		r.expectValues("t", "a", "c", "d")
		r.setMode("t", config.TableKeyValue)
		r.flush("t")
		r.expectValues("t", "a", "b", "c", "d")
	})
}

func TestATableHasCommittedTransactionsOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 1)
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue)
		cl := r.all.client(t, kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			r.check(cl.BeginTransaction())
			r.check(cl.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint("committed: ", end))).FirstErr())
			r.flush("t")
			r.expectValues("t")
			r.check(txnclient.End(t.Context(), cl, end))
		}
		time.Sleep(time.Second) // for the marker
		r.flush("t")
		r.expectValues("t", "committed: true")
	})
}

func TestATableCountsTheRecordsThatWereDeletedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 1)
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue)
		r.flush("t")
		r.setMode("t", config.TableDisabled)
		r.writeValues("t", 0, "a", "b", "c")
		var before kadm.Offsets
		before.AddOffset("t", 0, 2, -1)
		deleted, err := r.all.admin(t).DeleteRecords(t.Context(), before)
		r.check(err)
		r.check(deleted.Error())
		r.setMode("t", config.TableKeyValue)
		r.flush("t")
		r.expectValues("t", "c")
		if tables, _ := r.status(); tables["t"].Skipped != 2 {
			t.Errorf("the status is %+v", tables)
		}
	})
}

func TestATableOutlivesItsTopicUntilItIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 1)
		drop := func(name string) error {
			_, err := r.askNode(r.all.client(t), status.Request{Op: status.DropTable, Topic: name})
			return err
		}
		for _, value := range []string{"old", "new"} {
			r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue)
			r.writeValues("t", 0, value)
			r.flush("t")
			if err := drop("t"); err == nil || !strings.Contains(err.Error(), "still writes") {
				t.Errorf("dropping a table in use: %v", err)
			}
			_, err := r.all.admin(t).DeleteTopic(t.Context(), "t")
			r.check(err)
			r.expectValues("t", value)
		}
		tables, _ := r.status()
		for name := range tables {
			if name != "t" {
				r.expectValues(name, "old")
			}
			r.check(drop(name))
		}
		time.Sleep(time.Second)
		if left, _ := r.status(); len(tables) != 2 || len(left) > 0 {
			t.Errorf("of the tables %v, %v are left", tables, left)
		}
		r.check(r.store().Bucket.List(t.Context(), "tables/", func(f bucket.Info) error {
			return fmt.Errorf("%s is left", f.Key)
		}))
	})
}

// The journal lacks the last commit, and the topic is not tiered, so it goes on at offset 1.
func TestARestoredClusterKeepsEveryCommitOfATable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 1)
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue)
		r.writeValues("t", 0, "0 old")
		r.flush("t")
		r.askAll(status.Request{Op: status.FlushJournal})
		r.writeValues("t", 0, "1 old")
		r.flush("t")
		synctest.Wait()
		r.disk = r.disk.CrashClone(nil, 0)
		closeNode(t, r.nodes[0].Node)

		restored := r.nodeConfig(0)
		restored.Data = "/restored"
		_, err := restore.Run(t.Context(), restore.Options{
			Bucket: r.store().Bucket, URL: tableStoreURL, FS: r.disk, Data: restored.Data, NodeID: 1,
			Secret: testSecret, Logger: quiet, Waiting: func(time.Duration) {},
		})
		r.check(err)
		r.start(0, restored)
		r.writeValues("t", 0, "1 new", "2 new")
		r.flush("t")
		r.expectValues("t", "0 old", "1 new", "1 old", "2 new")
	})
}

// Two replicas take turns. At last the leader has an older epoch's records below the table's position.
func TestATableMissesNoRecordAfterUncleanElections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 5)
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue, uncleanName, "true", "min.insync.replicas", "1")
		r.reassign(r.all, "t", int32(r.nodes[3].NodeID()), int32(r.nodes[4].NodeID()))
		time.Sleep(15 * time.Second)
		replace := func(leader, successor int) {
			closeNode(t, r.nodes[leader].Node)
			r.start(successor, r.nodeConfig(successor))
			time.Sleep(15 * time.Second)
		}
		r.writeValues("t", 0, "0")
		closeNode(t, r.nodes[4].Node)
		time.Sleep(time.Second) // until no broker lists it
		r.flush("t")
		r.setMode("t", config.TableDisabled)
		r.writeValues("t", 0, "1a", "2a")
		replace(3, 4)
		r.setMode("t", config.TableKeyValue)
		r.writeValues("t", 0, "1b")
		r.flush("t")
		replace(4, 3)
		r.flush("t")
		r.expectValues("t", "0", "1a", "1b", "2a")
		r.restart(3)
		time.Sleep(15 * time.Second)
		if tables, _ := r.status(); tables["t"].Rewound != 1 || tables["t"].Rows != 4 {
			t.Errorf("the status is %+v", tables)
		}
	})
}

func TestARestoredClusterReportsATableThatItsMetadataPredates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 1)
		r.createTopic("known", 1, config.IcebergMode, config.TableKeyValue)
		r.flush("known")
		r.askAll(status.Request{Op: status.FlushJournal})
		r.createTopic("late", 1, config.IcebergMode, config.TableKeyValue)
		r.flush("late")
		tables, _ := r.status()
		synctest.Wait()
		r.disk = r.disk.CrashClone(nil, 0)
		closeNode(t, r.nodes[0].Node)

		restored := r.nodeConfig(0)
		restored.Data = "/restored"
		_, err := restore.Run(t.Context(), restore.Options{
			Bucket: r.store().Bucket, URL: tableStoreURL, FS: r.disk, Data: restored.Data, NodeID: 1,
			Secret: testSecret, Logger: quiet, Waiting: func(time.Duration) {},
		})
		r.check(err)
		r.start(0, restored)
		reported := func() (messages string) {
			time.Sleep(3 * time.Minute)
			for _, f := range r.awaitHealthy(0) {
				if f.Kind == finding.TableForgotten {
					messages += f.Message
				}
			}
			return messages
		}
		if got := reported(); !strings.Contains(got, tables["late"].Location) || strings.Contains(got, "/known") {
			t.Fatalf("health says %q", got)
		}
		r.check(table.Purge(t.Context(), r.store(), strings.TrimPrefix(tables["late"].Location, tableStoreURL+"/")))
		if got := reported(); got != "" {
			t.Fatalf("without the directory, health says %q", got)
		}
	})
}
