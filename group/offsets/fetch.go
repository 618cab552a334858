package offsets

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// none stands beside an offset without text; it is shared and never written.
var none = new(string)

// Fetch answers for the partitions of one group that are asked for, as of committed. An offset that is not there is -1 without an error; so is one that was committed for another
// topic of that name. A topic whose id has no name is answered with UNKNOWN_TOPIC_ID. A group that does not exist has no offsets. With stable, a partition for which a transaction
// waits to commit another offset is UNSTABLE_OFFSET_COMMIT (KIP-447).
func (s *Store) Fetch(committed protocol.Offset, req kmsg.OffsetFetchRequestGroup, stable bool) kmsg.OffsetFetchResponseGroup {
	resp := kmsg.OffsetFetchResponseGroup{Group: req.Group}
	of, _ := s.groups.GetAt(int64(committed), req.Group)
	resp.Topics = make([]kmsg.OffsetFetchResponseGroupTopic, len(req.Topics))
	for n, topic := range req.Topics {
		answers := make([]kmsg.OffsetFetchResponseGroupTopicPartition, len(topic.Partitions))
		for n, p := range topic.Partitions {
			answers[n] = missing(p)
			tp := protocol.TopicPartition{Topic: topic.Topic, Partition: p}
			key := s.keyOf(committed, req.Group, tp, topic.TopicID)
			if topic.Topic == "" && topic.TopicID != (protocol.TopicID{}) {
				answers[n].ErrorCode = kerr.UnknownTopicID.Code
			} else if stable && s.unstable(committed, req.Group, tp, topic.TopicID) {
				answers[n].ErrorCode = kerr.UnstableOffsetCommit.Code
			} else if of == nil {
				continue
			} else if c, ok := of.GetAt(int64(committed), key); ok && c.Meant(topic.TopicID) && s.shows(key, c, tp) {
				answers[n] = answer(p, c)
			}
		}
		resp.Topics[n] = kmsg.OffsetFetchResponseGroupTopic{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: answers}
	}
	return resp
}

// FetchAll answers with all offsets of a group as of committed, by topic and partition. ids gives the id of a name: offsets that were committed for another topic of that name are
// left out. Where topics are told by their ids, so are those that have none, as in Apache Kafka. stable is as for Fetch; partitions for which nothing but a transaction's offset is there are left out.
func (s *Store) FetchAll(committed protocol.Offset, group string, ids func(topic string) (protocol.TopicID, bool), byID, stable bool) kmsg.OffsetFetchResponseGroup {
	resp := kmsg.OffsetFetchResponseGroup{Group: group, Topics: []kmsg.OffsetFetchResponseGroupTopic{}} // an empty list, not null
	commits := make(map[protocol.TopicPartition]Commit)
	for tp, c := range s.All(committed, group) {
		if id, _ := ids(tp.Topic); c.Meant(id) {
			commits[tp] = c
		}
	}
	for _, tp := range slices.SortedFunc(maps.Keys(commits), byName) {
		id, known := ids(tp.Topic)
		if byID && !known || !commits[tp].Meant(id) {
			continue
		}
		if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != tp.Topic {
			resp.Topics = append(resp.Topics, kmsg.OffsetFetchResponseGroupTopic{Topic: tp.Topic, TopicID: id})
		}
		last := &resp.Topics[len(resp.Topics)-1]
		if stable && s.unstable(committed, group, tp, id) {
			unstable := missing(tp.Partition)
			unstable.ErrorCode = kerr.UnstableOffsetCommit.Code
			last.Partitions = append(last.Partitions, unstable)
			continue
		}
		last.Partitions = append(last.Partitions, answer(tp.Partition, commits[tp]))
	}
	return resp
}

// unstable reports whether a transaction waits to commit an offset of a partition, as of committed or since. A record
// that has just been appended may be committed before the client has its answer.
func (s *Store) unstable(
	committed protocol.Offset, group string, tp protocol.TopicPartition, id protocol.TopicID,
) bool {
	waits := func(at protocol.Offset) bool {
		key := s.keyOf(at, group, tp, id)
		return s.pending.holdsAt(at, group, key, func(c Commit) bool { return s.shows(key, c, tp) })
	}
	return waits(latest) || waits(committed)
}

func missing(partition int32) kmsg.OffsetFetchResponseGroupTopicPartition {
	return kmsg.OffsetFetchResponseGroupTopicPartition{Partition: partition, Offset: int64(protocol.NoOffset), LeaderEpoch: int32(protocol.NoLeaderEpoch), Metadata: none}
}

func answer(partition int32, c Commit) kmsg.OffsetFetchResponseGroupTopicPartition {
	a := kmsg.OffsetFetchResponseGroupTopicPartition{Partition: partition, Offset: int64(c.Offset), LeaderEpoch: int32(c.LeaderEpoch), Metadata: none}
	if c.Metadata != "" {
		a.Metadata = &c.Metadata
	}
	return a
}

func byName(a, b protocol.TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}
