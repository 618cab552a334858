//go:build clients

package clients

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

// nodes are a cluster of either kind, by node id from 1 on.
type nodes []*broker

// formKafka starts a cluster of Apache Kafka; it ends with the test at the latest.
func formKafka(t *testing.T, libs kafka.Libs, count int) (all nodes) {
	t.Helper()
	return formKafkaOf(t, libs, kafka.Options{Nodes: count, Small: true})
}

func formKafkaOf(t *testing.T, libs kafka.Libs, o kafka.Options) (all nodes) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, err := libs.Start(ctx, t.TempDir(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill)
	for _, k := range c.Brokers {
		all = append(all, oneOfKafka(c, k))
	}
	return all
}

func oneOfKafka(c *kafka.Cluster, k *kafka.Broker) *broker {
	b := &broker{Process: k.Process, name: "kafka", address: k.Address, controller: k.Controller, data: k.Data, more: k.More}
	b.start = func(ctx context.Context) (*process.Process, error) {
		err := k.Restart(ctx)
		return k.Process, err
	}
	b.another = func(t *testing.T) *broker {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		k, err := c.Join(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return oneOfKafka(c, k)
	}
	return b
}

// formOttla makes a cluster as the README does: a node, and others that join it with its secret.
func formOttla(t *testing.T, count int) nodes {
	t.Helper()
	settings := []string{"--set", "group.initial.rebalance.delay.ms=0", "--set", "default.replication.factor=1", "--set", "auto.leader.rebalance.enable=false", "--set", "ottla.balance.enable=false"} // as Apache Kafka comes, which gives leaderships back after minutes, and moves nothing
	first := startOttla(t, settings...)
	first.storeKafkasMinISR(t)
	first.another = func(t *testing.T) *broker {
		b := startOttla(t, append(settings, first.joinArgs(t)...)...)
		t.Cleanup(b.Kill) // who ends last would wait for others to take over
		return b
	}
	t.Cleanup(first.Kill)
	all := nodes{first}
	for len(all) < count {
		all = append(all, first.another(t))
		all.await(t)
	}
	return all
}

// await waits until every node that runs knows which nodes run, and the quorum has a voter on each of them all, but for an even number, which ottla has no use for.
func (n nodes) await(t *testing.T) {
	t.Helper()
	var alive []int32
	for i, b := range n {
		if b.Running() {
			alive = append(alive, int32(i+1))
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for _, id := range alive {
		b := n[id-1]
		for !b.knows(alive, len(n)-(len(n)+1)%2) {
			select {
			case <-ctx.Done():
				t.Errorf("the node on %s does not know of %v:\n%s", b.address, alive, b.Said())
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	}
}

// settle waits, a few seconds at most, until every node that runs has applied what is committed: who asked for a change is answered before all others know of it.
func (n nodes) settle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	x := &exchange{broker: n[0], known: newRawNames(n...)}
	defer x.hangUp()
	last := x.quorum().HighWatermark - 1
	for i, b := range n {
		if !b.Running() {
			continue
		}
		for x.to(i + 1); x.applied() < last; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	}
}

// applied is the offset of a node's metadata.
func (x *exchange) applied() int64 {
	resp, _, err := x.call(4, versionsOf("raw"))
	if err != nil {
		return -1
	}
	return resp.(*kmsg.ApiVersionsResponse).FinalizedFeaturesEpoch
}

// knows tells whether it answers that these brokers are alive, and so many nodes vote.
func (b *broker) knows(alive []int32, voters int) bool {
	x := &exchange{broker: b, known: newRawNames(b)}
	defer x.hangUp()
	resp, _, err := x.call(0, kmsg.NewPtrDescribeClusterRequest())
	if err != nil {
		return false
	}
	var ids []int32
	for _, known := range resp.(*kmsg.DescribeClusterResponse).Brokers {
		ids = append(ids, known.NodeID)
	}
	slices.Sort(ids)
	return slices.Equal(ids, alive) && len(x.quorum().CurrentVoters) == voters
}

// quorum is what a node says of the metadata quorum; nothing if it cannot say.
func (x *exchange) quorum() (p kmsg.DescribeQuorumResponseTopicPartition) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 0}}}}
	resp, _, err := x.call(2, req)
	if err != nil || resp.(*kmsg.DescribeQuorumResponse).ErrorCode != 0 {
		return p
	}
	return resp.(*kmsg.DescribeQuorumResponse).Topics[0].Partitions[0]
}
