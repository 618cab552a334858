package offsets

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/protocol"
)

// Delete decides an OffsetDelete that the group has allowed. A topic that the group subscribes to keeps its offsets: GROUP_SUBSCRIBED_TO_TOPIC. An offset that is not there is no error;
// one that waits for a transaction goes with the others.
func (s *Store) Delete(req *kmsg.OffsetDeleteRequest, subscribed func(topic string) bool) ([]runtime.Record, *kmsg.OffsetDeleteResponse) {
	resp := req.ResponseKind().(*kmsg.OffsetDeleteResponse)
	e := newEncoder(req.Group, 1)
	keys := map[protocol.TopicPartition]protocol.TopicPartition{}
	s.each(req.Group, func(key protocol.TopicPartition, c Commit) {
		if tp, visible := s.locate(key, c); visible {
			keys[tp] = key
		}
	})
	for _, topic := range req.Topics {
		answer := kmsg.OffsetDeleteResponseTopic{Topic: topic.Topic}
		kept := subscribed(topic.Topic)
		for _, p := range topic.Partitions {
			a := kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition}
			tp := protocol.TopicPartition{Topic: topic.Topic, Partition: p.Partition}
			if kept {
				a.ErrorCode = kerr.GroupSubscribedToTopic.Code
			} else if key, ok := keys[tp]; ok {
				e.tombstone(key)
			}
			answer.Partitions = append(answer.Partitions, a)
		}
		resp.Topics = append(resp.Topics, answer)
	}
	return e.records, resp
}

// DeleteGroup forgets every offset of a group, and those that wait for transactions.
func (s *Store) DeleteGroup(group string) []runtime.Record {
	return s.deleteIf(group, func(protocol.TopicPartition, Commit) bool { return true })
}

// DeleteTopics forgets what any group committed for topics that were deleted, given with their names. A name may exist
// again with another id. What was committed for that topic stays, and so does the old offset that a transaction is
// about to write it over, as a tombstone would take both.
func (s *Store) DeleteTopics(deleted map[protocol.TopicID]string) []runtime.Record {
	names := map[string]bool{}
	for id, name := range deleted {
		names[name] = true
		delete(s.topics, name) // offsets that remain keep their copy of the name
		delete(s.keyNames, id)
	}
	var records []runtime.Record
	groups := make([]string, 0, s.groups.Len())
	for group := range s.groups.All() {
		groups = append(groups, group)
	}
	for group := range s.pending.open.All() {
		groups = append(groups, group)
	}
	slices.Sort(groups)
	for _, group := range slices.Compact(groups) {
		successors := map[protocol.TopicPartition]bool{}
		s.pending.of(group, func(tp protocol.TopicPartition, c Commit) {
			successors[tp] = successors[tp] || (!c.TopicID.IsZero() && deleted[c.TopicID] == "")
		})
		records = append(records, s.deleteIf(group, func(tp protocol.TopicPartition, c Commit) bool {
			owner := s.owner(tp, c)
			isDeleted := deleted[owner] != "" || (owner.IsZero() && names[tp.Topic])
			return isDeleted && !successors[tp]
		})...)
	}
	return records
}

// Expiry is the rules by which a group's offsets are forgotten.
type Expiry struct {
	Now       time.Time
	Retention time.Duration
	// Since is when the group became empty, or zero. The retention counts from then or from a later commit.
	Since time.Time
	// Held tells whether the topic still has data that the offset is good for: it is kept then, however old.
	Held func(tp protocol.TopicPartition, c Commit) bool
}

// Expire forgets the offsets of a group by rule; none in whose place a transaction may put another one.
// It keeps those of topics in the trash.
func (s *Store) Expire(group string, rule Expiry) []runtime.Record {
	return s.deleteIf(group, func(key protocol.TopicPartition, c Commit) bool {
		if !rule.Expired(c) || s.pending.holds(group, key) {
			return false
		}
		// The second look finds a topic that the trash has renamed while Held was looking for it.
		return s.shows(key, c, key) && !rule.Held(key, c) && s.shows(key, c, key)
	})
}

// Expired reports whether an offset is past its retention. It does not ask Held.
func (r Expiry) Expired(c Commit) bool {
	now := r.Now.UnixMilli()
	if c.ExpireMs != protocol.NoTimestamp {
		return now >= c.ExpireMs
	}
	since := c.CommitMs
	if !r.Since.IsZero() {
		since = max(since, r.Since.UnixMilli())
	}
	return now-since >= r.Retention.Milliseconds()
}

// deleteIf forgets the chosen ones of a group's offsets, committed or waiting.
func (s *Store) deleteIf(group string, chosen func(protocol.TopicPartition, Commit) bool) []runtime.Record {
	var gone []protocol.TopicPartition
	choose := func(tp protocol.TopicPartition, c Commit) {
		if chosen(tp, c) {
			gone = append(gone, tp)
		}
	}
	s.each(group, choose)
	slices.SortFunc(gone, byName) // the same state gives the same records
	gone = slices.Compact(gone)
	e := newEncoder(group, len(gone))
	for _, tp := range gone {
		e.tombstone(tp)
	}
	return e.records
}
