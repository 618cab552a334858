package consumer

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/assign"
	"ottla/group/classic"
	"ottla/group/kind"
	"ottla/internal/base/nullable"
	"ottla/protocol"
)

// The states of a group.
const (
	stateEmpty       = "Empty"
	stateAssigning   = "Assigning"   // the target assignment is older than the group epoch
	stateReconciling = "Reconciling" // some member does not have its target assignment yet
	stateStable      = "Stable"
)

func (g *group) stateAt(at int64) string {
	e, state := g.epochs.GetAt(at), stateEmpty
	for _, m := range g.members.AllAt(at) {
		switch {
		case e.group > e.assignment:
			return stateAssigning
		case !m.reconciledTo(e.assignment):
			return stateReconciling
		}
		state = stateStable
	}
	return state
}

func (g *group) membersAt(at int64) (members []*member) {
	for _, m := range g.members.AllAt(at) {
		members = append(members, m)
	}
	slices.SortFunc(members, func(a, b *member) int { return strings.Compare(a.id, b.id) })
	return members
}

func (s *Groups) assignorAt(g *group, at int64) string {
	votes := map[string]int{}
	maps.Insert(votes, g.assignors.AllAt(at))
	return s.preferredAssignor(votes)
}

// List implements kind.Directory.
func (s *Groups) List(committed protocol.Offset) (out []kmsg.ListGroupsResponseGroup) {
	for id, g := range s.groups.AllAt(int64(committed)) {
		out = append(out, kmsg.ListGroupsResponseGroup{
			Group: id, ProtocolType: classic.ConsumerType, GroupState: g.stateAt(int64(committed)), GroupType: GroupType,
		})
	}
	return out
}

// Member types in ConsumerGroupDescribe (KIP-1099).
const (
	classicMemberType  = 0
	consumerMemberType = 1
)

// Describe returns a group's entry in a ConsumerGroupDescribe response.
func (s *Groups) Describe(committed protocol.Offset, id string) (kmsg.ConsumerGroupDescribeResponseGroup, bool) {
	at, out := int64(committed), kmsg.NewConsumerGroupDescribeResponseGroup()
	g, ok := s.groups.GetAt(at, id)
	if !ok {
		return out, false
	}
	e, cluster := g.epochs.GetAt(at), s.Cluster()
	out.Group, out.State, out.AssignorName = id, g.stateAt(at), s.assignorAt(g, at)
	out.Epoch, out.AssignmentEpoch = e.group, e.assignment
	for _, m := range g.membersAt(at) {
		target, _ := g.targets.GetAt(at, m.id)
		d := kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: m.id, InstanceID: nullable.String(m.instance), RackID: nullable.String(m.rack), MemberEpoch: m.epoch,
			ClientID: m.client.ID, ClientHost: m.client.Host, SubscribedTopics: m.topics, SubscribedTopicRegex: &m.regex,
			Assignment: described(cluster, m.owned()), TargetAssignment: described(cluster, target),
			MemberType: consumerMemberType,
		}
		if m.classic != nil {
			d.MemberType = classicMemberType
		}
		out.Members = append(out.Members, d)
	}
	return out, true
}

// described names the topics of a sorted list, and leaves out those that have been deleted.
func described(topics kind.Topics, list []assign.Partition) (a kmsg.Assignment) {
	for id, indexes := range assign.ByTopic(list) {
		if t, ok := topics.TopicByID(id); ok {
			a.TopicPartitions = append(a.TopicPartitions,
				kmsg.AssignmentTopicPartition{TopicID: id, Topic: t.Name, Partitions: indexes})
		}
	}
	slices.SortFunc(a.TopicPartitions, func(a, b kmsg.AssignmentTopicPartition) int { return cmp.Compare(a.Topic, b.Topic) })
	return a
}

// View implements kind.Directory.
func (s *Groups) View(committed protocol.Offset, id string) (kind.View, bool) {
	at := int64(committed)
	g, ok := s.groups.GetAt(at, id)
	if !ok {
		return kind.View{}, false
	}
	e, cluster, live := g.epochs.GetAt(at), s.Cluster(), cmp.Or(s.live[id], &liveGroup{})
	v := kind.View{
		Group: id, Type: GroupType, State: g.stateAt(at), Since: live.began, Epoch: e.group,
		AssignmentEpoch: e.assignment, Assignor: s.assignorAt(g, at),
		Rebalance: kind.Rebalance{Reason: live.reason, Began: live.began},
	}
	if !live.began.IsZero() && (v.State == stateStable || v.State == stateEmpty) {
		v.Since, v.Rebalance.Ended = live.progressed, live.progressed
	}
	for _, m := range g.membersAt(at) {
		target, _ := g.targets.GetAt(at, m.id)
		awaiting := slices.DeleteFunc(slices.Clone(target), func(p assign.Partition) bool { return contains(m.assigned, p) })
		shown := kind.Member{
			ID: m.id, Instance: m.instance, Client: m.client, Epoch: m.epoch, Partitions: named(cluster, m.owned()),
			Awaited:  len(m.revoking) > 0 || m.epoch != e.assignment,
			Revoking: labels(cluster, partitionsOf(m.revoking)), Awaiting: labels(cluster, awaiting),
		}
		if ss := live.sessions[m.id]; ss != nil {
			shown.Joined = ss.joined
			if len(m.revoking) > 0 {
				shown.RevokingSince, shown.RevokeDeadline = ss.revokingSince, ss.overdue.Due()
			}
			if due := ss.overdue.Due(); due.After(v.Rebalance.Deadline) {
				v.Rebalance.Deadline = due
			}
		}
		v.Members = append(v.Members, shown)
	}
	return v, true
}

func named(topics kind.Topics, list []assign.Partition) (out []protocol.TopicPartition) {
	for _, t := range described(topics, list).TopicPartitions {
		for _, index := range t.Partitions {
			out = append(out, protocol.TopicPartition{Topic: t.Topic, Partition: index})
		}
	}
	return out
}

func labels(topics kind.Topics, list []assign.Partition) (out []string) {
	for _, tp := range named(topics, list) {
		out = append(out, tp.String())
	}
	return out
}
