package replica

import "ottla/protocol"

// ReplicaLag returns how many records the replica on another broker lacks, as far as the leader knows.
// A replica that has not fetched in this leadership lacks all of them, but for those in tiered
// storage, which it will not copy.
func (p *Partition) ReplicaLag(broker protocol.BrokerID) int64 {
	o, tiered := p.Offsets(), p.log.TierState().End
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.isr.find(broker)
	if m == nil {
		return 0
	}
	from := max(m.end, o.LogStart)
	if from == o.LogStart || from < o.LocalStart {
		from = max(from, tiered)
	}
	return int64(max(o.LogEnd-from, 0))
}
