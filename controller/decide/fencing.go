package decide

import (
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// Fence fences a broker whose session has expired. It returns nil if that incarnation is fenced already.
func Fence(env Env, v *image.Image, id protocol.BrokerID, epoch protocol.BrokerEpoch) []*record.Record {
	d := &decision{Env: env, view: v}
	b := v.Broker(id)
	if b == nil || b.Epoch != epoch || b.Fenced {
		return nil
	}
	d.fence(b)
	return d.records
}

// These records may span several raft entries, of which only the first ones may be committed. So the record about the
// broker comes last, and the next controller repeats the decision for the partitions that are left.

func (d *decision) fence(b *image.Broker) {
	(&brokerChange{decision: d, broker: b.ID, online: b.Dirs}).updatePartitions()
	d.records = append(d.records, record.Of(&record.BrokerFencing{Id: int32(b.ID), Epoch: int64(b.Epoch), Fenced: true}))
}

func (d *decision) unfence(b *image.Broker) {
	(&brokerChange{decision: d, broker: b.ID, leads: true, online: b.Dirs}).updatePartitions()
	d.records = append(d.records, record.Of(&record.BrokerFencing{Id: int32(b.ID), Epoch: int64(b.Epoch)}))
}

// shutDown begins a controlled shutdown, or moves what has come to the broker since it began.
func (d *decision) shutDown(b *image.Broker) {
	(&brokerChange{decision: d, broker: b.ID, online: b.Dirs}).updatePartitions()
	if !b.InControlledShutdown {
		d.records = append(d.records, record.Of(&record.BrokerFencing{Id: int32(b.ID), Epoch: int64(b.Epoch), InControlledShutdown: true}))
	}
}
