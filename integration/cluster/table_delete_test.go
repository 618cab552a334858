package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/controller/record"
	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/meta/mirror/api"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

// noCommits is a commit interval that no test waits for.
const noCommits = "3600000"

// keepWriting produces to the partitions of topic t. stop returns the values that were acknowledged.
func (r *tableRig) keepWriting(partitions int32) (stop func() []string) {
	ctx, cancel := context.WithCancel(r.t.Context())
	acknowledged := make([][]string, partitions)
	var writers sync.WaitGroup
	for p := range partitions {
		cl := r.all.client(r.t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
		context.AfterFunc(ctx, cl.Close)
		writers.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				value := fmt.Sprint(p, "-", n)
				if cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: p, Value: []byte(value)}).FirstErr() != nil {
					return
				}
				acknowledged[p] = append(acknowledged[p], value)
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	time.Sleep(300 * time.Millisecond)
	return func() (all []string) {
		cancel()
		writers.Wait()
		for _, values := range acknowledged {
			all = append(all, values...)
		}
		return all
	}
}

func (r *tableRig) deleteTopic() error {
	resp, err := r.all.admin(r.t).DeleteTopic(r.t.Context(), "t")
	return admin.Cannot("delete t", err, resp.ErrMessage)
}

func (r *tableRig) expectTableRefusal(err error) {
	r.t.Helper()
	if !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(err.Error(), config.IcebergMode+" to disabled") {
		r.t.Fatalf("got %v, want a refusal that names the way out", err)
	}
}

func TestADeletedTopicsTableHasEveryAcknowledgedRecord(t *testing.T) {
	for _, configs := range [][]string{nil, {"diskless.enable", "true"}} {
		synctest.Test(t, func(t *testing.T) {
			r := newTableRig(t, 3, commitInterval, noCommits)
			r.createTopic("t", 3, append(configs, config.IcebergMode, config.TableKeyValue)...)
			stop := r.keepWriting(3)
			time.Sleep(time.Second)
			r.check(r.deleteTopic())
			acknowledged, inTable := stop(), map[string]bool{}
			time.Sleep(time.Second)
			rows, _ := r.rows("t")
			for _, row := range rows {
				inTable[string(row["value"].Bytes)] = true
			}
			for _, value := range acknowledged {
				if !inTable[value] {
					t.Fatalf("%v: the table lacks %s", configs, value)
				}
			}
			if len(acknowledged) == 0 {
				t.Fatalf("%v: nothing was acknowledged", configs)
			}
			r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue)
			r.writeValues("t", 0, "the next topic is open")
		})
	}
}

func TestDeleteRecordsWaitsForTheTableOnEveryLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 3, commitInterval, noCommits)
		r.createTopic("t", 3, config.IcebergMode, config.TableKeyValue)
		r.flush("t")
		stop := r.keepWriting(3)
		var all kadm.Offsets
		for p := range int32(3) {
			all.AddOffset("t", p, -1, -1)
		}
		deleted, err := r.all.admin(t).DeleteRecords(t.Context(), all)
		r.check(errors.Join(err, deleted.Error()))
		acknowledged := stop()
		r.flush("t")
		tables, _ := r.status()
		if got := tables["t"]; got.Skipped > 0 || got.Rows < int64(len(acknowledged)) || deleted["t"][1].LowWatermark < 1 {
			t.Fatalf("after %d records and the deletion %+v, the table is %+v", len(acknowledged), deleted, got)
		}
	})
}

func TestAStalledTableRefusesDeletionsUnlessTheyAreForced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 1)
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue)
		r.stallTable()
		r.all.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"})
		r.writeValues("t", 0, "a", "b")
		cl, plan := r.all.client(t), []storageadmin.PartitionTrim{{NewStart: 1, End: 2}}
		_, err := storageadmin.Trim(t.Context(), cl, "t", plan, protocol.DeleteOverrides{})
		r.expectTableRefusal(err)
		r.expectTableRefusal(r.deleteTopic())
		r.expectTableRefusal(groupadmin.QueueParts{Name: "q", Topic: "t"}.Delete(t.Context(), cl))
		_, err = groupadmin.FindGroup(t.Context(), cl, "q")
		r.check(err)
		r.all.expectKeptFrom(t, 0)

		_, err = storageadmin.Trim(t.Context(), cl, "t", plan, protocol.DeleteOverrides{SkipTable: true})
		r.check(err)
		r.all.expectKeptFrom(t, 1)
		results, err := storageadmin.DeleteTopics(t.Context(), cl, storageadmin.DeleteOptions{SkipTables: true}, "t")
		r.check(errors.Join(err, results["t"].Err))
	})
}

func TestADeletionWaitsForAnOpenTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 1, commitInterval, noCommits)
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue)
		cl := r.all.client(t, kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
		write := func(value string) error {
			return cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr()
		}
		r.check(errors.Join(cl.BeginTransaction(), write("a")))
		r.writeValues("t", 0, "b")
		r.expectTableRefusal(r.deleteTopic())
		r.writeValues("t", 0, "c") // the topic opens again by itself

		deleted := make(chan error)
		go func() { deleted <- r.deleteTopic() }()
		time.Sleep(3 * time.Second)
		r.check(errors.Join(write("d"), cl.EndTransaction(t.Context(), kgo.TryCommit), <-deleted))
		r.expectValues("t", "a", "b", "c", "d")
	})
}

func TestDeletingAMirrorWithItsTopicsCommitsTheirTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		m := newMirrorRig(t, 1, 1, func(m *mirrorRig) {
			m.target.configure = func(c *ottla.Config) {
				c.FS, c.Storage, c.Properties = disk, tableStoreURL, map[string]string{commitInterval: noCommits}
			}
		})
		source, r := &tableRig{mirrorSide: m.source}, &tableRig{mirrorSide: m.target, disk: disk}
		source.createTopic("t", 1)
		m.create()
		r.setMode("t", config.TableKeyValue)
		r.flush("t")
		source.writeValues("t", 0, "a", "b")
		m.awaitCaughtUp()
		_, err := m.askNode(0, api.Request{Op: api.Delete, DeleteTopics: true})
		r.check(err)
		r.expectValues("t", "a", "b")
	})
}

func TestADeletionCommitsTheTableBeforeTheUpgradeIsFinalized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareTableRig(t, 1, commitInterval, noCommits)
		formatAtLevel(t, r.disk, "/data0", record.LevelOfTables)
		r.startVoters()
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue)
		r.flush("t")
		cl := r.all.client(t, kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
		r.check(cl.BeginTransaction())
		r.check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("a")}).FirstErr())
		r.expectTableRefusal(r.deleteTopic())
		r.check(cl.EndTransaction(t.Context(), kgo.TryCommit))
		r.writeValues("t", 0, "b")
		r.check(r.deleteTopic())
		r.expectValues("t", "a", "b")
	})
}

func TestTheCLIDoesNotRefuseUpgradedBrokersBeforeTheFinalization(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareTableRig(t, 1, commitInterval, noCommits)
		formatAtLevel(t, r.disk, "/data0", record.LevelOfTables)
		r.startVoters()
		r.check(storageadmin.CheckBrokersSaveTables(t.Context(), r.all.client(t)))
	})
}

func TestOneRequestWithoutATimeoutDeletesManyTopicsBesideOneThatIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 3, commitInterval, noCommits)
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue)
		r.createTopic("plain", 1)
		topics := []string{"t", "plain"}
		for i := range 40 {
			topics = append(topics, fmt.Sprint("t", i))
			r.createTopic(topics[i+2], 1, config.IcebergMode, config.TableKeyValue)
			r.writeValues(topics[i+2], 0, "a")
		}
		cl := r.all.client(t, kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
		r.check(cl.BeginTransaction())
		r.check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("a")}).FirstErr())
		adm := r.all.admin(t)
		adm.SetTimeoutMillis(0)
		deleted, err := adm.DeleteTopics(t.Context(), topics...)
		r.check(err)
		r.expectTableRefusal(admin.Cannot("delete t", deleted["t"].Err, deleted["t"].ErrMessage))
		r.writeValues("t", 0, "the topic opens again")
		tables, _ := r.status()
		for _, topic := range topics[1:] {
			if table := tables[topic]; deleted[topic].Err != nil || topic != "plain" && table.Rows != 1 {
				t.Fatalf("%s: %v, and the table is %+v", topic, deleted[topic].Err, table)
			}
		}
	})
}

func TestAControllerOnlyNodeWaitsForTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareTableRig(t, 2, commitInterval, noCommits)
		for i, roles := range []string{"controller", "broker"} {
			c := r.nodeConfig(i, r.addresses()[:i]...)
			c.Properties["process.roles"] = roles
			r.start(i, c)
		}
		r.all = r.nodes[1]
		_, err := r.all.admin(t).CreateTopic(t.Context(), 1, 1,
			map[string]*string{config.IcebergMode: new(config.TableKeyValue)}, "t")
		r.check(err)
		r.writeValues("t", 0, "a", "b")
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: new("t")}}
		resp, err := req.RequestWith(t.Context(), r.nodes[0].client(t).SeedBrokers()[0])
		r.check(err)
		r.check(kerr.ErrorForCode(resp.Topics[0].ErrorCode))
		time.Sleep(time.Second)
		r.expectValues("t", "a", "b")
	})
}
