package cluster

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// fill produces records from..to of a topic with acks=all, each with its number.
func (c *cluster) fill(n *node, topic string, from, to int) {
	c.t.Helper()
	cl := n.client(c.t, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	for i := from; i < to; i++ {
		if err := cl.ProduceSync(c.t.Context(), &kgo.Record{Value: fmt.Append(nil, i)}).FirstErr(); err != nil {
			c.t.Fatalf("record %d: %v", i, err)
		}
	}
}

// expect reads a partition and wants records 0 to n in their order.
func (c *cluster) expect(by *node, topic string, n int) {
	c.t.Helper()
	for i, r := range by.consumeAll(c.t, topic, n) {
		if string(r.Value) != fmt.Sprint(i) || r.Offset != int64(i) {
			c.t.Fatalf("record %d at offset %d is %s", i, r.Offset, r.Value)
		}
	}
}

// partition is what the cluster says of a topic's first partition.
func (c *cluster) partition(by *node, topic string) kadm.PartitionDetail {
	c.t.Helper()
	return c.partitions(by, topic)[0]
}

func (c *cluster) partitions(by *node, topic string) kadm.PartitionDetails {
	c.t.Helper()
	topics, err := by.admin(c.t).ListTopics(c.t.Context(), topic)
	if err != nil {
		c.t.Fatal(err)
	}
	return topics[topic].Partitions
}

// Three replicas of everything, which is what a topic gets that does not say otherwise. Whoever leads, all that was acknowledged is there.
func TestRecordsAreOnEveryReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		n := c.nodes[0]
		if _, err := n.admin(t).CreateTopic(t.Context(), 1, -1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		if p := c.partition(n, "t"); len(p.Replicas) != 3 || len(p.ISR) != 3 {
			t.Fatalf("%+v", p)
		}
		c.fill(n, "t", 0, 100)
		c.expect(n, "t", 100)
		done := 100
		for range 3 {
			leads := c.partition(c.nodes[0], "t").Leader
			i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.NodeID() == protocol.BrokerID(leads) })
			closeNode(t, c.nodes[i].Node)
			other := c.nodes[(i+1)%3]
			c.fill(other, "t", done, done+50)
			done += 50
			c.expect(other, "t", done)
			c.start(i, c.config(i))
			time.Sleep(10 * time.Second)
			if p := c.partition(other, "t"); len(p.ISR) != 3 {
				t.Fatalf("after %d is back: %+v", leads, p)
			}
		}
	})
}

// fetchCounter counts what a client fetches from each broker, in bytes.
type fetchCounter struct {
	mu    sync.Mutex
	bytes map[int32]int
}

func (f *fetchCounter) OnBrokerRead(b kgo.BrokerMetadata, key int16, n int, _, _ time.Duration, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if key == int16(kmsg.Fetch) {
		f.bytes[b.NodeID] += n
	}
}

// A consumer that names its rack reads from the replica there, whoever leads, and goes on when that broker is back.
func TestConsumersReadFromTheirRack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for i := range c.nodes {
			config := c.config(i, c.address(0))
			if i == 0 {
				config = c.config(0)
			}
			config.Properties = map[string]string{"broker.rack": fmt.Sprint("rack-", i+1), "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"}
			c.start(i, config)
		}
		n := c.nodes[0]
		if _, err := n.admin(t).CreateTopic(t.Context(), 1, -1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		c.fill(n, "t", 0, 100)
		leads := c.partition(n, "t").Leader
		near := leads%3 + 1
		counter := &fetchCounter{bytes: map[int32]int{}}
		cl := n.client(t, kgo.Rack(fmt.Sprint("rack-", near)), kgo.ConsumeTopics("t"), kgo.WithHooks(counter), kgo.FetchMaxWait(time.Second))
		read := func(want int) {
			t.Helper()
			for got := 0; got < want; {
				fetches := cl.PollFetches(t.Context())
				if err := fetches.Err(); err != nil {
					t.Fatal(err)
				}
				got += len(fetches.Records())
			}
		}
		read(100)
		counter.mu.Lock()
		from := counter.bytes[near]
		if from < 100*60 || counter.bytes[leads] > from/10 {
			t.Errorf("the replica of the rack is %d, the leader %d; fetched %v", near, leads, counter.bytes)
		}
		counter.mu.Unlock()
		i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.NodeID() == protocol.BrokerID(near) })
		closeNode(t, c.nodes[i].Node)
		c.fill(c.nodes[(i+1)%3], "t", 100, 150)
		c.start(i, c.config(i)) // franz-go does not look for another replica before half an hour is over
		read(50)
	})
}
