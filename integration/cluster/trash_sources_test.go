package cluster

// This file tests merges that meet a retried batch, several later topics or a broker whose metadata is behind.

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// sourcesRig has the topic "t" on node 1.
type sourcesRig struct{ topicRestoreRig }

func withSources(t *testing.T, nodes int, test func(sourcesRig), properties ...string) {
	synctest.Test(t, func(t *testing.T) {
		r := sourcesRig{prepareTopicRestoreRig(t, nodes, properties...)}
		r.startVoters()
		r.createOn(0, "t", 1)
		time.Sleep(time.Second)
		test(r)
	})
}

func (r sourcesRig) recreate() {
	r.remove("t")
	r.createOn(0, "t", 1)
	time.Sleep(time.Second)
}

// sendBatch writes as one idempotent producer whose batches are a minute old when they arrive.
func (r sourcesRig) sendBatch(createdAt time.Time, sequence protocol.Sequence, value string) {
	r.t.Helper()
	r.sendInEpoch(0, createdAt, sequence, value)
}

func (r sourcesRig) sendInEpoch(
	epoch protocol.ProducerEpoch, createdAt time.Time, sequence protocol.Sequence, values ...string,
) {
	r.t.Helper()
	b := batchAt(sequence)
	b.ProducerEpoch = epoch
	for _, value := range values {
		b.Add(createdAt.Add(-time.Minute).UnixMilli(), nil, []byte(value))
	}
	r.send(b)
}

func (r sourcesRig) send(b *batch.Builder) (offset int64) {
	r.t.Helper()
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build(nil)}}},
	}}
	for attempt := 1; ; attempt++ {
		answer := r.nodes[0].ask(r.t, req, 11).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if answer.ErrorCode != kerr.NotLeaderForPartition.Code || attempt == 5 { // an original may be in the store
			r.check(kerr.ErrorForCode(answer.ErrorCode))
			return answer.BaseOffset
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (r sourcesRig) history() trashadmin.History {
	r.t.Helper()
	history, err := trashadmin.ReadHistory(r.t.Context(), r.nodes[0].client(r.t), "t")
	r.check(err)
	return history
}

func (r sourcesRig) beginMerge(id protocol.TopicID) (swaps bool) {
	r.t.Helper()
	req := trash.Request{As: "t", Displacement: topicrestore.Displacement{Merge: true}}
	answer, err := trashadmin.Restore(r.t.Context(), r.nodes[0].client(r.t), trash.Entry{ID: id}, req)
	r.check(err)
	return answer.Swaps
}

func (r sourcesRig) expectMerged(id protocol.TopicID, want ...string) {
	r.t.Helper()
	r.awaitMerged(id, want...)
	r.expectPossibleDouble(false)
}

func (r sourcesRig) expectPossibleDouble(want bool) {
	r.t.Helper()
	same(r.t, "a possible double is reported", strings.Contains(r.health(0), "may repeat records"), want)
}

func (r sourcesRig) awaitMerged(id protocol.TopicID, want ...string) topicrestore.Outcome {
	r.t.Helper()
	cl := r.nodes[0].client(r.t)
	outcome, err := trashadmin.AwaitSwap(r.t.Context(), cl, id, "t", func(string) {})
	r.check(err)
	r.expectCommittedValues("t", want...)
	listed, err := trashadmin.ListCurrent(r.t.Context(), cl)
	r.check(err)
	same(r.t, "topics in the trash", len(listed.Topics), 0)
	return outcome
}

func TestAMergeTakesABatchOnceThatWasSentToTwoTopics(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id, first := r.history().Live.ID, time.Now()
		r.sendBatch(first, 0, "a")
		r.recreate()
		r.sendBatch(first, 0, "a")
		second := time.Now()
		r.sendBatch(second, 1, "b")
		r.recreate()
		r.sendBatch(second, 1, "b")
		r.recreate()
		third := time.Now()
		r.sendBatch(third, 0, "c") // the producer counts from 0 again
		r.beginMerge(id)
		time.Sleep(5 * time.Second)
		r.sendBatch(third, 0, "c")
		r.expectMerged(id, "a", "b", "c")
	})
}

func TestAMergeKnowsARetryOfABatchThatIsOnlyInTheStore(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		r.set("t", "remote.storage.enable", "true")
		r.set("t", "local.retention.ms", "1000")
		id, createdAt := r.history().Live.ID, time.Now()
		r.sendBatch(createdAt, 0, "a")
		time.Sleep(30 * time.Minute)
		r.recreate()
		r.sendBatch(createdAt, 0, "a")
		r.beginMerge(id)
		r.expectMerged(id, "a")
	})
}

func TestARestoredTopicKnowsARetryOfAProducersFirstBatch(t *testing.T) {
	for name, configs := range map[string]map[string]string{
		"local":                         nil,
		"only tiered":                   {"remote.storage.enable": "true", "local.retention.ms": "1000"},
		"diskless":                      {"diskless.enable": "true"},
		"diskless with log append time": {"diskless.enable": "true", "message.timestamp.type": "LogAppendTime"},
		"log append time":               {"message.timestamp.type": "LogAppendTime"},
	} {
		for _, sent := range []string{"before the deletion", "to the namesake"} {
			t.Run(name+", "+sent, func(t *testing.T) {
				withSources(t, 1, func(r sourcesRig) {
					id, createdAt := r.history().Live.ID, time.Now()
					merges := sent == "to the namesake"
					for config, value := range configs {
						r.set("t", config, value)
					}
					time.Sleep(time.Second)
					if merges {
						r.recreate()
					}
					r.sendBatch(createdAt, 0, "a")
					if !merges {
						time.Sleep(30 * time.Minute)
						r.remove("t")
					}
					time.Sleep(time.Second)
					same(r.t, "swaps", r.beginMerge(id), merges)
					time.Sleep(5 * time.Second)
					r.sendBatch(createdAt, 0, "a")
					r.sendBatch(time.Now(), 0, "b")
					r.expectCommittedValues("t", "a", "b")
				})
			})
		}
	}
}

func TestARetryWithNewTimestampsIsStoredOnceIfItsOriginalFollowsTheRestore(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id := r.history().Live.ID
		r.remove("t")
		r.beginMerge(id)
		time.Sleep(time.Hour)
		for range 2 {
			r.sendBatch(time.Now(), 0, "a")
			r.sendBatch(time.Now(), 1, "b")
			time.Sleep(time.Second)
		}
		r.expectCommittedValues("t", "a", "b")
	})
}

func TestAMergeKeepsBatchesWhoseSequenceBeganAgainInAnEarlierSource(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id := r.history().Live.ID
		r.sendBatch(time.Now(), 0, "a")
		r.sendBatch(time.Now(), 1, "b")
		r.recreate()
		r.sendBatch(time.Now(), 0, "c")
		r.recreate()
		r.sendBatch(time.Now(), 1, "d")
		r.beginMerge(id)
		r.expectMerged(id, "a", "b", "c", "d")
	})
}

func TestAReplacementDoesNotWaitForTheLiveTopicsStore(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id, cl := r.history().Live.ID, r.nodes[0].client(r.t)
		r.recreate()
		r.set("t", "remote.storage.enable", "true")
		r.set("t", "local.retention.ms", "1000")
		r.sendBatch(time.Now(), 0, "a")
		time.Sleep(30 * time.Minute)
		r.sendBatch(time.Now(), 1, "b")
		r.faults.Set(vfs.Rule{Ops: vfs.OpOpen | vfs.OpRead | vfs.OpCreate, Path: "/store", Err: syscall.EIO})
		defer r.faults.Set()
		replace := trash.Request{As: "t", Displacement: topicrestore.Displacement{Replace: true}}
		_, err := trashadmin.Restore(r.t.Context(), cl, trash.Entry{ID: id}, replace)
		r.check(err)
		ctx, cancel := context.WithTimeout(r.t.Context(), 10*time.Second)
		defer cancel()
		_, err = trashadmin.AwaitSwap(ctx, cl, id, "t", func(string) {})
		r.check(err)
	})
}

func TestRecordsBehindAnOpenTransactionPrecedeThoseOfTheNextSource(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id := r.history().Live.ID
		r.recreate()
		commit := r.openTransaction("a")
		r.writeValues("t", 0, "b")
		r.recreate()
		r.writeValues("t", 0, "c")
		r.beginMerge(id)
		time.Sleep(5 * time.Second)
		commit()
		r.expectMerged(id, "a", "b", "c")
	})
}

func TestAMergeFromTheBackupTakesTheLaterTopicsInTheTrash(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		r.writeValues("t", 0, "a")
		at := r.moment()
		r.purge()
		r.createOn(0, "t", 1)
		r.writeValues("t", 0, "b")
		r.remove("t")
		merge := topicrestore.Displacement{Merge: true}
		resp, err := r.try(topicrestore.Request{Topic: "t", As: "t", At: at, Displacement: merge})
		r.check(err)
		r.expectMerged(resp.ID, "a", "b")
	})
}

func TestAMergeThatIsCancelledInItsLastPhaseKeepsItsSources(t *testing.T) {
	withSources(t, 3, func(r sourcesRig) {
		id := r.history().Live.ID
		r.writeValues("t", 0, "a")
		offsets := kadm.OffsetsList{{Topic: "t", At: 1}}.Offsets()
		r.check(r.all.admin(r.t).CommitAllOffsets(r.t.Context(), "g", offsets))
		r.recreate()
		r.writeValues("t", 0, "b")
		closeNode(r.t, r.nodes[2].Node) // the last phase waits for its group coordinator
		r.beginMerge(id)
		time.Sleep(10 * time.Second)
		same(r.t, "the live topic", r.history().Live.ID, id)
		r.recreate()
		r.writeValues("t", 0, "c")
		r.start(2, r.nodeConfig(2))
		r.beginMerge(id)
		r.expectMerged(id, "a", "b", "c")
	}, "offsets.topic.num.partitions", "3", "offsets.topic.replication.factor", "1")
}

func TestATransactionEndsInADeletedTopicWhoseLeaderWasBehindItsCoordinator(t *testing.T) {
	withSources(t, 3, func(r sourcesRig) {
		ctx := r.t.Context()
		r.remove("t")
		r.createOn(0, "t", 3)
		time.Sleep(time.Second)
		id := r.history().Live.ID
		var cl *kgo.Client
		for n := 0; cl == nil; n++ {
			time.Sleep(time.Second)
			if found := r.all.admin(r.t).FindTxnCoordinators(ctx, fmt.Sprint(n)); found[fmt.Sprint(n)].NodeID == 2 {
				cl = r.all.client(r.t, kgo.TransactionalID(fmt.Sprint(n)), kgo.DefaultProduceTopic("t"))
			}
		}
		commit := func(value string) {
			r.check(cl.BeginTransaction())
			r.check(cl.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
			r.heal()
			r.check(cl.EndTransaction(ctx, kgo.TryCommit))
		}
		commit("a")
		time.Sleep(time.Second)
		r.network.Cut(r.host(0), r.host(2)) // from the controller
		_, err := r.nodes[0].admin(r.t).DeleteTopic(ctx, "t")
		r.check(err)
		r.createOn(0, "t", 1)
		time.Sleep(200 * time.Millisecond)
		commit("b")

		_, err = trashadmin.Restore(ctx, r.nodes[0].client(r.t), trash.Entry{ID: id}, trash.Request{As: "back"})
		r.check(err)
		time.Sleep(5 * time.Second)
		stable, err := r.all.admin(r.t).ListCommittedOffsets(ctx, "back")
		r.check(err)
		same(r.t, "the last stable offset, after two records and their markers", stable["back"][0].Offset, int64(4))
	}, "transaction.state.log.num.partitions", "3")
}

func TestATopicCanBeRestoredThroughABrokerThatHasNotSeenItsDeletion(t *testing.T) {
	withSources(t, 3, func(r sourcesRig) {
		id := r.history().Live.ID
		r.writeValues("t", 0, "a")
		r.isolate(2)
		time.AfterFunc(700*time.Millisecond, r.heal)
		_, err := r.nodes[0].admin(r.t).DeleteTopic(r.t.Context(), "t")
		r.check(err)
		_, err = trashadmin.Restore(r.t.Context(), r.nodes[2].client(r.t), trash.Entry{ID: id}, trash.Request{As: "t"})
		r.check(err)
		r.expectCommittedValues("t", "a")
	})
}

func TestAMergeKnowsARetryOfABatchThatHasTheBrokersTimestamp(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		r.set("t", "message.timestamp.type", "LogAppendTime")
		time.Sleep(time.Second)
		id, createdAt := r.history().Live.ID, time.Now()
		r.sendBatch(createdAt, 0, "a")
		r.sendBatch(createdAt, 1, "b")
		r.recreate()
		r.sendBatch(createdAt, 1, "b")
		r.beginMerge(id)
		r.expectMerged(id, "a", "b")
	})
}

func TestAMarkerBetweenTwoAttemptsOfAMergeSkipsNoRecord(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id, n, ctx := r.history().Live.ID, r.nodes[0], r.t.Context()
		r.writeValues("t", 0, "a")
		producer, epoch, err := n.client(r.t, kgo.TransactionalID("idle")).ProducerID(ctx)
		r.check(err)
		add := &kmsg.AddPartitionsToTxnRequest{TransactionalID: "idle", ProducerID: producer, ProducerEpoch: epoch}
		add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}}
		r.check(kerr.ErrorForCode(n.ask(r.t, add, 3).(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode))
		r.recreate()
		r.writeValues("t", 0, "b")
		open := n.client(r.t, kgo.TransactionalID("open"), kgo.DefaultProduceTopic("t"))
		r.check(open.BeginTransaction())
		r.check(open.ProduceSync(ctx, kgo.StringRecord("c")).FirstErr())
		r.beginMerge(id)
		time.Sleep(5 * time.Second) // b is copied
		r.recreate()

		end := &kmsg.EndTxnRequest{TransactionalID: "idle", ProducerID: producer, ProducerEpoch: epoch}
		r.check(kerr.ErrorForCode(n.ask(r.t, end, 3).(*kmsg.EndTxnResponse).ErrorCode))
		r.check(open.EndTransaction(ctx, kgo.TryCommit))
		time.Sleep(5 * time.Second)
		r.beginMerge(id)
		r.expectMerged(id, "a", "b", "c")
	})
}
