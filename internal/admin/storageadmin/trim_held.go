package storageadmin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// checkHeld is PlanTrim for a tiered partition that is unavailable because of a missing or corrupt object. Its leader
// lists no offsets, and accepts at most a deletion up to the tiered end. checkHeld returns nil if no such partition
// is among the chosen ones.
func checkHeld(layout *storageLayout, brokers trimSurvey, chosen []int32, before admin.Position) error {
	alone := len(chosen) == 1 || len(layout.tiered) == 1
	for _, a := range brokers.answers {
		if a.err != nil || a.Broker == nil {
			continue
		}
		for _, p := range a.Broker.Partitions {
			leads := layout.tiered[protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}].node == a.node
			waits := leads && p.Held && p.Wait == status.WaitDamaged
			if waits && (len(chosen) == 0 || slices.Contains(chosen, p.Partition)) {
				return planHeld(p, alone, before, brokers)
			}
		}
	}
	return nil
}

// planHeld returns the *TrimLoss that ends a partition's wait for an object, or why the trim would not.
func planHeld(p status.Partition, alone bool, before admin.Position, brokers trimSurvey) error {
	name := admin.PartitionName(p.Topic, p.Partition)
	switch {
	case !strings.Contains(p.Error, status.UndecidedTransaction):
		return fmt.Errorf("cannot delete records of %s until its leader serves clients: %s", name, p.Error)
	case !alone || before.Text != strconv.FormatInt(p.TieredEnd, 10):
		return fmt.Errorf("cannot delete these records of %s: it waits for a missing or corrupt object, and "+
			"can be trimmed only by itself, before offset %d of partition %d", name, p.TieredEnd, p.Partition)
	}
	loss := &TrimLoss{Plan: []PartitionTrim{{p.Partition, min(p.LogStart, p.TieredEnd), p.TieredEnd, p.TieredEnd}}}
	loss.add(name+" waits for a missing or corrupt object", "abort a transaction whose outcome only that object has")
	loss.addOtherCopies(brokers)
	return loss
}
