package kraft

import (
	"slices"

	"ottla/protocol"
)

// Assignment says which brokers hold a partition, and which of them have all its records.
type Assignment struct {
	Replicas, ISR []protocol.BrokerID
	// LastLeader is the leader or, if the partition has none, the broker that led it last.
	// It is negative if the metadata does not say.
	LastLeader protocol.BrokerID
}

// InSync reports whether the metadata says that the broker has every acknowledged record.
//
// With eligible leader replicas (KIP-966) the ISR is empty once its last member has stopped. That
// member was the leader. The other eligible replicas may lack records written with acks=1.
func (a Assignment) InSync(broker protocol.BrokerID) bool {
	if len(a.ISR) > 0 {
		return slices.Contains(a.ISR, broker)
	}
	return a.LastLeader == broker || slices.Equal(a.Replicas, []protocol.BrokerID{broker})
}

// Tags of PartitionRecord and PartitionChangeRecord.
const (
	partitionLastKnownELRTag = 2

	changeISRTag      = 0
	changeLeaderTag   = 1
	changeReplicasTag = 2

	leaderUnchanged = -2
)

// readAssignment reads a PartitionRecord from its replicas on.
func readAssignment(version uint64, f *fields) (Assignment, protocol.LeaderEpoch) {
	a := Assignment{Replicas: f.brokers(), ISR: f.brokers()}
	f.brokers() // removing
	f.brokers() // adding
	a.LastLeader = protocol.BrokerID(f.int32())
	epoch := protocol.LeaderEpoch(f.int32())
	f.int32() // partition epoch
	if version >= 1 {
		directories, _ := f.count(16)
		f.take(16 * directories)
	}
	f.tags(func(tag uint64, value *fields) {
		// Kafka keeps the last leader of a leaderless partition as the one entry of this list.
		if tag == partitionLastKnownELRTag && a.LastLeader < 0 {
			if last := value.brokers(); len(last) == 1 {
				a.LastLeader = last[0]
			}
		}
	})
	return a, epoch
}

// change applies the tagged fields of a PartitionChangeRecord. It reports whether they set the leader.
func (a *Assignment) change(f *fields) (elected bool) {
	f.tags(func(tag uint64, value *fields) {
		switch tag {
		case changeISRTag:
			if isr := value.brokers(); isr != nil {
				a.ISR = isr
			}
		case changeReplicasTag:
			if replicas := value.brokers(); replicas != nil {
				a.Replicas = replicas
			}
		case changeLeaderTag:
			leader := protocol.BrokerID(value.int32())
			elected = leader != leaderUnchanged
			if leader >= 0 {
				a.LastLeader = leader
			}
		}
	})
	return elected
}

func (t *Topic) assign(partition int32, a Assignment) {
	if t.Assignments == nil {
		t.Assignments = map[int32]Assignment{}
	}
	t.Assignments[partition] = a
}
