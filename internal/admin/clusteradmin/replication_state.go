package clusteradmin

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/nullable"
	"ottla/protocol"
)

// readReplicaMap asks the cluster for its nodes and for the replicas of all partitions.
func readReplicaMap(ctx context.Context, cl *kgo.Client) (*replicaMap, error) {
	// kadm would answer from a cache that is some seconds old. The response lists no fenced broker.
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
	if err != nil {
		return nil, admin.Cannot("list the topics", err, "")
	}
	adm := kadm.NewClient(cl)
	states, err := readNodeFitness(ctx, cl)
	if err != nil {
		return nil, admin.ToDescribeConfigs.Cannot("read which nodes are drained", err, "")
	}
	m := &replicaMap{nodes: map[int32]replicaNode{}}
	for _, b := range metadata.Brokers {
		n := replicaNode{state: states[strconv.Itoa(int(b.NodeID))]}
		n.rack = nullable.OrEmpty(b.Rack)
		m.nodes[b.NodeID] = n
	}
	// The cluster lists the reassignments that it started itself only for partitions that are named.
	var named kadm.TopicsSet
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			named.Add(*t.Topic, p.Partition)
		}
	}
	running, err := adm.ListPartitionReassignments(ctx, named)
	if err != nil {
		return nil, admin.Cannot("list the reassignments", err, "")
	}
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			s := replicaSet{TopicPartition: protocol.TopicPartition{Topic: *t.Topic, Partition: p.Partition},
				leader: p.Leader, replicas: p.Replicas, isr: p.ISR}
			if r, ok := running[s.Topic][s.Partition]; ok {
				removing := func(id int32) bool { return slices.Contains(r.RemovingReplicas, id) }
				s.replicas, s.reassigning = slices.DeleteFunc(r.Replicas, removing), true
			}
			m.partitions = append(m.partitions, s)
		}
	}
	admin.Sort(m.partitions, func(a, b replicaSet) int {
		return admin.ComparePartitions(a.TopicPartition, b.TopicPartition)
	})
	return m, nil
}

// readNodeFitness returns the drained and decommissioned nodes, by their ids in decimal.
func readNodeFitness(ctx context.Context, cl *kgo.Client) (map[string]nodeFitness, error) {
	_, configs, err := admin.ReadConfigs(ctx, cl, kmsg.ConfigResourceTypeBroker, "")
	if err != nil {
		return nil, err
	}
	states := map[string]nodeFitness{}
	for list, state := range map[string]nodeFitness{drainedConfig: nodeDrained, decommissionedConfig: nodeDecommissioned} {
		for id := range strings.SplitSeq(configs[list], ",") {
			id = strings.TrimSpace(id)
			states[id] = max(states[id], state)
		}
	}
	return states, nil
}
