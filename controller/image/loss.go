package image

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"ottla/controller/record"
	"ottla/protocol"
)

// lossPrefix and a partition's number name an internal config of a topic that is or was diskless.
const lossPrefix = "loss.epoch."

func lossName(partition int32) string { return lossPrefix + strconv.Itoa(int(partition)) }

// LossEpoch returns the leader epoch from which a partition was last led by a replica that might lack committed
// records, or 0. Such a leader completes its log from the object store before it writes. So only a log without a
// record of this epoch, or of a later one, may still be incomplete.
func (i *Image) LossEpoch(t *Topic, partition int32) protocol.LeaderEpoch {
	current := t.Partitions[partition].LeaderEpoch
	// Lower epochs are from before the last recovery or restore.
	earliest := max(0, current-EpochGap/2)
	noted, _ := strconv.ParseInt(i.Config(internalScope, t.Name)[lossName(partition)], 10, 32) // 0 if it is not set
	switch epoch := protocol.LeaderEpoch(noted); {
	case earliest < epoch && epoch <= current:
		return epoch
	case i.InheritedGeneration() > 0:
		return earliest
	}
	return 0
}

// LossRecords returns the records that make the partition's next leader epoch its LossEpoch.
func (i *Image) LossRecords(t *Topic, partition int32) []*record.Record {
	if i.MetadataLevel() < record.LevelOfCustody || !i.HasPointers(t.Name) {
		return nil
	}
	return i.ownerRecords(t.Name, lossName(partition), strconv.Itoa(int(t.Partitions[partition].LeaderEpoch)+1))
}

// forgetLossRecords returns the records that undo all LossRecords of a topic.
func (i *Image) forgetLossRecords(topic string) (records []*record.Record) {
	for _, name := range slices.Sorted(maps.Keys(i.Config(internalScope, topic))) {
		if strings.HasPrefix(name, lossPrefix) {
			records = append(records, i.ownerRecords(topic, name, "")...)
		}
	}
	return records
}
