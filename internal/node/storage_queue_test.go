package node

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tieredQueue is the share group "q" on the tiered topic "t".
type tieredQueue struct {
	storageTestCluster
	nodes []*Node
}

func (q tieredQueue) check(err error) {
	q.Helper()
	if err != nil {
		q.Fatal(err)
	}
}

func (q tieredQueue) connect(options ...kgo.Opt) *kgo.Client {
	q.Helper()
	seeds := kgo.SeedBrokers(lagHost(0)+":9092", lagHost(1)+":9092")
	cl, err := kgo.NewClient(append(options, seeds, kgo.Dialer(q.network.Dial), kgo.DefaultProduceTopic("t"))...)
	q.check(err)
	return cl
}

func newTieredQueue(c storageTestCluster, nodes int, policy string, configs map[string]string) tieredQueue {
	q := tieredQueue{storageTestCluster: c}
	for i := range nodes {
		q.nodes = append(q.nodes, c.start(i, "file:///shared"))
	}
	time.Sleep(30 * time.Second) // until the quorum has grown
	cl := q.connect()
	defer cl.Close()
	for name, configs := range map[string]map[string]*string{
		"dlq.q": {"errors.deadletterqueue.group.enable": new("true")},
		"t": {
			"remote.storage.enable": new("true"), "local.retention.ms": new("1000"), "segment.ms": new("1000"),
			"cleanup.policy": &policy,
		},
	} {
		_, err := kadm.NewClient(cl).CreateTopic(c.Context(), 1, int16(nodes), configs, name)
		q.check(err)
	}
	group := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "q",
	}
	configs["share.auto.offset.reset"] = "earliest"
	for name, value := range configs {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, group)
	resp, err := req.RequestWith(c.Context(), cl)
	if q.check(err); resp.Resources[0].ErrorCode != 0 {
		q.Fatal(*resp.Resources[0].ErrorMessage)
	}
	return q
}

func queueJob(value string, header ...string) *kgo.Record {
	r := kgo.KeyStringRecord(value[:1], value)
	if len(header) > 0 {
		r.Headers = []kgo.RecordHeader{{Key: header[0], Value: []byte(header[1])}}
	}
	return r
}

func (q tieredQueue) transact(end kgo.TransactionEndTry, jobs ...*kgo.Record) {
	cl := q.connect(kgo.TransactionalID("x"))
	defer cl.Close()
	q.check(cl.BeginTransaction())
	q.check(cl.ProduceSync(q.Context(), jobs...).FirstErr())
	q.check(cl.EndTransaction(q.Context(), end))
}

// awaitBucketOnly returns the leader's index, once its disk has no record left.
func (q tieredQueue) awaitBucketOnly() int {
	for range 60 {
		time.Sleep(10 * time.Second)
		for i, n := range q.nodes {
			if p, err := n.replicas.Leader(n.metadata.Image().Topic("t").ID, 0); err == nil &&
				p.Offsets().LocalStart == p.Offsets().LogEnd {
				return i
			}
		}
	}
	q.Fatal("the records stay on the leader's disk")
	return 0
}

// expect consumes for a while, and rejects the jobs whose key is "r".
func (q tieredQueue) expect(topic string, want ...string) {
	q.Helper()
	options := []kgo.Opt{kgo.ConsumeTopics(topic), kgo.FetchMaxWait(2 * time.Second)}
	if topic == "t" {
		options = append(options, kgo.ShareGroup("q"))
	}
	cl := q.connect(options...)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(q.Context(), 20*time.Second)
	defer cancel()
	var got []string
	for ctx.Err() == nil {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			if got = append(got, string(r.Value)); topic == "t" && string(r.Key) == "r" {
				r.Ack(kgo.AckReject)
			}
		}
	}
	if !slices.Equal(got, want) {
		q.Errorf("%s has delivered %q, want %q", topic, got, want)
	}
}

func TestQueueFeaturesWorkOnRecordsInTheBucketAcrossALeaderChange(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		q := newTieredQueue(c, 3, "delete", map[string]string{
			"share.isolation.level": "read_committed", "ottla.share.filter": "skip IS NULL",
			"ottla.share.ttl.enable": "true", "ottla.share.delay.enable": "true",
			"errors.deadletterqueue.topic.name": "dlq.q", "errors.deadletterqueue.copy.record.enable": "true",
		})
		q.transact(kgo.TryAbort, queueJob("aborted"))
		q.transact(kgo.TryCommit, queueJob("expired", "ottla.ttl.ms", "1"), queueJob("filtered", "skip", "1"),
			queueJob("plain"), queueJob("rejected"))
		leader := q.awaitBucketOnly()
		q.expect("t", "plain", "rejected")
		q.expect("dlq.q", "expired", "rejected")

		due := time.Now().Add(6 * time.Minute)
		q.transact(kgo.TryAbort, queueJob("aborted again"))
		q.transact(kgo.TryCommit, queueJob("delayed", "ottla.deliver.at", fmt.Sprint(due.UnixMilli())), queueJob("later"))
		q.awaitBucketOnly()
		c.stop(q.nodes[leader])
		q.expect("t", "later")
		time.Sleep(time.Until(due))
		q.expect("t", "delayed")
	})
}

func TestAShareGroupPassesOverWhatWasAbortedOrCompactedInTheBucket(t *testing.T) {
	for _, priority := range []string{"false", "true"} {
		inStorageCluster(t, func(c storageTestCluster) {
			q := newTieredQueue(c, 1, "compact", map[string]string{
				"share.isolation.level": "read_committed", "ottla.share.priority.enable": priority,
			})
			q.transact(kgo.TryCommit, queueJob("a1"), queueJob("b1"), queueJob("c1"))
			q.transact(kgo.TryCommit, queueJob("a2"), queueJob("c2"))
			q.transact(kgo.TryAbort, queueJob("b2"))
			q.awaitBucketOnly()
			time.Sleep(time.Minute) // for the compaction
			q.expect("t", "b1", "a2", "c2")
		})
	}
}
