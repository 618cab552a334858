package classic

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/protocol"
)

// Kind presents classic groups as a kind.Groups.
type Kind struct {
	*Groups
	// HasOffsets reports whether a group has offsets, which outlive its record as a simple group.
	HasOffsets func(group string) bool
}

// Replays implements kind.Machine.
func (Kind) Replays(recordType int16) bool { return recordType == keyVersion }

// Apply implements kind.Machine.
func (k Kind) Apply(r runtime.Record) (string, error) {
	var key kmsg.GroupMetadataKey
	if err := k.Groups.Apply(r.Key, r.Value, k.HasOffsets); err != nil {
		return "", err
	}
	err := key.UnsafeReadFrom(r.Key)
	return key.Group, err
}

// List implements kind.Directory.
func (k Kind) List(committed protocol.Offset) []kmsg.ListGroupsResponseGroup {
	return k.Groups.List(committed, nil)
}

// View implements kind.Directory.
func (k Kind) View(committed protocol.Offset, id string) (kind.View, bool) {
	v, ok := k.Groups.View(committed, id)
	if !ok {
		return kind.View{}, false
	}
	r := v.Rebalance
	out := kind.View{
		Group: id, Type: GroupType, State: v.State, Since: v.Since, Epoch: v.Generation, Assignor: v.Protocol,
		Leader: v.Leader, Rebalance: kind.Rebalance{Reason: r.Reason, Began: r.Began, Ended: r.Ended, Deadline: v.Until},
	}
	for _, m := range v.Members {
		shown := kind.Member{ID: m.ID, Instance: m.Instance, Client: m.Client, Joined: m.Joined, Awaited: m.Awaited}
		if v.ProtocolType == ConsumerType {
			for tp := range assignedPartitions(m.Assignment) {
				shown.Partitions = append(shown.Partitions, tp)
			}
		}
		out.Members = append(out.Members, shown)
	}
	return out, true
}

// assignedPartitions yields nothing if the assignment is in a format of the client's own.
func assignedPartitions(assignment []byte) iter.Seq[protocol.TopicPartition] {
	return func(yield func(protocol.TopicPartition) bool) {
		var a kmsg.ConsumerMemberAssignment
		if len(assignment) == 0 || a.ReadFrom(assignment) != nil {
			return
		}
		for _, topic := range a.Topics {
			for _, p := range topic.Partitions {
				if !yield(protocol.TopicPartition{Topic: topic.Topic, Partition: p}) {
					return
				}
			}
		}
	}
}

// Delete implements kind.Directory. The group must be empty.
func (k Kind) Delete(id string) []runtime.Record {
	k.Deleted(id)
	return []runtime.Record{tombstone(id)}
}

// CheckCommit implements kind.Offsets. It also answers for a group that does not exist.
func (k Kind) CheckCommit(now time.Time, c kind.Commit) (kind.PartitionCheck, error) {
	if c.Transactional {
		return nil, k.mayCommitInTransaction(now, &kmsg.TxnOffsetCommitRequest{
			Version: c.Version, Group: c.Group, MemberID: c.Member, InstanceID: c.Instance, Generation: c.Epoch,
		})
	}
	return nil, k.MayCommit(now, &kmsg.OffsetCommitRequest{
		Version: c.Version, Group: c.Group, MemberID: c.Member, InstanceID: c.Instance, Generation: c.Epoch,
	})
}

// CheckFetch implements kind.Offsets. Classic groups do not fence fetches.
func (Kind) CheckFetch(protocol.Offset, string, *string, int32) error { return nil }

// Subscriptions implements kind.Offsets.
func (k Kind) Subscriptions(id string) (func(topic string) bool, error) { return k.mayForget(id) }

// SubscribedTopics implements kind.Offsets. A rebalance changes them when its members have joined.
func (k Kind) SubscribedTopics(id string) []string {
	if g := k.liveGroup(id); g != nil {
		return slices.Collect(maps.Keys(g.topics))
	}
	return nil
}

// Has reports whether the group exists, if only as a simple group.
func (s *Groups) Has(id string) bool {
	_, ok := s.images.Get(id)
	return ok
}

// Superseded drops a group's replayed state because a later record gave its id to another type.
func (s *Groups) Superseded(id string) {
	if s.Has(id) {
		s.images.Delete(strings.Clone(id))
	}
}
