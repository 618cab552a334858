package cluster

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/admin/groupadmin"
	"ottla/log/vfs"
)

// createQueue takes group configs as "name=value".
func (n *node) createQueue(t *testing.T, spec groupadmin.QueueSpec, configs ...string) {
	t.Helper()
	spec.Configs = map[string]string{}
	for _, c := range configs {
		name, value, _ := strings.Cut(c, "=")
		spec.Configs[name] = value
	}
	if _, err := groupadmin.CreateQueue(t.Context(), n.client(t), spec); err != nil {
		t.Fatal(err)
	}
}

// expectEndOffset asks nothing about a queue, so it wakes none.
func (n *node) expectEndOffset(t *testing.T, topic string, want int64) {
	t.Helper()
	ends, err := n.admin(t).ListEndOffsets(t.Context(), topic)
	if got := ends[topic][0]; err != nil || got.Err != nil || got.Offset != want {
		t.Fatalf("%s ends at %+v, want %d: %v", topic, got, want, err)
	}
}

func TestAQueueResumesAfterARestartWithoutAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const enable = "errors.deadletterqueue.group.enable"
		disk := vfs.NewMem()
		n := startBubbleNode(t, disk, smallShareTopics)
		n.createQueue(t, groupadmin.QueueSpec{Name: "g", Topic: "t"}, "ottla.share.ttl.ms=60000")
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "dlq.g", enable, "false")
		n.produce(t, "t", 0, 3)
		a := rigShareGroup(t, n).member("a")
		a.expect("0-0#1", atMostRecords(1))
		a.mustAcknowledge(0, 0, kgo.AckReject)

		n = startBubbleNode(t, disk.CrashClone(nil, 0), smallShareTopics)
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "dlq.g", enable, "true")
		time.Sleep(10 * time.Second)
		n.expectEndOffset(t, "dlq.g", 1)
		time.Sleep(time.Minute)
		n.expectEndOffset(t, "dlq.g", 3)
	})
}

func TestTheDefaultTTLOfABacklogCountsFromItsArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		n := startBubbleNode(t, disk, smallShareTopics)
		n.createQueue(t, groupadmin.QueueSpec{Name: "g", Topic: "t"}, "ottla.share.ttl.ms=60000")
		produceOld := func() {
			cl := n.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
			defer cl.Close()
			old := &kgo.Record{Topic: "t", Timestamp: time.Now().AddDate(0, 0, -5)}
			if err := cl.ProduceSync(t.Context(), old).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		produceOld()
		time.Sleep(40 * time.Second)
		produceOld()
		closeNode(t, n.Node)
		n = startBubbleNode(t, disk, smallShareTopics) // one scan now reads both batches
		time.Sleep(10 * time.Second)
		n.expectEndOffset(t, "dlq.g", 0)
		time.Sleep(30 * time.Second)
		n.expectEndOffset(t, "dlq.g", 1)
		time.Sleep(40 * time.Second)
		n.expectEndOffset(t, "dlq.g", 2)
	})
}

func TestRecordsExpireInAQueueThatWasNeverAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
		n.createQueue(t, groupadmin.QueueSpec{Name: "q"})
		time.Sleep(10 * time.Minute)
		n.produce(t, "q", 0, 2)
		time.Sleep(10 * time.Minute)
		n.expectEndOffset(t, "dlq.q", 0)
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeGroupConfig, "q", "ottla.share.ttl.ms", "1000")
		time.Sleep(10 * time.Second)
		n.expectEndOffset(t, "dlq.q", 2)
	})
}

func TestAQueueResumesOnANewLeaderWithoutAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		configs := c.founders()
		for i, config := range configs {
			config.Properties = smallShareTopics
			configs[i] = config
		}
		c.startAll(0, configs)
		c.nodes[0].createQueue(t, groupadmin.QueueSpec{Name: "q", ReplicationFactor: 3}, "ottla.share.ttl.ms=60000")
		// Each node goes down once, so the queue's leader does, and so does its share coordinator.
		for i := range 3 {
			other := c.nodes[(i+1)%3]
			c.awaitHealthy((i + 1) % 3)
			other.produce(t, "q", 0, 1)
			closeNode(t, c.nodes[i].Node)
			time.Sleep(90 * time.Second)
			other.expectEndOffset(t, "dlq.q", int64(i+1))
			c.start(i, configs[i])
		}
	})
}

func TestTheBacklogOfAPlainShareGroupIsExportedAfterARestart(t *testing.T) {
	config := ottla.Config{
		Data: "/data", FS: vfs.NewMem(), Listen: "127.0.0.1:0", HTTP: "127.0.0.1:0", Properties: smallShareTopics,
	}
	n := startNode(t, config)
	n.topic(t, "t", 1)
	n.produce(t, "t", 0, 3)
	rigShareGroup(t, n).resetTo(1)
	closeNode(t, n.Node)

	n = startNode(t, config)
	await(t, time.Minute, "the backlog's metric", func() bool {
		resp, err := http.Get("http://" + n.HTTPAddr().String() + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		metrics, err := io.ReadAll(resp.Body)
		return err == nil && strings.Contains(string(metrics), `ottla_queue_records{group="g",state="ready",topic="t"} 2`)
	})
}

func TestDeadLettersEndAfterOneRoundOfACycle(t *testing.T) {
	for _, copies := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			// The chain q, dlq.0, dlq.1 leads into the cycle dlq.2, dlq.3, dlq.4.
			topics := []string{"q", "dlq.0", "dlq.1", "dlq.2", "dlq.3", "dlq.4", "dlq.2"}
			n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
			for i, topic := range topics[:6] {
				n.createQueue(t, groupadmin.QueueSpec{Name: topic, DeadLetterTopic: topics[i+1]}, "ottla.share.ttl.ms=1",
					fmt.Sprint("errors.deadletterqueue.copy.record.enable=", copies))
			}
			n.produce(t, "q", 0, 1)
			time.Sleep(time.Minute)
			for _, topic := range topics {
				n.expectEndOffset(t, topic, 1)
			}
			if last := n.consumeAll(t, "dlq.4", 1)[0]; copies && string(last.Value) != "0" {
				t.Errorf("the last letter is %+v", last)
			}
		})
	}
}

func TestARecordThatIsRejectedInItsOwnDeadLetterTopicGetsOneLetter(t *testing.T) {
	withShareRig(t, 1, []string{"errors.deadletterqueue.topic.name=t"}, func(t *testing.T, g *shareRig) {
		g.n.setResourceConfigs(t, kmsg.ConfigResourceTypeBroker, "", "errors.deadletterqueue.topic.name.prefix", "t")
		g.n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "t", "errors.deadletterqueue.group.enable", "true")
		a := g.member("a")
		for offset := range int64(2) {
			a.expect(fmt.Sprintf("%d-%[1]d#1", offset), waitingFor(time.Minute))
			a.mustAcknowledge(offset, offset, kgo.AckReject)
		}
		a.expect("", waitingFor(time.Minute))
	})
}

// redrive returns the outcome of a redrive to the topic "again".
func (n *node) redrive(t *testing.T, queue string) *groupadmin.Redriven {
	t.Helper()
	result, err := groupadmin.Redrive(t.Context(), n.client(t), queue, groupadmin.RedriveOptions{To: "again"})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// withLosableTopic gives a test the first node, which has the topic "again", the internal topics and the
// other one of "q" and "dlq.q". What the losable topic gets between begin and lose is lost in an unclean
// election.
func withLosableTopic(t *testing.T, losable string, test func(t *testing.T, n *node, begin, lose func())) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.start(0, c.configured(0, nil, "offsets.topic.num.partitions=1 offsets.topic.replication.factor=1 "+
			"share.coordinator.state.topic.num.partitions=1 share.coordinator.state.topic.replication.factor=1"))
		n := c.nodes[0]
		n.createQueue(t, groupadmin.QueueSpec{Name: "again", NoDeadLetters: true, ReplicationFactor: 1})
		startBroker := func(i int) { c.start(i, c.configured(i, nil, "process.roles=broker")) }
		startBroker(1)
		startBroker(2)
		c.createOn(0, losable, 2, 3)
		c.createOn(0, map[string]string{"q": "dlq.q", "dlq.q": "q"}[losable], 1)
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, losable, uncleanName, "true")
		test(t, n, func() { closeNode(t, c.nodes[2].Node) }, func() {
			closeNode(t, c.nodes[1].Node)
			startBroker(2)
			time.Sleep(5 * time.Second)
		})
	})
}

// expire produces records to the queue "q", and waits for their dead letters.
func (n *node) expire(t *testing.T, records int) {
	t.Helper()
	n.produce(t, "q", 0, records)
	time.Sleep(10 * time.Second)
}

func TestARedriveGoesBackWhenTheDeadLetterTopicLosesRecords(t *testing.T) {
	withLosableTopic(t, "dlq.q", func(t *testing.T, n *node, begin, lose func()) {
		n.createQueue(t, groupadmin.QueueSpec{Name: "q"}, "ottla.share.ttl.ms=1")
		n.expire(t, 1)
		begin()
		n.expire(t, 2)
		if sent := n.redrive(t, "q").Sent; sent != 3 {
			t.Fatalf("sent %d letters", sent)
		}
		lose()
		n.expire(t, 3) // past the old position
		n.expectEndOffset(t, "dlq.q", 4)
		if sent := n.redrive(t, "q").Sent; sent != 3 {
			t.Errorf("sent %d of 3 new letters", sent)
		}
	})
}

func TestARedriveDoesNotTakeANewRecordForALostOne(t *testing.T) {
	withLosableTopic(t, "q", func(t *testing.T, n *node, begin, lose func()) {
		n.createQueue(t, groupadmin.QueueSpec{Name: "q"}, "ottla.share.ttl.ms=1",
			"errors.deadletterqueue.copy.record.enable=false")
		n.expire(t, 1)
		begin()
		n.expire(t, 1)
		lose()
		n.expire(t, 1)
		n.expectEndOffset(t, "q", 2)
		if got := n.redrive(t, "q"); got.Sent != 2 || !slices.Equal(got.Missing, []string{"q-0@1"}) {
			t.Errorf("%+v", got)
		}
	})
}

func TestAQueueKeepsToMaxRecordsAndAShareGroupFinishesTheBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
		n.topic(t, "t", 1)
		batch := []*kgo.Record{{Topic: "t"}, {Topic: "t"}, {Topic: "t"}}
		if err := n.client(t, kgo.ProducerLinger(time.Second)).ProduceSync(t.Context(), batch...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		oneInBatchMode := func(r *kmsg.ShareFetchRequest) { r.MaxRecords = 1 }
		g := rigShareGroup(t, n, "share.auto.offset.reset=earliest")
		g.resetTo(0)
		g.member("a").expect("0-2#1", oneInBatchMode)
		n.createQueue(t, groupadmin.QueueSpec{Name: "g", Topic: "t"})
		g.resetTo(0)
		g.member("b").expect("0-0#1", oneInBatchMode)
	})
}

func TestAQueueHoldsALockForHoursAndDeliversPastIt(t *testing.T) {
	configs := []string{
		"ottla.share.order=none", "share.record.lock.duration.ms=43200000", "share.delivery.count.limit=1",
		"share.partition.max.record.locks=100",
	}
	withShareRig(t, 102, configs, func(t *testing.T, g *shareRig) {
		a, b := g.member("a"), g.member("b")
		a.client = g.n.client(t, kgo.ConnIdleTimeout(15*time.Minute))
		a.expect("0-0#1", atMostRecords(1))
		b.expect("1-99#1", atMostRecords(99))
		b.mustAcknowledge(1, 99, kgo.AckRelease) // the only delivery
		b.expect("100-101#1")
		time.Sleep(12 * time.Minute) // longer than connections.max.idle.ms
		if a.mustAcknowledge(0, 0, kgo.AckAccept); b.last.AcquisitionLockTimeoutMillis != 43200000 {
			t.Errorf("the lock lasts %d ms", b.last.AcquisitionLockTimeoutMillis)
		}
	})
}
