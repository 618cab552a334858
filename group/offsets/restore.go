package offsets

import (
	"time"

	"ottla/group/runtime"
	"ottla/protocol"
)

// CommitsIn returns the committed offsets of all groups in a topic, by group and partition. name is the name that an
// offset without a topic id must have in its key to count.
func (s *Store) CommitsIn(id protocol.TopicID, name string) map[string]map[int32]Commit {
	all := map[string]map[int32]Commit{}
	for group, of := range s.groups.All() {
		for key, c := range of.All() {
			if c.TopicID != id && (!c.TopicID.IsZero() || key.Topic != name) {
				continue
			}
			if all[group] == nil {
				all[group] = map[int32]Commit{}
			}
			all[group][key.Partition] = c
		}
	}
	return all
}

// Restore returns the records that give a group its offsets in a topic from the backup, and the memory that they add.
// It leaves out the partitions that have an offset, so that a repeated or late call undoes no commit. The offsets have
// no leader epoch, because those of the original mean nothing in the copy.
func (s *Store) Restore(
	now time.Time, group string, id protocol.TopicID, name string, commits map[int32]Commit,
) (_ []runtime.Record, growth int64) {
	e := newEncoder(group, len(commits))
	for partition, c := range commits {
		key := s.keyOf(latest, group, protocol.TopicPartition{Topic: name, Partition: partition}, id)
		if s.holds(latest, group, key, func(stored Commit) bool { return stored.TopicID == id }) {
			continue
		}
		e.commit(key, Commit{
			Offset: c.Offset, LeaderEpoch: protocol.NoLeaderEpoch, Metadata: c.Metadata, TopicID: id,
			CommitMs: now.UnixMilli(), ExpireMs: protocol.NoTimestamp, AtStart: c.AtStart,
		})
		growth += commitBytes(c.Metadata)
	}
	if growth > 0 && s.Len(group) == 0 {
		growth += groupBytes(group)
	}
	return e.records, growth
}
