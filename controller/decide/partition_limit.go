package decide

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// admitPartitions counts the new partitions of a topic against ottla.partitions.max, its team's limit and the caller's
// quota. Internal topics may exceed the limit, so that a full cluster still gets its coordinators.
func (d *decision) admitPartitions(topic string, count int) error {
	if d.MetadataFull && !protocol.IsInternal(topic) {
		return protocol.Errorf(kerr.PolicyViolation,
			"The cluster metadata is close to its limit of 256 MiB. Delete and purge unused topics.")
	}
	if err := d.checkPartitionLimit(topic, count); err != nil {
		return err
	}
	if err := d.checkTeamPartitions(topic, count, count); err != nil {
		return err
	}
	if err := d.charge(count); err != nil {
		return err
	}
	if _, ofTeam := d.partitionsOf(topic); ofTeam != nil {
		ofTeam.Partitions += count
	}
	d.newPartitions += count
	d.purgeForPartitions(int64(d.view.PartitionCount()+d.newPartitions) - d.broker().Int("ottla.partitions.max"))
	return nil
}

// checkPartitionLimit does not count the trash, which gives way.
func (d *decision) checkPartitionLimit(topic string, count int) error {
	existing := d.view.Live().PartitionCount() + d.newPartitions
	if limit := d.broker().Int("ottla.partitions.max"); int64(existing+count) > limit && !protocol.IsInternal(topic) {
		return protocol.Errorf(kerr.PolicyViolation, "The cluster has %d partitions and the request needs %d more, "+
			"but ottla.partitions.max is %d. Delete unused topics, or raise the setting.", existing, count, limit)
	}
	return nil
}
