package image

import (
	"slices"

	"ottla/protocol"
	"ottla/protocol/config"
)

// HasZoneLeaders reports whether ZoneLeader applies to a topic. It does not while the topic is mirrored, because only
// the leader can forward or hold a producer's batches then.
func (i *Image) HasZoneLeaders(t *Topic) bool {
	return config.Diskless(i.Config(config.Topic, t.Name)) && !i.MirroredTopic(t.ID).Mirrored()
}

// ZoneLeader returns the broker that a rack's clients take for the leader of a diskless partition: the leader if
// it is in that rack, else the rack's first in-sync replica that is not cut off from the store, else the leader.
func (i *Image) ZoneLeader(p *Partition, rack string) protocol.BrokerID {
	if rack == "" || p.Leader == protocol.NoBroker || i.Rack(p.Leader) == rack {
		return p.Leader
	}
	for _, id := range p.Replicas {
		if i.Rack(id) == rack && slices.Contains(p.ISR, id) && !i.CutOff(id) {
			return id
		}
	}
	return p.Leader
}

// Rack returns a broker's rack; "" if it has none or is not registered.
func (i *Image) Rack(id protocol.BrokerID) string {
	if b := i.Broker(id); b != nil && b.Rack != nil {
		return *b.Rack
	}
	return ""
}
