package share

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/assign"
	"ottla/group/kind"
	"ottla/internal/base/nullable"
	"ottla/protocol"
)

func (g *group) stateAt(at int64) string {
	for range g.subscriptions.AllAt(at) {
		return "Stable"
	}
	return "Empty"
}

// List implements kind.Directory.
func (gs *Groups) List(committed protocol.Offset) (out []kmsg.ListGroupsResponseGroup) {
	for id, g := range gs.groups.AllAt(int64(committed)) {
		out = append(out, kmsg.ListGroupsResponseGroup{
			Group: id, ProtocolType: GroupType, GroupState: g.stateAt(int64(committed)), GroupType: GroupType,
		})
	}
	return out
}

// Describe returns a group's entry in a ShareGroupDescribe response.
func (gs *Groups) Describe(committed protocol.Offset, id string) (kmsg.ShareGroupDescribeResponseGroup, bool) {
	at, out := int64(committed), kmsg.NewShareGroupDescribeResponseGroup()
	g, ok := gs.groups.GetAt(at, id)
	if !ok {
		return out, false
	}
	out.GroupID, out.GroupState, out.Assignor = id, g.stateAt(at), assignorName
	out.GroupEpoch = nullable.Or(g.info.GetAt(at), groupInfo{epoch: firstEpoch}).epoch
	out.AssignmentEpoch = nullable.Or(g.target.GetAt(at), targetInfo{epoch: firstEpoch}).epoch
	cluster, members := gs.Cluster(), maps.Collect(g.subscriptions.AllAt(at))
	for _, member := range slices.Sorted(maps.Keys(members)) {
		s := members[member]
		stored, _ := g.assignments.GetAt(at, member)
		a := nullable.Or(stored, assignment{})
		m := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: member, RackID: s.rack, MemberEpoch: a.epoch, ClientID: s.client.ID, ClientHost: s.client.Host,
			SubscribedTopicNames: s.topics,
		}
		for topic, indexes := range assign.ByTopic(a.partitions) {
			if t, ok := cluster.TopicByID(topic); ok {
				m.Assignment.TopicPartitions = append(m.Assignment.TopicPartitions,
					describedTopic{TopicID: topic, Topic: t.Name, Partitions: indexes})
			}
		}
		slices.SortFunc(m.Assignment.TopicPartitions,
			func(a, b describedTopic) int { return cmp.Compare(a.Topic, b.Topic) })
		out.Members = append(out.Members, m)
	}
	return out, true
}

type describedTopic = kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition

// View implements kind.Directory. A rebalance lasts until every member has the group epoch.
func (gs *Groups) View(committed protocol.Offset, id string) (kind.View, bool) {
	d, ok := gs.Describe(committed, id)
	if !ok {
		return kind.View{}, false
	}
	l := cmp.Or(gs.live[id], &liveGroup{})
	v := kind.View{
		Group: id, Type: GroupType, State: d.GroupState, Epoch: d.GroupEpoch, AssignmentEpoch: d.AssignmentEpoch,
		Assignor: d.Assignor, Rebalance: kind.Rebalance{Reason: l.reason, Began: l.began, Ended: l.progressed},
	}
	for _, m := range d.Members {
		shown := kind.Member{
			ID: m.MemberID, Client: protocol.Client{ID: m.ClientID, Host: m.ClientHost}, Epoch: m.MemberEpoch,
		}
		for _, t := range m.Assignment.TopicPartitions {
			for _, index := range t.Partitions {
				shown.Partitions = append(shown.Partitions, protocol.TopicPartition{Topic: t.Topic, Partition: index})
			}
		}
		if s := l.sessions[m.MemberID]; s != nil {
			shown.Joined = s.joined
		}
		if m.MemberEpoch != d.GroupEpoch {
			v.Rebalance.Ended = time.Time{}
		}
		v.Members = append(v.Members, shown)
	}
	return v, true
}

// Topic is the initialized partitions of one topic.
type Topic struct {
	Name       string
	ID         protocol.TopicID
	Partitions []int32 // ascending and read-only
}

// Initialized returns the partitions for which a group has state, sorted by topic name. It returns
// nothing for an id that is not a share group's.
func (gs *Groups) Initialized(committed protocol.Offset, id string) (topics []Topic) {
	g, ok := gs.groups.GetAt(int64(committed), id)
	if !ok {
		return nil
	}
	return initializedTopics(gs.Cluster(), g.partitions.GetAt(int64(committed)))
}
