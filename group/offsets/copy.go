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

// maxCopyBytes is the size of records at which Copy stops.
const maxCopyBytes = 256 << 10

// Positions returns the latest offsets of a group for a mirror. ids is as for FetchAll.
func (s *Store) Positions(
	group string, ids func(topic string) (protocol.TopicID, bool),
) map[protocol.TopicPartition]position.Stored {
	all := make(map[protocol.TopicPartition]position.Stored, s.Len(group))
	add := func(tp protocol.TopicPartition, c Commit) {
		origin := position.Own
		if c.copied {
			origin = position.Copied
		}
		if id, exists := ids(tp.Topic); exists && c.Meant(id) {
			p := position.Position{TopicID: id, Offset: c.Offset, Metadata: c.Metadata}
			all[tp] = position.Stored{Position: p, Origin: origin}
		}
	}
	if of, ok := s.groups.Get(group); ok {
		for tp, c := range of.All() {
			add(tp, c)
		}
	}
	s.pending.of(group, add)
	return all
}

// IsOwn reports whether a group's offset in a partition of the topic with this id was committed in this cluster.
func (s *Store) IsOwn(group string, tp protocol.TopicPartition, id protocol.TopicID) bool {
	c, ok := s.at(group, tp)
	return ok && !c.copied && c.Meant(id)
}

// Copy returns the records for as many of a mirror's offsets as go into one write, and the memory that they add.
// They have no leader epoch, because the source's epochs mean nothing here.
func (s *Store) Copy(now time.Time, group string, positions position.Set) (records []runtime.Record, growth int64) {
	e := newEncoder(group, 1)
	for _, tp := range slices.SortedFunc(maps.Keys(positions), byName) {
		p := positions[tp]
		e.commit(tp, Commit{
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
