package offsets

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/offsetreset"
	"ottla/protocol"
)

// Latest returns a group's offset in a partition, also if its write is not committed yet, and whether a transaction
// waits to commit another. Without one, the offset is protocol.NoOffset.
func (s *Store) Latest(group string, tp protocol.TopicPartition, id protocol.TopicID) (_ Commit, pending bool) {
	key := s.keyOf(latest, group, tp, id)
	c, found := s.at(group, key)
	if !found || !c.Meant(id) || !s.shows(key, c, tp) {
		c = Commit{Offset: protocol.NoOffset}
	}
	return c, s.unstable(latest, group, tp, id)
}

// AddSince sets offsetreset.SinceTag in the partitions of a response whose offset is still the latest.
func (s *Store) AddSince(resp kmsg.OffsetFetchResponseGroup) {
	for _, t := range resp.Topics {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			c, _ := s.Latest(resp.Group, protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}, t.TopicID)
			if p.Offset >= 0 && p.Offset == int64(c.Offset) {
				offsetreset.SetInt64(&p.UnknownTags, offsetreset.SinceTag, c.CommitMs-c.repeatedMs)
			}
		}
	}
}
