package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/log/vfs"
	"ottla/protocol"
)

// as is the config of a node with the given process.roles.
func (c *cluster) as(roles string, i int, join ...string) ottla.Config {
	config := c.config(i, join...)
	config.Properties = map[string]string{"process.roles": roles}
	return config
}

// apart is three controllers, nodes 1 to 3, and two brokers, 4 and 5.
func apart(t *testing.T) *cluster {
	c := newCluster(t, 5)
	c.start(0, c.as("controller", 0))
	for i := 1; i < 5; i++ {
		roles := "controller"
		if i > 2 {
			roles = "broker"
		}
		c.start(i, c.as(roles, i, c.address(0)))
	}
	return c
}

// quorum is who leads, votes and observes, as node i tells.
func (c *cluster) quorum(i int) (leader int32, voters, observers []int32) {
	c.t.Helper()
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: protocol.MetadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	p := c.nodes[i].ask(c.t, req, 2).(*kmsg.DescribeQuorumResponse).Topics[0].Partitions[0]
	for _, r := range p.CurrentVoters {
		voters = append(voters, r.ReplicaID)
	}
	for _, r := range p.Observers {
		observers = append(observers, r.ReplicaID)
	}
	return p.LeaderID, voters, observers
}

// awaitQuorum waits until these nodes vote and observe.
func (c *cluster) awaitQuorum(ask int, voters, observers []int32) {
	c.t.Helper()
	await(c.t, 10*time.Second, fmt.Sprintf("%v vote and %v observe", voters, observers), func() bool {
		_, v, o := c.quorum(ask)
		return slices.Equal(v, voters) && slices.Equal(o, observers)
	})
}

// useTopic writes count records to a topic through one node, and reads what there is in total through another.
func (c *cluster) useTopic(write, read int, topic string, count, total int) {
	c.t.Helper()
	cl := c.nodes[write].client(c.t, kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	for k := range count {
		if err := cl.ProduceSync(c.t.Context(), &kgo.Record{Key: fmt.Append(nil, k)}).FirstErr(); err != nil {
			c.t.Fatal(err)
		}
	}
	c.nodes[read].consumeAll(c.t, topic, total)
}

// Controllers have no partitions and are no brokers to clients; brokers have no vote. Topics, records and groups are as with nodes that are both.
func TestControllersAndBrokersApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := apart(t)
		c.awaitQuorum(3, []int32{1, 2, 3}, []int32{4, 5})
		brokers, err := c.nodes[4].admin(t).ListBrokers(t.Context())
		if got := brokers.NodeIDs(); err != nil || !slices.Equal(got, []int32{4, 5}) {
			t.Fatal(got, err)
		}
		c.nodes[3].topic(t, "t", 6)
		c.useTopic(3, 4, "t", 60, 60)
		details, err := c.nodes[3].admin(t).ListTopics(t.Context(), "t")
		if err != nil {
			t.Fatal(err)
		}
		leaders := map[int32]int{}
		details.EachPartition(func(p kadm.PartitionDetail) { leaders[p.Leader]++ })
		if leaders[4] != 3 || leaders[5] != 3 {
			t.Errorf("leaders: %v", leaders)
		}
		a := newAudience(t, c.nodes[3], "g")
		readers := []*reader{a.join(kgo.ConsumeTopics("t")), a.join(kgo.ConsumeTopics("t"))}
		awaitShared(t, 30*time.Second, readers, partitionsOf(6, "t"))
		for _, r := range readers {
			r.leave()
		}
	})
}

// The leader of the quorum falls silent, and then stops: brokers stay in service, and topics are created by the next one.
func TestBrokersOutliveTheirController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := apart(t)
		c.awaitQuorum(3, []int32{1, 2, 3}, []int32{4, 5})
		leader, _, _ := c.quorum(3)
		c.isolate(int(leader) - 1)
		c.nodes[3].topic(t, "silent", 2)
		c.useTopic(4, 3, "silent", 10, 10)
		c.heal()
		next, _, _ := c.quorum(3)
		if next == leader {
			t.Fatal("nobody else leads")
		}
		time.Sleep(5 * time.Second)
		began := time.Now()
		if err := c.nodes[next-1].Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.nodes[4].topic(t, "stopped", 2)
		c.useTopic(3, 4, "stopped", 10, 10)
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("a topic and its records took %v", took)
		}
		if brokers, err := c.nodes[3].admin(t).ListBrokers(t.Context()); err != nil || len(brokers) != 2 {
			t.Error(brokers, err)
		}
	})
}

// A broker alone has no log of the metadata: it knows the controllers from before, asks them for all that happened, and has what it had. It may become a controller as well.
func TestABrokerStartsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := apart(t)
		c.awaitQuorum(3, []int32{1, 2, 3}, []int32{4, 5})
		c.nodes[3].topic(t, "t", 4)
		c.useTopic(3, 4, "t", 40, 40)
		for _, roles := range []string{"broker", "broker,controller"} {
			if err := c.nodes[4].Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			c.nodes[3].topic(t, fmt.Sprint("without-", len(roles)), 1)
			c.start(4, c.as(roles, 4))
			if id := c.nodes[4].NodeID(); id != 5 {
				t.Fatalf("it is node %d now", id)
			}
			c.useTopic(4, 3, "t", 0, 40)
		}
		c.awaitQuorum(3, []int32{1, 2, 3}, []int32{5, 4}) // a learner, then a follower
	})
}

// A broker whose disk was wiped can take its id again after an operator has unregistered it.
func TestAWipedBrokerUnderItsOldID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := apart(t)
		if err := c.nodes[4].Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.disks[4] = vfs.NewMem()
		again := c.as("broker", 4, c.address(0), c.address(1))
		id := int32(5)
		again.NodeID = &id
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = id
		if resp := c.nodes[3].ask(t, req, 0).(*kmsg.UnregisterBrokerResponse); resp.ErrorCode != 0 {
			t.Fatal(resp)
		}
		c.start(4, again)
		if _, err := c.nodes[4].admin(t).ListBrokers(context.Background()); err != nil || c.nodes[4].NodeID() != 5 {
			t.Error(c.nodes[4].NodeID(), err)
		}
	})
}
