package replica

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
)

// Consumers may read from a follower, which serves what it knows to be committed (KIP-392). They are sent there only where replica.selector.class says so, as in Kafka: there are clients that do not come back from a
// replica whose broker has gone.

// rackAware is the selector that there is.
const rackAware = "org.apache.kafka.common.replica.RackAwareReplicaSelector"

// Readable is the partition if there is a replica here that consumers may read from, be it the leader's or not. It takes no lock.
//
// Errors: those of Leader.
func (m *Manager) Readable(id protocol.TopicID, partition int32) (*Partition, error) {
	if p := m.table.partition(id, partition); p != nil && p.follower.Load() != nil {
		if err := p.log.Err(); err != nil {
			return nil, kerr.KafkaStorageError
		}
		return p.unlessRestoring()
	}
	return m.Leader(id, partition)
}

// Closest is the replica in a rack that a consumer at from had better read from, NoBroker if it is the leader's. Of several the one with most records, as Kafka's RackAwareReplicaSelector.
func (p *Partition) Closest(rack string, from protocol.Offset) protocol.BrokerID {
	m := p.manager
	if p.leaderEpoch.Load() == int32(protocol.NoLeaderEpoch) || rack == "" || !m.rackAware {
		return protocol.NoBroker
	}
	if p.tiered.Load() != nil && from < p.log.TierState().End {
		return protocol.NoBroker // a follower may have deleted its copy
	}
	img := m.image.Load()
	in := func(id protocol.BrokerID) bool { return img.Rack(id) == rack && !img.Broker(id).Fenced }
	if in(m.o.Broker) {
		return protocol.NoBroker
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	best, end := protocol.NoBroker, from
	for i := range p.isr.followers {
		if o := &p.isr.followers[i]; o.inISR && o.end >= end && (best == protocol.NoBroker || o.end > end) && in(o.broker) {
			best, end = o.broker, o.end
		}
	}
	return best
}

// readFollowed is Read on a follower.
func (p *Partition) readFollowed(f *follower, o log.ReadOptions, out *log.ReadResult) error {
	if err := p.checkEpoch(o.CurrentEpoch, f.epoch); err != nil {
		return err
	}
	f.hasConsumers.Store(true)
	p.reviveWaiters()
	out.Offsets = p.Offsets()
	return p.readVisible(o, out)
}
