package offsets

import (
	"ottla/group/runtime"
	"ottla/protocol"
)

// atStartTag is an empty tagged field in the value of an offset with Commit.AtStart.
const atStartTag = 10_002

// Observe sets the function that is called for every record, with a zero Commit for a tombstone. The group and the
// topic alias the record's key.
func (s *Store) Observe(observe func(group, topic string, c Commit)) { s.observe = observe }

// LastCommits returns the topics in which a group has offsets, also pending ones and those in the trash, each with the
// CommitMs of its latest offset. That is 0 if all of them are AtStart. ids is as for FetchAll.
func (s *Store) LastCommits(group string, ids func(topic string) (protocol.TopicID, bool)) map[protocol.TopicID]int64 {
	last := map[protocol.TopicID]int64{}
	s.each(group, func(key protocol.TopicPartition, c Commit) {
		if c.IsNote() {
			return
		}
		id := s.owner(key, c)
		if id.IsZero() {
			id, _ = ids(key.Topic)
		}
		if c.AtStart {
			c.CommitMs = 0
		}
		last[id] = max(last[id], c.CommitMs)
	})
	return last
}

// IsNote reports whether a commit has metadata and no offset, as the progress of "ottla topic copy" does. It does not
// make its group a reader of the topic.
func (c Commit) IsNote() bool { return c.Offset == protocol.NoOffset && c.Metadata != "" }

// HasOffset also counts an offset whose write is not committed yet.
func (s *Store) HasOffset(group string, tp protocol.TopicPartition, id protocol.TopicID) bool {
	return s.holds(latest, group, s.keyOf(latest, group, tp, id), func(c Commit) bool { return c.Meant(id) })
}

// Start returns the record that puts a group at the start of a partition, and the memory that it adds. There is none
// if the group has an offset in the partition.
func (s *Store) Start(
	group string, tp protocol.TopicPartition, id protocol.TopicID, start protocol.Offset, commitMs int64,
) (_ []runtime.Record, growth int64) {
	if s.HasOffset(group, tp, id) {
		return nil, 0
	}
	e := newEncoder(group, 1)
	e.commit(s.keyOf(latest, group, tp, id), Commit{
		Offset: start, AtStart: true, LeaderEpoch: protocol.NoLeaderEpoch, TopicID: id,
		CommitMs: commitMs, ExpireMs: protocol.NoTimestamp,
	})
	return e.records, commitBytes("")
}

// DeleteStarts returns the tombstones for a group's offsets with Commit.AtStart whose CommitMs is at most untilMs.
func (s *Store) DeleteStarts(group string, untilMs int64) []runtime.Record {
	return s.deleteIf(group, func(_ protocol.TopicPartition, c Commit) bool { return c.AtStart && c.CommitMs <= untilMs })
}

// IsAtStart reports whether a group's offset in a partition has Commit.AtStart, as of committed.
func (s *Store) IsAtStart(
	committed protocol.Offset, group string, tp protocol.TopicPartition, id protocol.TopicID,
) bool {
	return s.holds(committed, group, s.keyOf(committed, group, tp, id), func(c Commit) bool { return c.AtStart })
}
