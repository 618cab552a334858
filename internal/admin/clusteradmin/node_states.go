package clusteradmin

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/protocol"
)

// NodeState is a node with its part in the quorum and the replicas that it holds.
type NodeState struct {
	Node
	// Registered is false for a node that only the replica lists of partitions still name.
	Registered              bool
	Broker                  bool // registered as a broker
	Stale                   bool // the quorum cannot be reached, so Voter and ActiveController are not known
	Voter, ActiveController bool
	Drained                 bool
	Decommissioning         bool
	Replicas                []NodeReplica // sorted by partition
	Leaderships             int
	// StillLed lists, for a drained broker, the partitions that no other in-sync replica can lead.
	StillLed []string
}

// NodeReplica is one replica on a node.
type NodeReplica struct {
	protocol.TopicPartition
	Leader, InSync, Adding, Removing bool
}

// DescribeNodes returns the state of every node, sorted by id. It counts only the replicas of topics
// that the caller may describe.
func DescribeNodes(ctx context.Context, cl *kgo.Client, o admin.Outage) ([]*NodeState, error) {
	c, err := DescribeCluster(ctx, cl, o)
	if err != nil {
		return nil, err
	}
	c.ReadMarks(ctx, cl)
	l, err := readLayout(ctx, cl)
	if err != nil {
		return nil, err
	}
	var nodes []*NodeState
	byID := map[int32]*NodeState{}
	for _, n := range c.Nodes {
		s := &NodeState{Node: n, Registered: true, Stale: c.Stale,
			Voter: !c.Stale && c.Quorum.voter(n.ID) != nil, ActiveController: n.ID == c.Controller}
		if b := l.broker(n.ID); b != nil {
			s.Broker, s.Drained, s.Decommissioning = true, b.drained, b.decommissioning
		}
		if s.Drained {
			s.StillLed = l.withoutOtherLeader(n.ID)
		}
		nodes, byID[n.ID] = append(nodes, s), s
	}
	for i := range l.partitions {
		p := &l.partitions[i]
		for _, id := range p.replicas {
			if byID[id] == nil {
				byID[id] = &NodeState{Node: Node{ID: id}}
				nodes = append(nodes, byID[id])
			}
			byID[id].Replicas = append(byID[id].Replicas, NodeReplica{p.TopicPartition, p.leader == id,
				slices.Contains(p.isr, id), slices.Contains(p.adding, id), slices.Contains(p.removing, id)})
			if p.leader == id {
				byID[id].Leaderships++
			}
		}
	}
	admin.Sort(nodes, func(a, b *NodeState) int { return cmp.Compare(a.ID, b.ID) })
	return nodes, nil
}

// IsDown reports whether a broker is fenced. It fails if no broker has the id.
func IsDown(ctx context.Context, cl *kgo.Client, id int32) (bool, error) {
	described, err := admin.DescribeEndpoints(ctx, cl, admin.BrokerEndpoints)
	if err != nil {
		return false, err
	}
	for _, b := range described.Brokers {
		if b.NodeID == id {
			return b.IsFenced, nil
		}
	}
	return false, errNotRegistered(id)
}
