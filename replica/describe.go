package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/producer"
	"ottla/protocol"
)

// Producers are the idempotent producers that the partition remembers, by id.
//
// Errors: those of leadership.
func (p *Partition) Producers() ([]producer.Info, error) {
	if _, err := p.leads(protocol.NoLeaderEpoch); err != nil {
		return nil, err
	}
	return p.log.Producers()
}

// ReplicaLog returns the log of any replica on this broker, whether it leads, follows or waits for
// a leader, and the partition's leader epoch. The caller only reads from it.
//
// Errors: those of Leader; NOT_LEADER_OR_FOLLOWER means that the partition has no replica here.
func (m *Manager) ReplicaLog(id protocol.TopicID, partition int32) (*log.Log, protocol.LeaderEpoch, error) {
	p, img := m.table.partition(id, partition), m.Newest()
	if p == nil || img.Partition(id, partition) == nil {
		return nil, protocol.NoLeaderEpoch, m.missing(id, partition)
	}
	p.log.LogEndOffset() // loads the log, so that Err reports a failure to do so
	if err := p.log.Err(); err != nil {
		return nil, protocol.NoLeaderEpoch, fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
	}
	return p.log, img.Partition(id, partition).LeaderEpoch, nil
}
