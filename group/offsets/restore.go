package offsets

import (
	"cmp"
	"slices"
	"time"

	"ottla/group/runtime"
	"ottla/protocol"
)

// Stored is a committed offset with the key of its record.
type Stored struct {
	Group string
	Key   protocol.TopicPartition
	Commit
}

// Stored returns the committed offsets of all groups, also those of topics in the trash, in the order of the log.
func (s *Store) Stored() (all []Stored) {
	for group, of := range s.groups.All() {
		for key, c := range of.All() {
			all = append(all, Stored{group, key, c})
		}
	}
	slices.SortFunc(all, func(a, b Stored) int { return cmp.Compare(a.At, b.At) })
	return all
}

// MoveTo returns the record that gives the commit another offset and no leader epoch. protocol.NoOffset removes it.
func (c Stored) MoveTo(offset protocol.Offset) runtime.Record {
	e := newEncoder(c.Group, 1)
	if offset == protocol.NoOffset {
		return runtime.Record{Key: e.key(c.Key)}
	}
	c.Offset, c.LeaderEpoch, c.needsID = offset, protocol.NoLeaderEpoch, !c.TopicID.IsZero()
	e.commit(c.Key, c.Commit)
	return e.records[0]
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

// In returns a group's committed offsets in a topic that has the name or has had it, by partition.
func (s *Store) In(group, name string, id protocol.TopicID) map[int32]protocol.Offset {
	found := map[int32]protocol.Offset{}
	if of, ok := s.groups.Get(group); ok {
		for key, c := range of.All() {
			owner := s.owner(key, c)
			if isOfTopic := owner == id || (owner.IsZero() && key.Topic == name); isOfTopic && !c.IsNote() {
				found[key.Partition] = c.Offset
			}
		}
	}
	return found
}

// Place returns the records that set a group's offsets in the partitions of a topic from first on.
func (s *Store) Place(
	now time.Time, group string, id protocol.TopicID, name string, first int32, offsets []protocol.Offset, atStart bool,
) []runtime.Record {
	e := newEncoder(group, len(offsets))
	for n, offset := range offsets {
		s.put(e, protocol.TopicPartition{Topic: name, Partition: first + int32(n)}, Commit{
			Offset: offset, LeaderEpoch: protocol.NoLeaderEpoch, TopicID: id,
			CommitMs: now.UnixMilli(), ExpireMs: protocol.NoTimestamp, AtStart: atStart,
		})
	}
	return e.records
}
