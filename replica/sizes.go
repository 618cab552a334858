package replica

import (
	"iter"

	"ottla/protocol"
)

// Sizes goes through the partitions that this broker leads and that somebody uses, with the bytes of their logs. It loads none.
func (m *Manager) Sizes() iter.Seq2[protocol.TopicIDPartition, int64] {
	return func(yield func(protocol.TopicIDPartition, int64) bool) {
		for p := range m.table.all() {
			id := protocol.TopicIDPartition{ID: p.log.TopicID(), Partition: p.log.TopicPartition().Partition}
			if p.begun.Load() && !yield(id, p.loadBytes()) {
				return
			}
		}
	}
}

// loadBytes counts pointers as their records, because the write rate is derived from it.
func (p *Partition) loadBytes() int64 {
	if p.log.Config().Diskless.Pointers {
		if n, err := p.log.BytesBetween(0, p.log.LogEndOffset()); err == nil { // else a read reports the error
			return n
		}
	}
	return p.log.Size()
}
