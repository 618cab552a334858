package decide

// Clients that name their zone take a replica there for the leader of a diskless partition, and some clients ignore
// a new leader in an epoch that they know. So the leader epoch rises whenever a zone's replica changes.

import (
	"slices"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// zonedDifference is difference, with a new leader epoch if the clients of some zone must use another broker.
func (d *decision) zonedDifference(t *image.Topic, p, next *image.Partition) *record.PartitionChange {
	k := difference(p, next)
	movesClients := func(id protocol.BrokerID) bool {
		rack := d.view.Rack(id)
		return d.view.ZoneLeader(p, rack) != d.view.ZoneLeader(next, rack)
	}
	if d.view.HasZoneLeaders(t) && slices.ContainsFunc(next.Replicas, movesClients) {
		k.Leader = (*int32)(&next.Leader)
	}
	return k
}

// promoteZones follows the promotion of a mirrored topic.
func (d *decision) promoteZones(id protocol.TopicID) {
	if t := d.view.TopicByID(id); t != nil && config.Diskless(d.view.Config(config.Topic, t.Name)) {
		d.switchZones(t)
	}
}

// switchZones raises the leader epochs of a topic that gains or loses its zone leaders.
func (d *decision) switchZones(t *image.Topic) {
	for n := range t.Partitions {
		p := &t.Partitions[n]
		standsIn := func(id protocol.BrokerID) bool { return d.view.ZoneLeader(p, d.view.Rack(id)) != p.Leader }
		if slices.ContainsFunc(p.ISR, standsIn) {
			d.raiseLeaderEpoch(t, n)
		}
	}
}

// moveZone raises the leader epochs of the partitions that have another zone leader for rack in the image after.
func (d *decision) moveZone(rack string, after *image.Image) {
	for t := range d.view.Topics() {
		if !d.view.HasZoneLeaders(t) {
			continue
		}
		for n := range t.Partitions {
			if p := &t.Partitions[n]; d.view.ZoneLeader(p, rack) != after.ZoneLeader(p, rack) {
				d.raiseLeaderEpoch(t, n)
			}
		}
	}
}

func (d *decision) raiseLeaderEpoch(t *image.Topic, n int) {
	change := &record.PartitionChange{TopicId: t.ID[:], Partition: int32(n), Leader: new(int32(t.Partitions[n].Leader))}
	d.records = append(d.records, record.Of(change))
}
