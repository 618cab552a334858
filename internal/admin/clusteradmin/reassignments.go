package clusteradmin

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/protocol"
)

// Reassignment is a partition whose replicas are changing.
type Reassignment struct {
	protocol.TopicPartition
	From, To []int32
	// Size is the bytes of the leader's log, and Copied those of the new replica that is furthest behind.
	Size, Copied int64
	// Down lists the new replicas whose broker is down. The reassignment waits for them.
	Down []int32
}

// ListReassignments returns the reassignments in progress, including the controller's own, sorted by
// partition.
func ListReassignments(ctx context.Context, cl *kgo.Client) ([]Reassignment, error) {
	l, err := readLayout(ctx, cl)
	if err != nil {
		return nil, err
	}
	l.partitions = slices.DeleteFunc(l.partitions, func(p partitionState) bool { return !p.reassigning() })
	if len(l.partitions) == 0 {
		return nil, nil
	}
	l.readLogDirs(ctx, cl)
	sizes := l.sizes()
	without := func(ids, drop []int32) []int32 {
		return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(drop, id) })
	}
	var all []Reassignment
	for _, p := range l.partitions {
		size := sizes[p.leader][p.TopicPartition]
		r := Reassignment{TopicPartition: p.TopicPartition, Size: size, Copied: size,
			From: without(p.replicas, p.adding), To: without(p.replicas, p.removing)}
		for _, id := range without(p.adding, p.isr) {
			if r.Copied = min(r.Copied, sizes[id][p.TopicPartition]); !l.isLive(id) {
				r.Down = append(r.Down, id)
			}
		}
		all = append(all, r)
	}
	return all, nil
}

// CancelReassignment gives a partition the replicas back that it had before its reassignment.
func CancelReassignment(ctx context.Context, cl *kgo.Client, tp protocol.TopicPartition) error {
	var req kadm.AlterPartitionAssignmentsReq
	req.CancelAssign(tp.Topic, tp.Partition)
	resp, err := kadm.NewClient(cl).AlterPartitionAssignments(ctx, req)
	result := resp[tp.Topic][tp.Partition]
	err = cmp.Or(err, result.Err)
	return admin.ToAlter.Cannot("cancel the reassignment of "+tp.String(), err, result.ErrMessage)
}
