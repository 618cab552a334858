package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/storage/status"
	"ottla/protocol"
)

// checkHeld is PlanTrim for a tiered partition that is unavailable because of a missing or corrupt object. Its leader
// lists no offsets, and accepts at most a deletion up to the tiered end. checkHeld returns nil if no such partition
// is among the chosen ones, or if that cannot be found out.
func checkHeld(ctx context.Context, cl *kgo.Client, topic string, chosen []int32, before Position) error {
	layout, err := readStorageLayout(ctx, cl, topic)
	if err != nil {
		return nil // deleting does not need the permission to describe the cluster
	}
	var leaders []int32
	for tp, leader := range layout.tiered {
		if leader.node >= 0 && (len(chosen) == 0 || slices.Contains(chosen, tp.Partition)) {
			leaders = append(leaders, leader.node)
		}
	}
	alone := len(chosen) == 1 || len(layout.tiered) == 1
	slices.Sort(leaders)
	for _, a := range askBrokers(ctx, cl, slices.Compact(leaders), status.Request{Op: status.Describe, Topic: topic}) {
		if a.err != nil || a.Broker == nil {
			continue
		}
		for _, p := range a.Broker.Partitions {
			leads := layout.tiered[protocol.TopicPartition{Topic: topic, Partition: p.Partition}].node == a.node
			waits := leads && p.Held && p.Wait == status.WaitDamaged
			if waits && (len(chosen) == 0 || slices.Contains(chosen, p.Partition)) {
				return planHeld(p, alone, before)
			}
		}
	}
	return nil
}

// undecidedTransaction is part of the error of the only hold that a trim ends.
const undecidedTransaction = "only it tells how a transaction ended"

// planHeld returns the *TrimLoss that ends a partition's wait for an object, or why the trim would not.
func planHeld(p status.Partition, alone bool, before Position) error {
	name := partitionName(p.Topic, p.Partition)
	switch {
	case !strings.Contains(p.Error, undecidedTransaction):
		return fmt.Errorf("cannot delete records of %s until its leader serves clients: %s", name, p.Error)
	case !alone || before.Text != strconv.FormatInt(p.TieredEnd, 10):
		return fmt.Errorf("cannot delete these records of %s: it waits for a missing or corrupt object, and "+
			"can be trimmed only by itself, before offset %d of partition %d", name, p.TieredEnd, p.Partition)
	}
	return &TrimLoss{
		Plan:   []PartitionTrim{{p.Partition, min(p.LogStart, p.TieredEnd), p.TieredEnd, p.TieredEnd}},
		reason: name + " waits for a missing or corrupt object",
		loss:   "abort a transaction whose outcome only that object has",
	}
}
