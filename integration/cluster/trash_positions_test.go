package cluster

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

// positionsRig follows groups, queues and transactions through the trash.
type positionsRig struct{ *disklessRig }

func newPositionsRig(t *testing.T, nodes int, properties ...string) positionsRig {
	properties = append(properties, "share.coordinator.state.topic.num.partitions", "1")
	return positionsRig{newDisklessRig(t, nodes, properties...)}
}

// discard moves a topic to the trash.
func (r positionsRig) discard(topic string) protocol.TopicID {
	r.t.Helper()
	adm := r.all.admin(r.t)
	topics, err := adm.ListTopics(r.t.Context(), topic)
	r.check(err)
	_, err = adm.DeleteTopic(r.t.Context(), topic)
	r.check(err)
	time.Sleep(time.Second) // until every broker knows
	return protocol.TopicID(topics[topic].ID)
}

func (r positionsRig) askTrash(through int, request trash.Request) {
	r.t.Helper()
	body, err := json.Marshal(request)
	r.check(err)
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(trash.Tag, body)
	r.check(kerr.ErrorForCode(r.nodes[through].ask(r.t, req, 1).(*kmsg.DescribeClusterResponse).ErrorCode))
}

func (r positionsRig) restoreAs(id protocol.TopicID, name string) {
	r.t.Helper()
	r.askTrash(0, trash.Request{Action: trash.Restore, ID: id, As: name})
}

func (r positionsRig) commit(topic string, at int64) {
	r.t.Helper()
	time.Sleep(time.Second) // until every broker knows a new topic
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: at, LeaderEpoch: -1})
	r.check(r.all.admin(r.t).CommitAllOffsets(r.t.Context(), "readers", offsets))
}

func offsetFetchOf(topic string) *kmsg.OffsetFetchRequest {
	topics := []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	return &kmsg.OffsetFetchRequest{Group: "readers", Topics: topics, RequireStable: true}
}

// expectOffsets checks all offsets of the group "readers", each as TOPIC=OFFSET.
func (r positionsRig) expectOffsets(want ...string) {
	r.t.Helper()
	offsets, err := r.all.admin(r.t).FetchOffsets(r.t.Context(), "readers")
	r.check(err)
	var got []string
	for _, o := range offsets.Sorted() {
		got = append(got, fmt.Sprint(o.Topic, "=", o.At))
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("offsets %v, want %v", got, want)
	}
}

// expectStable asks the first node as a consumer does.
func (r positionsRig) expectStable(topic string, want int64) {
	r.t.Helper()
	resp := r.nodes[0].ask(r.t, offsetFetchOf(topic), 7).(*kmsg.OffsetFetchResponse)
	r.check(kerr.ErrorForCode(resp.ErrorCode))
	if p := resp.Topics[0].Partitions[0]; p.ErrorCode != 0 || p.Offset != want {
		r.t.Fatalf("offset in %s: %+v, want %d", topic, p, want)
	}
}

// expectJobs takes jobs, each as VALUE#DELIVERIES. It releases one that is followed by "!", and accepts the others.
// Unless the last one is released, no further job may come.
func (r positionsRig) expectJobs(queue, topic string, want ...string) {
	r.t.Helper()
	cl := r.all.client(r.t)
	defer cl.Close()
	w := groupadmin.JoinQueue(r.t.Context(), cl, queue, topic)
	var got []string
	var failure error
	for misses := 0; misses == 0 || (misses < 50 && len(got) < len(want)); {
		job, err := w.Take(r.t.Context())
		if job == nil {
			misses, failure = misses+1, err
			time.Sleep(100 * time.Millisecond)
			continue
		}
		name := fmt.Sprintf("%s#%d", job.Record.Value, job.Deliveries)
		if slices.Contains(want, name+"!") {
			got = append(got, name+"!")
			r.check(w.Acknowledge(r.t.Context(), job, kgo.AckRelease))
			break
		}
		got, misses = append(got, name), 0
		r.check(w.Acknowledge(r.t.Context(), job, kgo.AckAccept))
	}
	r.check(w.Leave(r.t.Context()))
	if !slices.Equal(got, want) {
		r.t.Fatalf("queue %s on %s delivered %v, want %v: %v", queue, topic, got, want, failure)
	}
}

func (r positionsRig) writeKeyed(topic string, values ...string) {
	for _, v := range values {
		r.write(&kgo.Record{Topic: topic, Key: []byte(v), Value: []byte(v)})
	}
}

// contents returns a topic's configs, and the batches of its first partition.
func (r positionsRig) contents(topic string) []any {
	configs, err := r.all.admin(r.t).DescribeTopicConfigs(r.t.Context(), topic)
	r.check(err)
	r.check(configs[0].Err)
	return []any{configs[0].Configs, r.batches(topic, 0)}
}

func TestEveryKindOfTopicReturnsFromTheTrashWithItsPositions(t *testing.T) {
	t.Run("name unused", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { restoreEveryKind(t, "") }) })
	t.Run("name reused", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { restoreEveryKind(t, "-old") }) })
}

// restoreEveryKind uses each name again if there is a suffix for the restored topics.
func restoreEveryKind(t *testing.T, suffix string) {
	r := newPositionsRig(t, 3)
	r.createTopic("compacted", 1, "cleanup.policy", "compact")
	r.createDiskless("diskless", 1)
	r.createTopic("plain", 1, "retention.ms", "900000000")
	r.createTopic("tiered", 1, "remote.storage.enable", "true", "local.retention.ms", "1")
	topics := []string{"compacted", "diskless", "plain", "tiered"}
	for _, topic := range topics {
		r.writeKeyed(topic, "a", "b")
	}
	r.rewriteAll()
	before, ids := map[string][]any{}, map[string]protocol.TopicID{}
	var offsets []string
	for _, topic := range topics {
		r.writeKeyed(topic, "c")
		r.commit(topic, 2)
		r.all.createQueue(t, groupadmin.QueueSpec{Name: topic})
		r.expectJobs(topic, topic, "a#1", "b#1!")
		before[topic] = r.contents(topic)
		ids[topic] = r.discard(topic)
	}
	r.expectOffsets()
	for _, topic := range topics {
		if suffix != "" {
			r.createTopic(topic, 1)
			r.writeKeyed(topic, "x", "y")
			r.commit(topic, 1)
			r.expectJobs(topic, topic, "x#1", "y#1!")
			offsets = append(offsets, topic+"=1")
		}
		offsets = append(offsets, topic+suffix+"=2")
	}
	r.restart(0, 1, 2)
	time.Sleep(15 * time.Second)
	for _, topic := range topics {
		r.restoreAs(ids[topic], topic+suffix)
	}
	time.Sleep(time.Second) // the client may ask any node for the name of a topic id
	r.expectOffsets(offsets...)
	for _, topic := range topics {
		r.expectJobs(topic, topic+suffix, "b#2", "c#1")
		if after := r.contents(topic + suffix); !reflect.DeepEqual(after, before[topic]) {
			t.Errorf("%s was\n%v\nand is\n%v", topic, before[topic], after)
		}
		if suffix != "" {
			r.expectJobs(topic, topic, "y#2")
		}
	}
}

func TestPositionsInTheTrashOutliveExpiryAndGoWithAPurge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPositionsRig(t, 1, "offsets.retention.minutes", "1", "offsets.retention.check.interval.ms", "10000")
		r.createTopic("t", 1)
		r.writeKeyed("t", "a", "b")
		r.commit("t", 0)
		// Kafka's record for a commit with a retention time has no topic id.
		commit := &kmsg.OffsetCommitRequest{Group: "readers", Generation: -1, RetentionTimeMillis: 1000}
		commit.Topics = []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}},
		}
		r.nodes[0].ask(t, commit, 2)
		r.check(groupadmin.StartQueue(t.Context(), r.all.client(t), "unconfigured", "t", "earliest",
			config.Predecessor{}))
		r.expectJobs("unconfigured", "t", "a#1", "b#1!")
		id := r.discard("t")
		r.expectStable("t", -1)
		r.expectStable(trash.HiddenName(id), -1)
		time.Sleep(6 * time.Minute)
		r.restoreAs(id, "u")
		r.expectStable("u", 1)
		r.expectJobs("unconfigured", "u", "b#2!")

		r.askTrash(0, trash.Request{Action: trash.Purge, ID: r.discard("u")})
		time.Sleep(2 * time.Minute)
		if groups, err := r.all.admin(t).ListGroups(t.Context()); err != nil || len(groups) > 0 {
			t.Errorf("groups after the purge: %v, %v", groups, err)
		}
	})
}

func TestAQueueRestsWhileItsTopicIsInTheTrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPositionsRig(t, 1)
		r.createTopic("jobs", 1, "ottla.retention", "until-finished")
		r.all.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "jobs"}, "ottla.share.delay.enable=true")
		r.all.createQueue(t, groupadmin.QueueSpec{Name: "brief", Topic: "jobs"}, "ottla.share.ttl.ms=30000")
		r.writeKeyed("jobs", "a")
		delay := []kgo.RecordHeader{{Key: "ottla.delay.ms", Value: []byte("180000")}}
		r.write(&kgo.Record{Topic: "jobs", Value: []byte("late"), Headers: delay})
		r.writeKeyed("jobs", "b", "c")
		r.expectJobs("q", "jobs", "a#1", "b#1", "c#1!")
		id := r.discard("jobs")
		r.restart(0)
		time.Sleep(time.Minute)
		r.all.expectEndOffset(t, "dlq.brief", 0)

		r.restoreAs(id, "t")
		r.all.expectKeptFrom(t, 1)
		r.all.expectEndOffset(t, "dlq.brief", 4)
		r.expectJobs("q", "t", "c#2")
		time.Sleep(90 * time.Second)
		r.expectJobs("q", "t", "late#1")
	})
}

func TestACoordinatorThatMayHaveMissedARestoreDoesNotDenyAnOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPositionsRig(t, 3)
		r.createTopic("t", 1)
		r.commit("t", 7)
		id := r.discard("t")
		coordinator := int(r.all.admin(t).FindGroupCoordinators(t.Context(), "readers")["readers"].NodeID) - 1
		r.isolate(coordinator)
		resp := r.nodes[coordinator].ask(t, offsetFetchOf("t"), 7).(*kmsg.OffsetFetchResponse)
		if !kerr.IsRetriable(kerr.ErrorForCode(resp.ErrorCode)) {
			t.Errorf("a coordinator that cannot know of a restore answered %+v", resp)
		}
		time.Sleep(15 * time.Second)
		r.askTrash((coordinator+1)%3, trash.Request{Action: trash.Restore, ID: id})
		r.heal()
		time.Sleep(15 * time.Second) // the client may ask any node for the name of a topic id
		r.expectOffsets("t=7")
	})
}

func TestARegexSubscriptionLosesATopicToTheTrashAndGetsItBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPositionsRig(t, 1)
		r.createTopic("t", 1)
		r.commit("t", 0)
		req := &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "readers", MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicRegex: new("[^_].*"),
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		expectTopics := func(want int) {
			t.Helper()
			for range 6 {
				resp := r.nodes[0].ask(t, req, 1).(*kmsg.ConsumerGroupHeartbeatResponse)
				r.check(kerr.ErrorForCode(resp.ErrorCode))
				req.MemberEpoch = resp.MemberEpoch
				if resp.Assignment != nil {
					req.Topics = req.Topics[:0]
					for _, topic := range resp.Assignment.Topics {
						req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic(topic))
					}
				}
				time.Sleep(5 * time.Second)
			}
			if len(req.Topics) != want {
				t.Fatalf("assigned %v, want %d topics", req.Topics, want)
			}
		}
		expectTopics(1)
		id := r.discard("t")
		expectTopics(0)
		r.restoreAs(id, "u")
		expectTopics(1)
		r.expectStable("u", 0)
	})
}

func TestPendingOffsetsStayWithTheirTopicInTheTrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPositionsRig(t, 1)
		r.createTopic("t", 1)
		r.commit("t", 1)
		producer, epoch, err := r.all.client(t, kgo.TransactionalID("x")).ProducerID(t.Context())
		r.check(err)
		r.nodes[0].ask(t, &kmsg.TxnOffsetCommitRequest{
			TransactionalID: "x", ProducerID: producer, ProducerEpoch: epoch, Group: "readers", Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{
				{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 2}}},
			},
		}, 5)
		id := r.discard("t")
		r.expectStable("t", -1)
		r.createTopic("t", 1)
		r.expectStable("t", -1)
		r.commit("t", 9)
		r.expectStable("t", 9)
		r.restoreAs(id, "u")
		resp := r.nodes[0].ask(t, offsetFetchOf("u"), 7).(*kmsg.OffsetFetchResponse)
		if resp.Topics[0].Partitions[0].ErrorCode != kerr.UnstableOffsetCommit.Code {
			t.Errorf("a pending offset is stable: %+v", resp)
		}
		end := &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: producer, ProducerEpoch: epoch, Commit: true}
		r.nodes[0].ask(t, end, 5)
		time.Sleep(time.Second)
		r.expectOffsets("t=9", "u=2")
		r.restart(0)
		r.expectOffsets("t=9", "u=2")
	})
}

func TestATransactionEndsInItsTopicWhereverThatIs(t *testing.T) {
	for _, steps := range []string{
		"delete commit restore", "delete abort restore", "delete create timeout restore",
		"delete create restore restart commit", "stop commit delete start restore",
		"delete create write delete create commit restore",
	} {
		t.Run(steps, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { endAroundTheTrash(t, strings.Fields(steps)) })
		})
	}
}

// endAroundTheTrash begins a transaction in the topic "t", takes the steps, and reads the restored topics.
func endAroundTheTrash(t *testing.T, steps []string) {
	r := newPositionsRig(t, 3)
	// These versions write by name, and add a partition only once.
	cl := r.all.client(t, kgo.TransactionalID("x"), kgo.MaxVersions(kversion.V2_7_0()))
	_, _, err := cl.ProducerID(t.Context())
	r.check(err)
	coordinator := r.coordinator(r.all, "x")
	leader := (coordinator + 1) % 3
	r.check(cl.BeginTransaction())
	var deleted []protocol.TopicID
	for _, step := range append([]string{"create", "write"}, steps...) {
		switch step {
		case "create":
			r.createOn(0, "t", int32(leader+1))
		case "write":
			r.check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("inside")}).FirstErr())
		case "delete":
			deleted = append(deleted, r.discard("t"))
		case "commit", "abort":
			r.check(cl.EndTransaction(t.Context(), step == "commit"))
		case "timeout":
			time.Sleep(time.Minute)
		case "restart":
			r.restart(0, 1, 2)
		case "stop":
			r.stopAll(leader)
		case "start":
			r.restart(leader)
		case "restore":
			for i, id := range deleted {
				r.restoreAs(id, fmt.Sprint("old", i))
			}
		}
		time.Sleep(time.Second)
	}
	want := []string{"later"}
	if slices.Contains(steps, "commit") {
		want = []string{"inside", "later"}
	}
	for i := range deleted {
		topic := fmt.Sprint("old", i)
		r.writeValues(topic, 0, "later")
		if got := readCommitted(t, r.all, topic, len(want)); !slices.Equal(got, want) {
			t.Errorf("%s has %v, want %v", topic, got, want)
		}
	}
}
