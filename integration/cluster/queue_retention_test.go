package cluster

import (
	"crypto/rand"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/groupadmin"
	"ottla/log/vfs"
)

// finishJobs acknowledges the next records of a queue on the topic t.
func (n *node) finishJobs(t *testing.T, queue string, count int, how kgo.AckStatus) {
	t.Helper()
	cl := n.client(t)
	defer cl.Close()
	w := groupadmin.JoinQueue(t.Context(), cl, queue, "t")
	for misses := 0; count > 0; {
		job, err := w.Take(t.Context())
		if job == nil {
			if misses++; misses == 100 {
				t.Fatalf("queue %s lacks %d records: %v", queue, count, err)
			}
			time.Sleep(100 * time.Millisecond)
			continue
		}
		if err := w.Acknowledge(t.Context(), job, how); err != nil {
			t.Fatal(err)
		}
		count--
	}
	if err := w.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// expectKeptFrom checks where t-0 starts after two rounds of retention.
func (n *node) expectKeptFrom(t *testing.T, want int64) {
	t.Helper()
	time.Sleep(40 * time.Second)
	starts, err := n.admin(t).ListStartOffsets(t.Context(), "t")
	if got := starts["t"][0]; err != nil || got.Err != nil || got.Offset != want {
		t.Fatalf("t starts at %+v, want %d: %v", got, want, err)
	}
}

func (n *node) expectExplained(t *testing.T, queue, want string) {
	t.Helper()
	findings, err := groupadmin.ExplainQueue(t.Context(), n.client(t), queue, groupadmin.QueueQuestion{})
	if err != nil || !strings.Contains(fmt.Sprint(findings), want) {
		t.Errorf("queue %s is explained by %v, want %q: %v", queue, findings, want, err)
	}
}

func (n *node) expectEmptyReplicas(t *testing.T, want int) {
	t.Helper()
	dirs, err := n.admin(t).DescribeAllLogDirs(t.Context(), kadm.TopicsSet{"t": {0: {}}})
	empty := 0
	dirs.Each(func(d kadm.DescribedLogDir) {
		if p, ok := d.Topics.Lookup("t", 0); ok && p.Size == 0 {
			empty++
		}
	})
	if err != nil || empty != want {
		t.Errorf("%d replicas are empty, want %d: %+v, %v", empty, want, dirs, err)
	}
}

func TestARecordStaysUntilEveryQueueHasFinishedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, properties := vfs.NewMem(), maps.Clone(smallShareTopics)
		properties["log.retention.ms"], properties["log.retention.check.interval.ms"] = "1", "1000"
		n := startBubbleNode(t, disk, properties)
		n.topic(t, "t", 1, "ottla.retention", "until-finished")
		n.produce(t, "t", 0, 5)
		n.expectKeptFrom(t, 0)
		n.createQueue(t, groupadmin.QueueSpec{Name: "a", Topic: "t"})
		n.createQueue(t, groupadmin.QueueSpec{Name: "b", Topic: "t"})
		n.finishJobs(t, "a", 5, kgo.AckAccept)
		n.finishJobs(t, "b", 2, kgo.AckAccept)

		n = startBubbleNode(t, disk.CrashClone(nil, 0), smallShareTopics)
		n.expectKeptFrom(t, 2)
		n.expectExplained(t, "a", "keeps 3 records on disk because queue b has not finished")
		if err := groupadmin.DeleteQueue(t.Context(), n.client(t), "b"); err != nil {
			t.Fatal(err)
		}
		n.expectKeptFrom(t, 5)
		n.expectEmptyReplicas(t, 1)
	})
}

func TestARecordStaysUntilItsDeadLetterIsACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
		n.topic(t, "t", 1, "ottla.retention", "until-finished")
		n.createQueue(t, groupadmin.QueueSpec{Name: "t"})
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "dlq.t", "max.message.bytes", "1000")
		large := &kgo.Record{Topic: "t", Value: make([]byte, 2000)}
		rand.Read(large.Value)
		if err := n.client(t).ProduceSync(t.Context(), large).FirstErr(); err != nil {
			t.Fatal(err)
		}
		n.finishJobs(t, "t", 1, kgo.AckReject)
		n.expectKeptFrom(t, 0)
		n.expectExplained(t, "t", "raise max.message.bytes of topic dlq.t")
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "dlq.t", "max.message.bytes", "9000")
		n.expectKeptFrom(t, 1)
		n.expectEndOffset(t, "dlq.t", 1)
	})
}

func TestAFIFOQueueKeepsItsDeduplicationWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
		n.topic(t, "t", 1, "ottla.retention", "until-finished")
		n.createQueue(t, groupadmin.QueueSpec{Name: "q.fifo", Topic: "t"}, "ottla.share.order=key")
		n.produce(t, "t", 0, 2)
		n.finishJobs(t, "q.fifo", 2, kgo.AckAccept)
		time.Sleep(270 * time.Second)
		n.expectKeptFrom(t, 0)
		n.expectKeptFrom(t, 2)
	})
}

// The queues' group coordinators have one replica each. The topic is created again while one is away, so
// that no share coordinator knows that its queue wants the new records.
func TestRecordsStayForAQueueWhoseCoordinatorIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		configs := c.founders()
		for i, config := range configs {
			config.Properties = maps.Clone(smallShareTopics)
			config.Properties["offsets.topic.num.partitions"] = "3"
			config.Properties["offsets.topic.replication.factor"] = "1"
			configs[i] = config
		}
		c.startAll(0, configs)
		n, slow := c.nodes[0], ""
		for _, name := range []string{"a", "b", "c"} { // one on each node
			n.createQueue(t, groupadmin.QueueSpec{Name: name, Topic: "t", NoDeadLetters: true}, "ottla.share.ttl.ms=1")
			found := n.admin(t).FindGroupCoordinators(t.Context(), name)[name]
			if fmt.Sprintf("%s:%d", found.Host, found.Port) == c.address(2) {
				slow = name
			}
		}
		n.createQueue(t, groupadmin.QueueSpec{Name: slow}, "ottla.share.ttl.ms=3600000")
		closeNode(t, c.nodes[2].Node)
		n.deleteQueueTopic(t, "t")
		retention := map[string]*string{"ottla.retention": new("until-finished")}
		if _, err := n.admin(t).CreateTopic(t.Context(), 1, 2, retention, "t"); err != nil {
			t.Fatal(err)
		}
		n.produce(t, "t", 0, 3)
		n.expectKeptFrom(t, 0)
		c.start(2, configs[2])
		n.expectKeptFrom(t, 0)
		n.finishJobs(t, slow, 3, kgo.AckAccept)
		n.expectKeptFrom(t, 3)
		n.expectEmptyReplicas(t, 2)
	})
}

func TestRecordsStayWhileTheirTransactionIsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
		n.topic(t, "t", 1, "ottla.retention", "until-finished")
		n.createQueue(t, groupadmin.QueueSpec{Name: "t"}, "share.isolation.level=read_uncommitted")
		producer := n.client(t, kgo.TransactionalID("p"), kgo.TransactionTimeout(5*time.Minute))
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		n.finishJobs(t, "t", 1, kgo.AckAccept)
		n.expectKeptFrom(t, 0)
		n.expectExplained(t, "t", "a transaction is open")
		if err := producer.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		n.produce(t, "t", 0, 1)
		n.finishJobs(t, "t", 1, kgo.AckAccept) // the marker is no job
		n.expectKeptFrom(t, 3)
	})
}

func TestRecordsStayForAQueueWhoseGroupIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		const small = "share.coordinator.state.topic.num.partitions=1 share.coordinator.state.topic.replication.factor=1"
		c.start(0, c.configured(0, nil, small+" offsets.topic.num.partitions=1 offsets.topic.replication.factor=1"))
		n := c.nodes[0]
		n.topic(t, "t", 1, "ottla.retention", "until-finished")
		n.createQueue(t, groupadmin.QueueSpec{Name: "a", Topic: "t", NoDeadLetters: true})
		startBroker := func(i int) { c.start(i, c.configured(i, nil, "process.roles=broker")) }
		startBroker(1)
		startBroker(2)
		const offsets = "__consumer_offsets"
		moved, err := n.admin(t).AlterPartitionAssignments(t.Context(),
			kadm.AlterPartitionAssignmentsReq{offsets: {0: {2, 3}}})
		if err != nil || moved.Error() != nil {
			t.Fatal(moved, err)
		}
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, offsets, uncleanName, "true")
		time.Sleep(30 * time.Second)

		closeNode(t, c.nodes[2].Node)
		time.Sleep(5 * time.Second) // until the metadata omits that broker, which a new client might otherwise ask
		n.createQueue(t, groupadmin.QueueSpec{Name: "b", Topic: "t", NoDeadLetters: true})
		n.produce(t, "t", 0, 3)
		n.finishJobs(t, "a", 3, kgo.AckAccept)
		closeNode(t, c.nodes[1].Node)
		startBroker(2)
		n.expectKeptFrom(t, 0)
		if queues, err := groupadmin.ListQueues(t.Context(), n.client(t)); err != nil || len(queues) != 1 {
			t.Fatalf("only queue a should be left: %v, %v", queues, err)
		}
		n.finishJobs(t, "b", 3, kgo.AckAccept)
		n.expectKeptFrom(t, 3)
	})
}

func TestRecordsThatReplaceFinishedOnesStay(t *testing.T) {
	withLosableTopic(t, "q", func(t *testing.T, n *node, begin, lose func()) {
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "q", "ottla.retention", "until-finished")
		n.createQueue(t, groupadmin.QueueSpec{Name: "q"}, "ottla.share.ttl.ms=1")
		n.expire(t, 1)
		begin()
		n.expire(t, 4)
		time.Sleep(40 * time.Second)
		n.createQueue(t, groupadmin.QueueSpec{Name: "q"}, "ottla.share.ttl.ms=3600000")
		lose()
		n.produce(t, "q", 0, 6)
		time.Sleep(40 * time.Second)
		n.expectExplained(t, "q", "keeps 6 records on disk because queue q has not finished")
	})
}

// A reset that races with a deletion leaves the same state.
func TestAQueueThatIsResetToDeletedRecordsSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
		n.topic(t, "t", 1, "ottla.retention", "until-finished")
		n.createQueue(t, groupadmin.QueueSpec{Name: "g", Topic: "t"})
		n.produce(t, "t", 0, 3)
		n.finishJobs(t, "g", 3, kgo.AckAccept)
		n.expectKeptFrom(t, 3)
		rigShareGroup(t, n).resetTo(1)
		time.Sleep(10 * time.Second)
		n.expectExplained(t, "g", "Retention removed 2 records")
		n.expectExplained(t, "g", "created or reset too late")
	})
}
