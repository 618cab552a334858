package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// move reassigns a topic that is not in the page cache from one node of three to another, beside
// a steady producer. It counts the time until the reassignment is complete.
type move struct {
	bytes      float64 // at scale 1
	partitions int32
}

func (m move) run(ctx context.Context, b broker, name string) (did work, err error) {
	c, err := b.program.startCluster(ctx)
	if err != nil {
		return work{}, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[0].address), kgo.MetadataMinAge(lookAtTopics))
	if err != nil {
		return work{}, err
	}
	defer client.Close()
	w := watched{cluster: c, admin: kadm.NewClient(client), filled: name, steady: name + "-steady"}
	w.recordBytes = int(1e6 * steadyEvery.Seconds())
	target, err := m.createTopics(ctx, w, client)
	if err != nil {
		return work{}, err
	}
	did.bytes = int64(m.bytes * *scale)
	if err := errors.Join(w.fillCold(ctx, did.bytes), awaitCalm(c.dir)); err != nil {
		return work{}, err
	}
	alone, err := w.produceWhile(ctx, func() error { time.Sleep(undisturbedFor); return nil })
	if err != nil {
		return work{}, err
	}
	meanwhile, err := w.produceWhile(ctx, func() (err error) {
		did.counted, err = c.spent(func() error { return m.reassign(ctx, w, target) })
		return err
	})
	if err != nil {
		return work{}, err
	}
	// The replaced replicas are deleted in the background, which would slow the disk's measurement.
	if err := awaitCalm(c.dir); err != nil {
		return work{}, err
	}
	disk, err := writeRate(filepath.Join(c.dir, "plain"), did.bytes)
	did.figures = []figure{
		{"MB/s that the disk takes", disk},
		{"the move's share of that", float64(did.bytes) / 1e6 / did.counted.seconds / disk},
		{"producer's p99 undisturbed, ms", alone.p99()},
		{"producer's p99 meanwhile, ms", meanwhile.p99()},
	}
	return did, err
}

// createTopics creates the steady topic on all brokers and the other on one, and returns a second broker.
func (m move) createTopics(ctx context.Context, w watched, client *kgo.Client) (target int32, err error) {
	steady := script{cluster: w.cluster, names: []string{w.steady}, each: 1, conns: 1}
	if err := steady.create(ctx, steadyPartitions); err != nil {
		return 0, err
	}
	brokers, err := w.admin.ListBrokers(ctx)
	if err != nil || len(brokers) < 2 {
		return 0, errors.Join(err, fmt.Errorf("a move needs two brokers, and the cluster has %d", len(brokers)))
	}
	topic := kmsg.CreateTopicsRequestTopic{Topic: w.filled, NumPartitions: -1, ReplicationFactor: -1}
	for p := range m.partitions {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{brokers[0].NodeID}})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return 0, err
	}
	if code := resp.Topics[0].ErrorCode; code != 0 {
		return 0, fmt.Errorf("creating %s: error code %d", w.filled, code)
	}
	return brokers[1].NodeID, m.awaitReplicaOn(ctx, w, brokers[0].NodeID)
}

func (m move) reassign(ctx context.Context, w watched, target int32) error {
	var req kadm.AlterPartitionAssignmentsReq
	for p := range m.partitions {
		req.Assign(w.filled, p, []int32{target})
	}
	resp, err := w.admin.AlterPartitionAssignments(ctx, req)
	if err = errors.Join(err, resp.Error()); err != nil {
		return err
	}
	return m.awaitReplicaOn(ctx, w, target)
}

// awaitReplicaOn waits until the broker has the only replica of every partition, and leads it.
func (m move) awaitReplicaOn(ctx context.Context, w watched, broker int32) error {
	for ; ctx.Err() == nil; time.Sleep(lookAtTopics) {
		topics, err := w.admin.ListTopics(ctx, w.filled)
		if err != nil {
			return err
		}
		var done int32
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader == broker && len(p.Replicas) == 1 {
				done++
			}
		})
		if done == m.partitions {
			return nil
		}
	}
	return ctx.Err()
}
