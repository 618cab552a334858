package cluster

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/clusteradmin"
	"ottla/protocol"
)

// heavyRecords is so many records of 256 KiB to one partition.
func heavyRecords(t *testing.T, n *node, topic string, partition int32, count int) {
	t.Helper()
	cl := n.client(t, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range count {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Partition: partition, Value: bytes.Repeat([]byte("x"), 1<<18)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

// Two nodes have as many partitions each, but all that is large is on one of them. The cluster evens that out by itself, and then leaves everything where it is.
func TestBytesAreBalanced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.form()
		n := c.nodes[0]
		req := kmsg.NewPtrCreateTopicsRequest()
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "t", -1, -1
		for p, on := range []int32{1, 1, 2, 2} {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: []int32{on}})
		}
		req.Topics, req.TimeoutMillis = append(req.Topics, topic), 10_000
		if _, err := req.RequestWith(t.Context(), n.client(t)); err != nil {
			t.Fatal(err)
		}
		for p := range int32(2) {
			heavyRecords(t, n, "t", p, 40)
		}
		time.Sleep(5 * time.Minute)
		same(t, "the pinned topic", fmt.Sprint(placesOf(c.partitions(n, "t"))), "[[1] [1] [2] [2]]")
		for _, includePinned := range []bool{false, true} {
			moves, err := clusteradmin.PlanBalance(t.Context(), n.client(t), includePinned)
			if err != nil || (len(moves) > 0) != includePinned {
				t.Errorf("with includePinned=%t, the plan is %v: %v", includePinned, moves, err)
			}
		}
		done, err := clusteradmin.Balance(t.Context(), n.client(t), false, func(int) {})
		if err != nil || done.Replicas > 0 || fmt.Sprint(done.Pinned) != "[t]" {
			t.Errorf("balancing around the pinned topic: %+v, %v", done, err)
		}
		unpin := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		unpin.UnknownTags.Set(protocol.BalancingTag, nil)
		unpin.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}}},
		}
		if _, err := unpin.RequestWith(t.Context(), n.client(t)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		large := map[int32]int{}
		was := c.partitions(n, "t")
		for p := range int32(2) {
			large[was[p].Replicas[0]]++
		}
		if large[1] != 1 || large[2] != 1 {
			t.Errorf("after minutes the two large partitions are on %v", large)
		}
		time.Sleep(30 * time.Minute)
		if is := c.partitions(n, "t"); fmt.Sprint(placesOf(is)) != fmt.Sprint(placesOf(was)) {
			t.Errorf("replicas were on %v, and are on %v", placesOf(was), placesOf(is))
		}
	})
}

func placesOf(all kadm.PartitionDetails) (places [][]int32) {
	for _, p := range all.Sorted() {
		places = append(places, p.Replicas)
	}
	return places
}

// What a node copies as it joins comes at the cluster's own rate.
func TestOwnCopiesHaveARate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.start(0, c.config(0))
		n := c.nodes[0]
		adm := n.admin(t)
		if _, err := adm.CreateTopic(t.Context(), 1, -1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		const size, rate = 8 << 20, 200 << 10
		heavyRecords(t, n, "t", 0, size>>18)
		alter := func(ctx context.Context, value string) error {
			_, err := adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "ottla.balance.bytes.per.second", Value: &value}})
			return err
		}
		if err := alter(t.Context(), fmt.Sprint(rate)); err != nil {
			t.Fatal(err)
		}
		c.start(1, c.config(1, c.address(0)))
		began := time.Now()
		for range 1200 {
			if len(c.partition(n, "t").ISR) == 2 {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		if took := time.Since(began); took < (size-2<<20)/rate*time.Second || took > 2*size/rate*time.Second {
			t.Errorf("%d bytes were copied in %v", size, took)
		}
	})
}
