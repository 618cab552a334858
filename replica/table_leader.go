package replica

import "ottla/protocol"

// TableLeader is a Reader for the topic's Iceberg table.
type TableLeader struct{ *Reader }

// TableLeader is Reader.
func (m *Manager) TableLeader(id protocol.TopicID, partition int32) (*TableLeader, error) {
	r, err := m.Reader(id, partition)
	if err != nil {
		return nil, err
	}
	return &TableLeader{r}, nil
}

// Mirrored reports whether the records and their offsets still come from a mirror's source.
func (t *TableLeader) Mirrored() bool { return t.partition.log.Config().Copied() }

// HoldsRetention reports whether the partition keeps records only for the table: they are past retention.ms or
// retention.bytes, or a mirror's source has deleted them. Compaction and ottla.retention=until-finished do not
// count, because they routinely wait for the next commit. It touches no file if the table has every record.
func (t *TableLeader) HoldsRetention() bool {
	p := t.partition
	from := max(p.log.HeldFrom(), p.log.LogStartOffset())
	if from >= p.log.LogEndOffset() || t.check() != nil {
		return false
	}
	if p.committedSourceStart() > from {
		return true
	}
	if tiered := p.tiered.Load(); tiered != nil {
		if remote, err := tiered.storage(); err == nil && remote != nil && remote.ExpiredBelow() > from {
			return true
		}
	}
	expired, err := p.log.ExpiredBelow()
	return err == nil && expired > from // the retention check meets and reports the same error
}
