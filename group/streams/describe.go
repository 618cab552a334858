package streams

import (
	"iter"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/internal/base/nullable"
	"ottla/protocol"
)

// List implements kind.Directory.
func (gs *Groups) List(committed protocol.Offset) (out []kmsg.ListGroupsResponseGroup) {
	for id, g := range gs.groups.AllAt(int64(committed)) {
		out = append(out, kmsg.ListGroupsResponseGroup{
			Group: id, ProtocolType: GroupType, GroupType: GroupType, GroupState: g.state(int64(committed)),
		})
	}
	return out
}

// sessionOf returns a zero session for a member that has been removed since the committed offset.
func (gs *Groups) sessionOf(group, member string) *session {
	if l := gs.live[group]; l != nil && l.sessions[member] != nil {
		return l.sessions[member]
	}
	return &session{}
}

// shownLayout is the layout for a description; nil if the group has no valid topology.
func (gs *Groups) shownLayout(group string, t *topology) *layout {
	if t == nil {
		return nil
	}
	cluster := gs.cluster()
	l, err := gs.liveOf(group, cluster).layoutOf(t, cluster)
	if err != nil {
		return nil // heartbeats report the error, and the description shows the topology as it was sent
	}
	return l
}

// Describe returns a group's entry in a StreamsGroupDescribe response.
func (gs *Groups) Describe(committed protocol.Offset, id string) (kmsg.StreamsGroupDescribeResponseGroup, bool) {
	at, out := int64(committed), kmsg.NewStreamsGroupDescribeResponseGroup()
	g, ok := gs.groups.GetAt(at, id)
	if !ok {
		return out, false
	}
	h := g.headerAt(at)
	out.Group, out.State, out.AssignorName = id, g.state(at), new(assignorName)
	out.Epoch, out.AssignmentEpoch = nullable.Or(h.info, initialInfo).epoch, nullable.Or(h.target, initialTarget).epoch
	if h.topology != nil {
		out.Topology = describeTopology(h.topology, gs.shownLayout(id, h.topology))
	}
	for _, m := range g.sortedMembers(at) {
		out.Members = append(out.Members, describeMember(m, gs.sessionOf(id, m.id)))
	}
	return out, true
}

// describeTopology fills in the internal topics' partition counts if the topology is ready.
func describeTopology(t *topology, l *layout) *kmsg.StreamsGroupDescribeResponseGroupTopology {
	topics := func(list []kmsg.TopicInfo) []kmsg.TopicInfo {
		list = slices.Clone(list)
		slices.SortFunc(list, func(a, b kmsg.TopicInfo) int { return strings.Compare(a.Topic, b.Topic) })
		for n := 0; n < len(list) && l != nil && l.problem == nil; n++ {
			list[n].NumPartitions = l.internal[list[n].Topic]
		}
		return list
	}
	out := &kmsg.StreamsGroupDescribeResponseGroupTopology{
		Epoch: t.epoch, Subtopologies: []kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{},
	}
	for _, s := range t.subtopologies {
		out.Subtopologies = append(out.Subtopologies, kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID:           s.SubtopologyID,
			SourceTopics:            slices.Sorted(slices.Values(s.SourceTopics)),
			RepartitionSinkTopics:   slices.Sorted(slices.Values(s.RepartitionSinkTopics)),
			StateChangelogTopics:    topics(s.StateChangelogTopics),
			RepartitionSourceTopics: topics(s.RepartitionSourceTopics),
		})
	}
	return out
}

func describeMember(m *member, s *session) kmsg.StreamsGroupDescribeResponseGroupMember {
	tasks := func(a assignment) kmsg.StreamsAssignment {
		return kmsg.StreamsAssignment{
			ActiveTasks: a.taskIDs(active), StandbyTasks: a.taskIDs(standby), WarmupTasks: a.taskIDs(warmup),
		}
	}
	out := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: m.id, MemberEpoch: m.epoch, InstanceID: nullable.String(m.instance), RackID: nullable.String(m.rack),
		ClientID: m.clientID, ClientHost: m.clientHost, TopologyEpoch: m.topologyEpoch, ProcessID: m.process,
		TaskOffsets: s.offsets, TaskEndOffsets: s.endOffsets,
		Assignment: tasks(m.assigned), TargetAssignment: tasks(m.target),
	}
	if e := m.endpoint; e.set {
		out.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: e.host, Port: e.port}
	}
	for _, tag := range m.tags {
		out.ClientTags = append(out.ClientTags,
			kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: tag.key, Value: tag.value})
	}
	return out
}

// partitionsOf yields the input partitions of an assignment's tasks in one role, by topic.
func (t *topology) partitionsOf(a assignment, r role, topics kind.Topics) iter.Seq2[string, []int32] {
	return func(yield func(string, []int32) bool) {
		for _, run := range a.bySubtopology(r) {
			for _, name := range t.inputs[run[0].subtopology] {
				topic, _ := topics.Topic(name)
				partitions := slices.DeleteFunc(run.partitions(), func(p int32) bool { return p >= topic.Partitions })
				if len(partitions) > 0 && !yield(name, partitions) {
					return
				}
			}
		}
	}
}

// View implements kind.Directory.
func (gs *Groups) View(committed protocol.Offset, id string) (kind.View, bool) {
	at := int64(committed)
	g, ok := gs.groups.GetAt(at, id)
	if !ok {
		return kind.View{}, false
	}
	h := g.headerAt(at)
	v := kind.View{
		Group: id, Type: GroupType, State: g.state(at), Assignor: assignorName,
		Epoch: nullable.Or(h.info, initialInfo).epoch, AssignmentEpoch: nullable.Or(h.target, initialTarget).epoch,
	}
	if l := gs.live[id]; l != nil {
		if v.Rebalance = l.rebalance; l.state == v.State {
			v.Since = l.since
		}
	}
	if l := gs.shownLayout(id, h.topology); v.State == stateNotReady && l != nil && l.problem != nil {
		v.Rebalance.Reason = l.problem.StatusDetail
	}
	for _, m := range g.sortedMembers(at) {
		shown := gs.viewMember(id, h.topology, m)
		// A member that only waits for tasks depends on others. One with an old epoch has to heartbeat.
		shown.Awaited = m.state == unrevoked || m.epoch != v.AssignmentEpoch
		if d := shown.RevokeDeadline; !d.IsZero() && (v.Rebalance.Deadline.IsZero() || d.After(v.Rebalance.Deadline)) {
			v.Rebalance.Deadline = d
		}
		v.Members = append(v.Members, shown)
	}
	return v, true
}

func (gs *Groups) viewMember(group string, t *topology, m *member) kind.Member {
	s := gs.sessionOf(group, m.id)
	out := kind.Member{
		ID: m.id, Instance: m.instance, Client: protocol.Client{ID: m.clientID, Host: m.clientHost}, Joined: s.joined,
		Epoch: m.epoch,
	}
	for _, d := range m.revoking {
		out.Revoking = append(out.Revoking, d.String())
		out.RevokingSince, out.RevokeDeadline = s.revokingSince, s.revokeDeadline
	}
	for _, d := range m.target {
		if !m.assigned.has(d.role, d.task) {
			out.Awaiting = append(out.Awaiting, d.String())
		}
	}
	if t == nil {
		return out
	}
	for topic, partitions := range t.partitionsOf(newAssignment(slices.Concat(m.assigned, m.revoking)), active, gs.cluster()) {
		for _, p := range partitions {
			out.Partitions = append(out.Partitions, protocol.TopicPartition{Topic: topic, Partition: p})
		}
	}
	return out
}
