package offsets

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/sabotage"
	"ottla/log/timeline"
	"ottla/protocol"
)

// Store is the committed offsets of a shard's groups. Only Apply changes it.
type Store struct {
	timeline *timeline.Timeline
	groups   *timeline.Map[string, *partitions] // a group without offsets is not in it
	pending  pending
	bytes    *timeline.Value[int64] // of groups; see Bytes
	// topics has each topic's name once: a million offsets share the names of a few topics.
	topics map[string]string
	// keyNames has the names that the keys of each topic's offsets have had; see keyOf.
	keyNames map[protocol.TopicID][]string
	// sawNoID says that an offset without a topic id was applied. It may belong to any topic.
	sawNoID bool
	trash   func() kind.Trash
	observe func(group, topic string, c Commit)
}

type partitions = timeline.Map[protocol.TopicPartition, Commit]

// New returns an empty store on t.
func New(t *timeline.Timeline) *Store {
	return &Store{
		timeline: t, groups: timeline.NewMap[string, *partitions](t), pending: newPending(t),
		bytes: timeline.NewValue[int64](t, 0), topics: map[string]string{},
		keyNames: map[protocol.TopicID][]string{}, trash: func() kind.Trash { return kind.NoTrash{} },
		observe: func(string, string, Commit) {},
	}
}

// Apply replays a record of the offset key's versions 0 and 1, and names its group; the name aliases key. It keeps none of the bytes itself. A nil value takes the offset away, and
// what waits to take its place.
func (s *Store) Apply(at protocol.Offset, key, value []byte) (group string, err error) {
	k, c, err := s.decode(at, key, value)
	if err != nil {
		return "", err
	}
	if value == nil {
		tp := protocol.TopicPartition{Topic: strings.Clone(k.Topic), Partition: k.Partition} // cloned, as the timeline keeps it to bring the offset back
		s.remove(k.Group, tp)
		s.pending.forget(k.Group, tp)
		return k.Group, nil
	}
	s.set(k.Group, protocol.TopicPartition{Topic: s.topic(k.Topic), Partition: k.Partition}, c)
	return k.Group, nil
}

// ApplyPending is Apply for an offset that counts when its producer's transaction is committed.
func (s *Store) ApplyPending(at protocol.Offset, of protocol.ProducerID, key, value []byte) (group string, err error) {
	if value == nil || sabotage.On(sabotage.ShowPending) {
		return s.Apply(at, key, value) // Apache Kafka does not look whose tombstone it is; nobody writes any in a transaction
	}
	k, c, err := s.decode(at, key, value)
	if err != nil {
		return "", err
	}
	s.pending.add(of, strings.Clone(k.Group), protocol.TopicPartition{Topic: s.topic(k.Topic), Partition: k.Partition}, c)
	return k.Group, nil
}

// ApplyEnd ends a producer's transaction. Of its offsets those count that nobody has committed a later one over meanwhile.
func (s *Store) ApplyEnd(of protocol.ProducerID, commit bool) {
	t := s.pending.end(of)
	if t == nil || !commit {
		return
	}
	for at, c := range t.All() {
		if was, ok := s.at(at.group, at.tp); !ok || c.At > was.At {
			s.set(at.group, at.tp, c)
		}
	}
}

// decode reads a record; the strings of its key alias key.
func (s *Store) decode(at protocol.Offset, key, value []byte) (k kmsg.OffsetCommitKey, c Commit, err error) {
	if err := k.UnsafeReadFrom(key); err != nil {
		return k, c, fmt.Errorf("decode offset commit key: %w", err)
	}
	if value == nil {
		s.observe(k.Group, k.Topic, c)
		return k, c, nil
	}
	if c, err = decodeCommit(value); err != nil {
		return k, c, fmt.Errorf("group %q, %s-%d: %w", k.Group, k.Topic, k.Partition, err)
	}
	c.At, c.Metadata = at, strings.Clone(c.Metadata)
	s.observe(k.Group, k.Topic, c)
	s.sawNoID = s.sawNoID || c.TopicID.IsZero()
	if names := s.keyNames[c.TopicID]; !c.TopicID.IsZero() && !slices.Contains(names, k.Topic) {
		s.keyNames[c.TopicID] = append(names, s.topic(k.Topic))
	}
	return k, c, nil
}

// topic is the name's one copy.
func (s *Store) topic(name string) string {
	topic, ok := s.topics[name]
	if !ok {
		topic = strings.Clone(name)
		s.topics[topic] = topic
	}
	return topic
}

func (s *Store) at(group string, tp protocol.TopicPartition) (Commit, bool) {
	of, ok := s.groups.Get(group)
	if !ok {
		return Commit{}, false
	}
	return of.Get(tp)
}

func (s *Store) set(group string, tp protocol.TopicPartition, c Commit) {
	of, ok := s.groups.Get(group)
	if !ok {
		of = timeline.NewMap[protocol.TopicPartition, Commit](s.timeline)
		s.groups.Set(strings.Clone(group), of)
		charge(s.bytes, groupBytes(group))
	}
	growth := commitBytes(c.Metadata)
	if before, ok := of.Get(tp); ok {
		growth -= commitBytes(before.Metadata)
		if before.Offset == c.Offset && before.TopicID == c.TopicID {
			c.repeatedMs = before.repeatedMs + c.CommitMs - before.CommitMs
		}
	}
	charge(s.bytes, growth)
	of.Set(tp, c)
}

func (s *Store) remove(group string, tp protocol.TopicPartition) {
	of, ok := s.groups.Get(group)
	if !ok {
		return
	}
	if before, ok := of.Get(tp); ok {
		charge(s.bytes, -commitBytes(before.Metadata))
	}
	if of.Delete(tp); of.Len() == 0 {
		charge(s.bytes, -groupBytes(group))
		s.groups.Delete(strings.Clone(group)) // the timeline keeps it, to bring the group back
	}
}

// Has tells whether the group has offsets, be it that they wait for a transaction.
func (s *Store) Has(group string) bool {
	_, ok := s.groups.Get(group)
	return ok || s.pending.has(group)
}

// Waits tells whether offsets of the group wait for a transaction.
func (s *Store) Waits(group string) bool { return s.pending.has(group) }

// Len counts the committed offsets of a group.
func (s *Store) Len(group string) int {
	if of, ok := s.groups.Get(group); ok {
		return of.Len()
	}
	return 0
}

// each walks the keys of a group's latest offsets, first the committed ones and then the pending ones.
func (s *Store) each(group string, visit func(key protocol.TopicPartition, c Commit)) {
	if of, ok := s.groups.Get(group); ok {
		for key, c := range of.All() {
			visit(key, c)
		}
	}
	s.pending.of(group, visit)
}

// All walks a group's offsets as of committed, in no order. It leaves out the topics in the trash.
func (s *Store) All(committed protocol.Offset, group string) iter.Seq2[protocol.TopicPartition, Commit] {
	of, ok := s.groups.GetAt(int64(committed), group)
	if !ok {
		return func(func(protocol.TopicPartition, Commit) bool) {}
	}
	return func(yield func(protocol.TopicPartition, Commit) bool) {
		for key, c := range of.AllAt(int64(committed)) {
			if tp, visible := s.locate(key, c); visible && !yield(tp, c) {
				return
			}
		}
	}
}

// Visit calls visit for each offset that All yields, and returns their number. Unlike All it
// allocates nothing, which matters to a caller that walks every group.
func (s *Store) Visit(
	committed protocol.Offset, group string, visit func(group string, tp protocol.TopicPartition, c Commit),
) (visited int) {
	of, ok := s.groups.GetAt(int64(committed), group)
	if !ok {
		return 0
	}
	for key, c := range of.AllAt(int64(committed)) {
		if tp, visible := s.locate(key, c); visible {
			visit(group, tp, c)
			visited++
		}
	}
	return visited
}
