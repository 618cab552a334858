package replica

// This file lets an operator end a hold that a corrupt object causes, by deleting the object's records.

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// Deletable is Leader for DeleteRecords. It also returns a held partition that waits for that request.
func (m *Manager) Deletable(id protocol.TopicID, partition int32) (*Partition, error) {
	if p := m.table.partition(id, partition); p != nil {
		if held, _ := p.awaitsDeletion(); held != nil {
			return p, nil
		}
	}
	return m.Leader(id, partition)
}

// awaitsDeletion returns the leadership if it is held until the records before end are deleted, else nil.
func (p *Partition) awaitsDeletion() (held *TieredLeader, end protocol.Offset) {
	t := p.tiered.Load()
	if t == nil || !t.Held() {
		return nil, 0
	}
	if remote, err := t.storage(); err == nil {
		if end, ok := remote.AwaitsDeletion(); ok {
			return t, end
		}
	}
	return nil, 0
}

// deleteRecords accepts only the tiered end. A held leader has no high watermark, and less would not help.
func (t *TieredLeader) deleteRecords(before, end protocol.Offset, o protocol.DeleteOverrides) error {
	if before != end {
		return protocol.Errorf(kerr.OffsetOutOfRange, "while %s waits for a damaged object, records can be "+
			"deleted only before offset %d, not %d", t.Log().TopicPartition(), end, before)
	}
	if !o.AcceptLoss {
		return protocol.Errorf(kerr.PolicyViolation, "deleting these records of %s would also abort a transaction "+
			"whose outcome only a missing or corrupt object has: put the object back, or run "+
			"`ottla topic trim --accept-loss`", t.Log().TopicPartition())
	}
	if !o.SkipTable && end > t.Log().Hold().Offset {
		return t.partition.tableBehind(end)
	}
	return t.AdvanceLogStart(end)
}
