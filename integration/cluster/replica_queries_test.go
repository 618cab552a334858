package cluster

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// askNode sends a request to the node itself, wherever the client would route it.
func askNode[Resp kmsg.Response](t *testing.T, n *node, req kmsg.Request) Resp {
	t.Helper()
	resp, err := n.client(t).Broker(int(n.NodeID())).Request(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	return resp.(Resp)
}

func listOffsetAt(t *testing.T, n *node, replica int32, timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	t.Helper()
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = timestamp
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = replica
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	return askNode[*kmsg.ListOffsetsResponse](t, n, req).Topics[0].Partitions[0]
}

func TestEveryReplicaDescribesItsProducersAndOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		if _, err := c.nodes[0].admin(t).CreateTopic(t.Context(), 1, 2, nil, "t"); err != nil {
			t.Fatal(err)
		}
		c.fill(c.nodes[0], "t", 0, 10)
		partition := c.partition(c.nodes[0], "t")
		follower := partition.Replicas[0] + partition.Replicas[1] - partition.Leader
		for _, n := range c.nodes {
			req := kmsg.NewPtrDescribeProducersRequest()
			req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}
			got := askNode[*kmsg.DescribeProducersResponse](t, n, req).Topics[0].Partitions[0]
			id, refused := int32(n.NodeID()), kerr.NotLeaderForPartition.Code
			if id != partition.Leader && id != follower {
				if listed := listOffsetAt(t, n, -2, -1); got.ErrorCode != refused || listed.ErrorCode != refused {
					t.Errorf("node %d has no replica: %+v, %+v", id, got, listed)
				}
				continue
			}
			if got.ErrorCode != 0 || len(got.ActiveProducers) != 1 || got.ActiveProducers[0].LastSequence != 9 {
				t.Errorf("producers on node %d: %+v", id, got)
			}
			for timestamp, want := range map[int64]int64{-1: 10, -2: 0, 0: 0, 1 << 60: -1} {
				if listed := listOffsetAt(t, n, -2, timestamp); listed.ErrorCode != 0 || listed.Offset != want {
					t.Errorf("timestamp %d on node %d: %+v, want offset %d", timestamp, id, listed, want)
				}
			}
			if listed := listOffsetAt(t, n, -1, -1); id == follower && listed.ErrorCode != refused {
				t.Errorf("a consumer at the follower: %+v", listed)
			}
		}
	})
}
