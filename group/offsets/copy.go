package offsets

import (
	"maps"
	"slices"
	"time"

	"ottla/group/runtime"
	"ottla/internal/meta/mirror/position"
	"ottla/protocol"
)

// copiedTag is an empty tagged field in the value of an offset that a mirror has copied. Any other commit replaces
// the record, and with it the mark.
const copiedTag = 10_000

// maxCopyBytes is the size of records at which Copy and Rekey stop.
const maxCopyBytes = 256 << 10

// Positions returns the latest offsets of a group for a mirror. ids is as for FetchAll.
func (s *Store) Positions(
	group string, ids func(topic string) (protocol.TopicID, bool),
) map[protocol.TopicPartition]position.Stored {
	all := make(map[protocol.TopicPartition]position.Stored, s.Len(group))
	add := func(key protocol.TopicPartition, c Commit) {
		tp, visible := s.locate(key, c)
		origin := position.Own
		if c.copied || c.AtStart {
			origin = position.Copied
		}
		if id, exists := ids(tp.Topic); visible && exists && c.Meant(id) {
			p := position.Position{TopicID: id, Offset: c.Offset, Metadata: c.Metadata}
			all[tp] = position.Stored{Position: p, Origin: origin}
		}
	}
	s.each(group, add)
	return all
}

// IsOwn reports whether a group's offset in a partition of the topic with this id was committed in this cluster.
func (s *Store) IsOwn(group string, tp protocol.TopicPartition, id protocol.TopicID) bool {
	c, ok := s.at(group, s.keyOf(latest, group, tp, id))
	return ok && !c.copied && !c.AtStart && c.Meant(id)
}

// Copy returns the records for as many of a mirror's offsets as go into one write, and the memory that they add.
// They have no leader epoch, because the source's epochs mean nothing here.
func (s *Store) Copy(now time.Time, group string, positions position.Set) (records []runtime.Record, growth int64) {
	e := newEncoder(group, 1)
	for _, tp := range slices.SortedFunc(maps.Keys(positions), byName) {
		p := positions[tp]
		s.put(e, tp, Commit{
			Offset: p.Offset, LeaderEpoch: protocol.NoLeaderEpoch, Metadata: p.Metadata, TopicID: p.TopicID,
			CommitMs: now.UnixMilli(), ExpireMs: protocol.NoTimestamp, copied: true,
		})
		if before, known := s.at(group, tp); !known {
			growth += commitBytes(p.Metadata)
		} else if len(p.Metadata) > max(len(before.Metadata), freeMetadata) {
			growth += int64(len(p.Metadata) - len(before.Metadata))
		}
		if len(e.buf) > maxCopyBytes {
			break
		}
	}
	if growth > 0 && s.Len(group) == 0 {
		growth += groupBytes(group)
	}
	return e.records, growth
}
