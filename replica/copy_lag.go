package replica

import "ottla/protocol"

// ReplicaLag returns how many records the replica on another broker lacks, as far as the leader knows.
// A replica that has not fetched in this leadership lacks all of them.
func (p *Partition) ReplicaLag(broker protocol.BrokerID) int64 {
	o := p.Offsets()
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.sync.find(broker)
	if m == nil {
		return 0
	}
	return int64(max(o.LogEnd-max(m.end, o.LogStart), 0))
}
