//go:build clients

package clients

import (
	"cmp"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

type consumerBeat = kmsg.ConsumerGroupHeartbeatRequest

// The groups that the cases leave for the tools. Each has a topic of the same name.
const (
	shownGroup = "shown"
	emptyGroup = "left"
)

func groupShard(group string) int32 { return protocol.Shard(group, 50) }

func beatOf(group, member string, epoch int32) *consumerBeat {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = group, member, epoch
	return req
}

// consumerJoinOf subscribes to the topic with the group's name. It asks for the range assignor,
// because only its result is specified down to the partition.
func consumerJoinOf(group, member string, changes ...func(*consumerBeat)) *consumerBeat {
	req := owning(beatOf(group, member, 0), [16]byte{})
	req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.ServerAssignor = 600_000, []string{group}, new("range")
	for _, change := range changes {
		change(req)
	}
	return req
}

func owning(req *consumerBeat, topic [16]byte, partitions ...int32) *consumerBeat {
	if req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}; len(partitions) > 0 {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topic, Partitions: partitions})
	}
	return req
}

func asInstance(instance string, req *consumerBeat) *consumerBeat {
	req.InstanceID = &instance
	return req
}

// beat sends a heartbeat and notes the response, with the partitions sorted. It returns the epoch.
func (x *exchange) beat(req *consumerBeat) int32 {
	resp := must[*kmsg.ConsumerGroupHeartbeatResponse](x, 1, req)
	if resp.Assignment != nil {
		for _, t := range resp.Assignment.Topics {
			slices.Sort(t.Partitions)
		}
	}
	x.note(x.known.render(req), resp, 0, nil)
	return resp.MemberEpoch
}

func (x *exchange) describedConsumers(version int16, groups ...string) *kmsg.ConsumerGroupDescribeResponse {
	req := &kmsg.ConsumerGroupDescribeRequest{Groups: groups, IncludeAuthorizedOperations: true}
	resp := must[*kmsg.ConsumerGroupDescribeResponse](x, version, req)
	for _, g := range resp.Groups {
		slices.SortFunc(g.Members, func(a, b kmsg.ConsumerGroupDescribeResponseGroupMember) int {
			return cmp.Or(cmp.Compare(b.MemberType, a.MemberType), cmp.Compare(a.MemberID, b.MemberID))
		})
		for _, m := range g.Members {
			for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
				slices.Sort(t.Partitions)
			}
		}
	}
	return resp
}

func (x *exchange) describeConsumers(version int16, group string) {
	x.note("describe "+group, x.describedConsumers(version, group), 0, nil)
}

// consumerGroup creates the group's topic and waits for its coordinator.
func (x *exchange) consumerGroup(group string, partitions int32) [16]byte {
	id := x.topic(group, partitions)
	x.coordinated(group)
	x.published("prepared-" + group) // a subscription by regular expression must not match it
	return id
}

func consumerCases() []rawCase {
	return []rawCase{
		{"invalid fields", invalidBeats}, {"epochs", consumerEpochs}, {"commits", consumerCommits},
		{"static members", staticConsumers}, {"other types", otherGroupTypes}, {"classic members", classicMembers},
		{"full group", func(x *exchange) {
			x.consumerGroup("full", 1)
			for _, member := range []string{"a", "b", "c", "d", "e", "d"} {
				x.beat(consumerJoinOf("full", member))
			}
		}},
		{"repeated static join", func(x *exchange) {
			x.consumerGroup("twice", 1)
			x.beat(asInstance("i", consumerJoinOf("twice", "a")))
			x.beat(asInstance("i", consumerJoinOf("twice", "a")))
		}},
		{"groups for the tools", leaveGroupsBehind},
	}
}

func invalidBeats(x *exchange) {
	x.consumerGroup("invalid", 1)
	for _, change := range []func(*consumerBeat){
		func(r *consumerBeat) { r.Group = "" },
		func(r *consumerBeat) { r.Group = " " },
		func(r *consumerBeat) { r.MemberID = "" },
		func(r *consumerBeat) { r.InstanceID = new("") },
		func(r *consumerBeat) { r.RackID = new("") },
		func(r *consumerBeat) { r.RebalanceTimeoutMillis = -1 },
		func(r *consumerBeat) { r.Topics = nil },
		func(r *consumerBeat) { owning(r, [16]byte{1}, 0) },
		func(r *consumerBeat) { r.SubscribedTopicNames = nil },
		func(r *consumerBeat) { r.ServerAssignor = new("best") },
		func(r *consumerBeat) { r.SubscribedTopicRegex = new("[") },
		func(r *consumerBeat) { r.SubscribedTopicRegex = new("*") },
		func(r *consumerBeat) { r.MemberEpoch = -3 },
		func(r *consumerBeat) { r.MemberEpoch = -2 },
		func(r *consumerBeat) { r.MemberEpoch = -1 },
		func(r *consumerBeat) { r.MemberEpoch = 1 },
	} {
		x.beat(consumerJoinOf("invalid", "a", change))
	}
	for _, group := range []string{"invalid", ""} {
		x.describeConsumers(1, group)
	}
}

func consumerEpochs(x *exchange) {
	const g = "epochs"
	id := x.consumerGroup(g, 4)
	a := x.beat(consumerJoinOf(g, "a"))
	x.beat(beatOf(g, "a", a))
	x.beat(beatOf(g, "a", a+1))
	x.beat(beatOf(g, "a", a-1))
	x.beat(beatOf(g, "nobody", a))
	x.beat(beatOf(g, "nobody", -1))
	b := x.beat(consumerJoinOf(g, "b", func(r *consumerBeat) { r.RackID = new("r1") }))
	x.beat(beatOf(g, "a", a))
	x.beat(owning(beatOf(g, "a", a), id, 0, 1, 2))
	x.beat(beatOf(g, "b", b))
	x.describeConsumers(0, g)
	x.describeConsumers(1, g)
	x.beat(owning(beatOf(g, "a", a), id, 0, 1))
	x.beat(owning(beatOf(g, "a", a), id, 0, 1)) // as if the response had been lost
	x.beat(owning(beatOf(g, "a", a), id, 0, 2))
	x.beat(beatOf(g, "a", a))
	x.beat(beatOf(g, "b", b))
	x.beat(consumerJoinOf(g, "b"))
	unsubscribe := beatOf(g, "b", b)
	unsubscribe.SubscribedTopicNames = []string{}
	x.beat(unsubscribe)
	x.beat(beatOf(g, "b", -1))
	x.describeConsumers(1, g)
	x.beat(beatOf(g, "a", -1))
	x.describeConsumers(1, g)
	x.beat(consumerJoinOf(g, "idle", func(r *consumerBeat) { r.SubscribedTopicNames, r.ServerAssignor = []string{}, nil }))
	x.beat(consumerJoinOf(g, "early", func(r *consumerBeat) { r.SubscribedTopicNames = []string{"not-yet"} }))
	x.describeConsumers(1, g)
}

func consumerCommits(x *exchange) {
	const g = "commits"
	id := x.consumerGroup(g, 4)
	old := x.beat(consumerJoinOf(g, "a"))
	x.beat(consumerJoinOf(g, "b"))
	x.beat(beatOf(g, "a", old))
	producer := x.transact("commits")
	commit := func(member string, epoch, partition int32) {
		req := commitOf(g, g, id, at{partition, 5})
		req.MemberID, req.Generation = member, epoch
		for _, version := range []int16{8, 9, 10} {
			x.ask(version, req)
		}
		inTransaction := producer.commitOf(producer.epoch, g, g, at{partition, 6})
		inTransaction.MemberID, inTransaction.Generation = member, epoch
		x.ask(5, inTransaction)
	}
	commit("a", old, 3) // pending revocation
	now := x.beat(owning(beatOf(g, "a", old), id, 0, 1))
	x.beat(beatOf(g, "b", now))
	commit("a", now, 0)
	commit("a", old, 0) // it has had the partition since that epoch
	commit("a", old, 3)
	commit("a", old-1, 0)
	commit("a", now+1, 0)
	commit("b", old, 3)
	commit("nobody", now, 0)
	commit("", -1, 0)
	for _, sender := range []struct {
		member *string
		epoch  int32
	}{{new("a"), now}, {new("a"), old}, {new("nobody"), now}, {new(""), -1}, {nil, -1}} {
		req := fetchOffsets(9, g, g, id, 0, 3)
		req.Groups[0].MemberID, req.Groups[0].MemberEpoch = sender.member, sender.epoch
		x.ask(9, req)
	}
	x.ask(0, offsetDeleteOf(g, g, 0))
	x.ask(2, deleteGroup(g))
}

func staticConsumers(x *exchange) {
	const g = "static"
	x.consumerGroup(g, 2)
	epoch := x.beat(asInstance("i", consumerJoinOf(g, "a")))
	x.beat(asInstance("i", consumerJoinOf(g, "b")))
	x.beat(asInstance("i", beatOf(g, "b", epoch)))
	x.beat(asInstance("j", beatOf(g, "a", epoch)))
	x.beat(asInstance("i", beatOf(g, "b", -2)))
	x.beat(asInstance("i", beatOf(g, "a", -2)))
	x.describeConsumers(1, g)
	x.beat(asInstance("i", beatOf(g, "a", epoch)))
	x.beat(asInstance("i", consumerJoinOf(g, "b")))
	x.beat(asInstance("i", beatOf(g, "a", epoch)))
	x.describeConsumers(1, g)
	x.ask(5, leaveOf(g, kmsg.LeaveGroupRequestMember{InstanceID: new("j")}, kmsg.LeaveGroupRequestMember{InstanceID: new("i")}))
	x.describeConsumers(1, g)
}

func otherGroupTypes(x *exchange) {
	const g = "types"
	id := x.consumerGroup(g, 1)
	x.ask(9, commitOf(g, g, id, at{0, 7}))
	x.describeConsumers(1, g)
	x.beat(beatOf(g, "a", 1))
	epoch := x.beat(consumerJoinOf(g, "a"))
	for _, version := range []int16{5, 6} {
		x.ask(version, describeGroup(g))
	}
	x.ask(4, heartbeatOf(g, "a", epoch))
	x.ask(5, syncOf(g, "a", epoch))
	connect := joinOf(g)
	connect.ProtocolType, connect.MemberID = "connect", "worker"
	x.ask(9, connect)
	x.beat(beatOf(g, "a", -1))
	x.ask(9, fetchOffsets(9, g, g, id, 0))
	connect.MemberID = ""
	member, generation := x.join(9, connect)
	sync := syncOf(g, member, generation)
	sync.ProtocolType = &connect.ProtocolType
	x.ask(5, sync)
	x.beat(consumerJoinOf(g, "a"))
	x.ask(5, leaveOf(g, kmsg.LeaveGroupRequestMember{MemberID: member}))
	x.ask(9, fetchOffsets(9, g, g, id, 0))
}

// classicJoinOf is a join whose session outlasts the test.
func classicJoinOf(group, member string) *kmsg.JoinGroupRequest {
	req := joinOf(group)
	req.MemberID, req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = member, 600_000, 600_000
	req.Protocols[0].Metadata = (&kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{group}}).AppendTo(nil)
	return req
}

func classicMembers(x *exchange) {
	const g = "mixed"
	id := x.consumerGroup(g, 2)
	a := x.beat(consumerJoinOf(g, "a"))
	joined := x.ask(9, classicJoinOf(g, "z")).(*kmsg.JoinGroupResponse)
	x.ask(5, syncOf(g, "z", joined.Generation+1))
	x.ask(5, syncOf(g, "z", joined.Generation))
	x.ask(4, heartbeatOf(g, "z", joined.Generation))
	x.beat(owning(beatOf(g, "a", a), id, 0))
	x.ask(4, heartbeatOf(g, "z", joined.Generation))
	x.ask(4, heartbeatOf(g, "z", joined.Generation-1))
	x.ask(9, classicJoinOf(g, "z"))
	x.ask(5, syncOf(g, "z", joined.Generation))
	x.describeConsumers(1, g)
	x.beat(beatOf(g, "a", -1))
	x.describeConsumers(1, g)
	x.ask(4, heartbeatOf(g, "z", joined.Generation))
	joined = x.ask(9, classicJoinOf(g, "z")).(*kmsg.JoinGroupResponse)
	sync := syncOf(g, "z", joined.Generation)
	sync.GroupAssignment[0].MemberAssignment = (&kmsg.ConsumerMemberAssignment{
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: g, Partitions: []int32{0, 1}}},
	}).AppendTo(nil)
	x.ask(5, sync)
	x.beat(consumerJoinOf(g, "a"))
	x.describeConsumers(1, g)
	x.ask(4, heartbeatOf(g, "z", joined.Generation))
}

// leaveGroupsBehind leaves an empty group, and one with a static member that is revoking, a member
// with a regex and a classic member.
func leaveGroupsBehind(x *exchange) {
	for _, g := range []string{emptyGroup, shownGroup} {
		id := x.consumerGroup(g, 3)
		x.fill(g, 1, batchOf("unread")) // ottla would give the group an offset in an empty partition
		commit := commitOf(g, g, id, at{0, 0}, at{2, 0})
		commit.MemberID, commit.Generation = "a", x.beat(asInstance("i", consumerJoinOf(g, "a")))
		x.ask(9, commit)
	}
	x.beat(beatOf(emptyGroup, "a", -1))
	x.beat(consumerJoinOf(shownGroup, "b", func(r *consumerBeat) {
		r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, new("shown.*")
	}))
	x.patiently("the regex is resolved", func() error {
		if x.describedConsumers(1, shownGroup).Groups[0].Epoch != 3 {
			return errors.New("the group epoch has not changed")
		}
		return nil
	})
	x.ask(9, classicJoinOf(shownGroup, "z"))
	x.beat(asInstance("i", beatOf(shownGroup, "a", 2)))
	x.describeConsumers(1, shownGroup)
}
