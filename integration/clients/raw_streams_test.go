//go:build clients

package clients

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	streamsRequest = kmsg.StreamsGroupHeartbeatRequest
	subtopology    = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartitioned  = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

func streamsBeat(group, member string, epoch int32) *streamsRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = group, member, epoch
	return req
}

// running reports active tasks of subtopology 0, and no others.
func running(req *streamsRequest, partitions ...int32) *streamsRequest {
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	if len(partitions) > 0 {
		req.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: partitions}}
	}
	return req
}

// streamsJoin joins with a topology that, unless one is given, reads the topic that has the group's name.
func streamsJoin(group, member string, subtopologies ...subtopology) *streamsRequest {
	if subtopologies == nil {
		subtopologies = []subtopology{{SubtopologyID: "0", SourceTopics: []string{group}}}
	}
	req := running(streamsBeat(group, member, 0))
	req.RebalanceTimeoutMillis, req.ProcessID = 300_000, new("process-"+member)
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: subtopologies}
	return req
}

func countingTopology(group string) []subtopology {
	compacted := []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}
	return []subtopology{
		{SubtopologyID: "0", SourceTopics: []string{group}, RepartitionSinkTopics: []string{group + "-r"}},
		{
			SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: group + "-r"}},
			StateChangelogTopics: []kmsg.TopicInfo{{Topic: group + "-s", Configs: compacted}},
		},
	}
}

func streamsDescribe(groups ...string) *kmsg.StreamsGroupDescribeRequest {
	return &kmsg.StreamsGroupDescribeRequest{Groups: groups, IncludeAuthorizedOperations: true}
}

// prepareStreams creates a group's input topic of four partitions, and switches its delays off.
func (x *exchange) prepareStreams(group string, configs ...string) [16]byte {
	configs = append([]string{"streams.assignment.interval.ms=0"}, configs...)
	if len(configs) == 1 {
		configs = append(configs, "streams.initial.rebalance.delay.ms=0")
	}
	altered := must[*kmsg.IncrementalAlterConfigsResponse](x, 1, alter(ofGroup, group, configs...))
	mustCode("alter "+group, altered.Resources[0].ErrorCode)
	x.coordinated(group)
	id := x.topic(group, 4)
	x.published(group + "-prepared")
	return id
}

// published waits until Apache Kafka's coordinator has been told all earlier metadata changes. It
// publishes changes in order, so the creation of another topic shows that.
func (x *exchange) published(marker string) { x.topic(marker, 1) }

func streamsCases() []rawCase {
	var cases []rawCase
	for v := range int16(2) {
		cases = append(cases, rawCase{fmt.Sprint("streams: two members v", v), func(x *exchange) { streamsMembers(x, v) }})
	}
	return slices.Concat(cases, []rawCase{
		{"streams: malformed heartbeats", streamsMalformed}, {"streams: internal topics", streamsInternalTopics},
		{"streams: statuses", streamsStatuses}, {"streams: static members", streamsStatic},
		{"streams: offsets", streamsOffsets}, {"streams: migration", streamsMigration},
	}, streamsDifferentCases(), groupConfigCases())
}

func streamsMembers(x *exchange, v int16) {
	g := fmt.Sprint("members-", v)
	x.prepareStreams(g)
	first := streamsJoin(g, "a")
	first.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "a.example", Port: 80}
	first.RackID, first.ClientTags = new("rack"), []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "1"}}
	invalid := running(streamsBeat(g, "a", 2), 0)
	invalid.ActiveTasks[0].SubtopologyID = "9"
	offsets := streamsBeat(g, "a", 2)
	offsets.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Partition: 1, Offset: 5}}
	description := streamsDescribe(g)
	description.IncludeTopologyDescription = true
	for _, req := range []kmsg.Request{
		streamsBeat(g, "a", 1), streamsBeat(g, "a", -1), streamsDescribe(g), streamsDescribe(""),
		first, running(streamsBeat(g, "a", 2), 0, 1, 2, 3), offsets, description,
		streamsBeat(g, "a", 3), streamsBeat(g, "a", 1), streamsBeat(g, "x", 2), streamsBeat(g, "x", -1),
		running(streamsBeat(g, "a", 2), 4), invalid,
		streamsJoin(g, "b"), streamsBeat(g, "a", 2), streamsBeat(g, "b", 3),
		running(streamsBeat(g, "a", 2), 0, 1), running(streamsBeat(g, "a", 2), 0, 1), streamsBeat(g, "a", 2),
		running(streamsBeat(g, "a", 2), 0, 2), streamsBeat(g, "b", 3),
		streamsBeat(g, "b", -1), streamsDescribe(g), streamsBeat(g, "a", 3), streamsJoin(g, "a"),
		streamsBeat(g, "a", -1), streamsDescribe(g),
	} {
		x.ask(v, req)
	}
}

func streamsMalformed(x *exchange) {
	const g = "malformed"
	x.prepareStreams(g)
	only := func(s subtopology) func(*streamsRequest) {
		return func(r *streamsRequest) { r.Topology.Subtopologies = []subtopology{s} }
	}
	r, in := []kmsg.TopicInfo{{Topic: "r"}}, []string{g}
	for _, change := range []func(*streamsRequest){
		func(r *streamsRequest) { r.MemberID = "" },
		func(r *streamsRequest) { r.Group = " " },
		func(r *streamsRequest) { r.InstanceID = new("") },
		func(r *streamsRequest) { r.RackID = new("") },
		func(r *streamsRequest) { r.RebalanceTimeoutMillis = -1 },
		func(r *streamsRequest) { running(r, 0) },
		func(r *streamsRequest) { r.StandbyTasks = nil },
		func(r *streamsRequest) { r.Topology = nil },
		func(r *streamsRequest) { r.MemberEpoch = 1 },
		func(r *streamsRequest) { r.MemberEpoch = -2 },
		func(r *streamsRequest) { r.MemberEpoch = -3 },
		func(r *streamsRequest) { r.MemberEpoch, r.WarmupTasks = 1, nil },
		only(subtopology{SourceTopicRegex: []string{"a.*"}}),
		only(subtopology{SourceTopics: []string{"__consumer_offsets"}}),
		only(subtopology{SourceTopics: []string{"a/b", ""}}),
		only(subtopology{SourceTopics: in, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "s", NumPartitions: 2}}}),
		only(subtopology{SourceTopics: in, RepartitionSourceTopics: r}),
		only(subtopology{RepartitionSinkTopics: []string{"r"}, RepartitionSourceTopics: r}),
		only(subtopology{SubtopologyID: "0"}),
	} {
		req := streamsJoin(g, "a")
		change(req)
		x.ask(1, req)
	}
	x.ask(1, streamsDescribe(g))
}

func streamsInternalTopics(x *exchange) {
	const g = "internal"
	x.prepareStreams(g, "streams.initial.rebalance.delay.ms=0", "streams.num.standby.replicas=1")
	x.topic(g+"-r", 4) // Apache Kafka names several missing topics in the order of a hash table
	x.published(g + "-half")
	x.ask(1, streamsJoin(g, "a", countingTopology(g)...))
	x.settled(g+"-s", 4)
	x.published(g + "-created")
	x.ask(4, configsOf(ofTopic, g+"-s", "cleanup.policy"))
	x.ask(1, streamsBeat(g, "a", 2))
	x.ask(1, streamsDescribe(g))
	x.ask(1, streamsJoin(g, "b", countingTopology(g)...))
	x.ask(1, streamsBeat(g, "a", 3))
	x.ask(1, streamsJoin(g, "other"))
	newer := streamsJoin(g, "newer", countingTopology(g)...)
	newer.Topology.Epoch = 1
	x.ask(1, newer)
}

func streamsStatuses(x *exchange) {
	const g = "statuses"
	x.topic("three", 3)
	x.prepareStreams(g, "streams.initial.rebalance.delay.ms=600000", "streams.rack.aware.assignment.tags=zone,rack")
	first := streamsJoin(g, "a")
	first.Topology.Epoch = 2
	fatal := streamsBeat(g, "b", 1)
	fatal.ShutdownApplication = true
	for _, req := range []kmsg.Request{first, streamsDescribe(g), streamsJoin(g, "b"), fatal} {
		x.ask(1, req)
	}
	x.ask(0, streamsBeat(g, "a", 1))
	both := []copartitioned{{SourceTopics: []int16{0, 1}}}
	for n, subtopologies := range [][]subtopology{
		{{SourceTopics: []string{"e", "d", "c", "b", "a"}}},
		{{SourceTopics: []string{g, "three"}, CopartitionGroups: both}},
		{{SourceTopics: []string{g}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "three"}}}},
		{{
			SourceTopics: []string{g}, RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "fixed", NumPartitions: 2}},
			CopartitionGroups: []copartitioned{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}},
		}},
	} {
		group := fmt.Sprint(g, n)
		x.prepareStreams(group)
		x.ask(1, streamsJoin(group, "a", subtopologies...))
		x.ask(1, streamsDescribe(group))
	}
}

func streamsStatic(x *exchange) {
	const g = "static"
	x.prepareStreams(g)
	as := func(instance string, req *streamsRequest) *streamsRequest {
		if req.InstanceID = &instance; req.ProcessID != nil {
			req.ProcessID = &instance
		}
		return req
	}
	for _, req := range []kmsg.Request{
		as("i", streamsJoin(g, "a")), as("i", streamsJoin(g, "b")), as("i", streamsBeat(g, "b", 2)),
		as("j", streamsBeat(g, "a", 2)), as("i", streamsBeat(g, "a", -2)), streamsDescribe(g),
		as("i", streamsBeat(g, "a", 2)), as("i", streamsJoin(g, "b")), as("i", streamsBeat(g, "a", -1)),
		streamsDescribe(g), as("i", streamsBeat(g, "b", -1)), streamsDescribe(g),
	} {
		x.ask(1, req)
	}
}

// streamsOffsets commits for a member that has had tasks 0 and 1 since epoch 2, and is at epoch 3.
func streamsOffsets(x *exchange) {
	const g = "offsets"
	id := x.prepareStreams(g)
	for _, req := range []kmsg.Request{
		streamsJoin(g, "a"), streamsJoin(g, "b"), streamsBeat(g, "a", 2), running(streamsBeat(g, "a", 2), 0, 1),
	} {
		x.ask(1, req)
	}
	producer := x.transact("streams-offsets")
	producer.joinGroup(producer.epoch, g)
	for _, c := range []struct {
		member           string
		epoch, partition int32
	}{{"a", 3, 0}, {"a", 2, 1}, {"a", 2, 2}, {"a", 1, 0}, {"a", 4, 0}, {"x", 3, 0}, {"", -1, 3}} {
		commit := commitOf(g, g, id, at{c.partition, 5})
		commit.MemberID, commit.Generation = c.member, c.epoch
		x.ask(9, commit)
		x.ask(8, commit)
		fetch := fetchOffsets(9, g, g, id, c.partition)
		fetch.Groups[0].MemberID, fetch.Groups[0].MemberEpoch = &c.member, c.epoch
		x.ask(9, fetch)
		transactional := producer.commitOf(producer.epoch, g, g, at{c.partition, 6})
		transactional.MemberID, transactional.Generation = c.member, c.epoch
		x.concluded(4, transactional)
	}
	producer.end(4, producer.epoch, true)
	x.stable(9, g, g, id, true, 0, 1, 2, 3)
	x.ask(0, offsetDeleteOf(g, g, 0))
	x.ask(2, deleteGroup(g))
	x.ask(1, streamsBeat(g, "a", -1))
	x.ask(1, streamsBeat(g, "b", -1))
	x.ask(0, offsetDeleteOf(g, g, 0))
	x.ask(9, commitOf(g, g, id, at{2, 9}))
	x.ask(9, fetchOffsets(9, g, g, id, 0, 1, 2))
	x.ask(2, deleteGroup(g))
	x.ask(1, streamsDescribe(g))
}

func streamsMigration(x *exchange) {
	const g = "migration"
	id := x.prepareStreams(g)
	x.ask(9, commitOf(g, g, id, at{1, 7}))
	member, _ := x.join(5, joinOf(g))
	x.ask(1, streamsJoin(g, "a"))
	x.ask(1, streamsBeat(g, "a", 1))
	x.ask(1, streamsBeat(g, "a", -1))
	x.ask(3, leaveOf(g, kmsg.LeaveGroupRequestMember{MemberID: member}))
	x.ask(1, streamsDescribe(g))
	x.ask(1, streamsJoin(g, "a"))
	x.ask(9, fetchOffsets(9, g, g, id, 1))
	x.ask(6, describeGroup(g))
	x.ask(5, joinOf(g))
	x.ask(4, heartbeatOf(g, "a", 2))
	x.ask(5, syncOf(g, "a", 2))
	x.ask(3, leaveOf(g, kmsg.LeaveGroupRequestMember{MemberID: "a"}))
	x.ask(1, streamsBeat(g, "a", -1))
	x.join(5, joinOf(g))
	x.ask(9, fetchOffsets(9, g, g, id, 1))
}

// streamsDifferentCases are those that raw_streams_differences.txt explains.
func streamsDifferentCases() []rawCase {
	return []rawCase{
		{"streams: inconsistent topologies", func(x *exchange) {
			const g = "inconsistent"
			x.prepareStreams(g)
			s := subtopology{SubtopologyID: "0", SourceTopics: []string{g}}
			x.ask(1, streamsJoin(g, "a", s, s))
			s.CopartitionGroups = []copartitioned{{SourceTopics: []int16{1}}}
			x.ask(1, streamsJoin(g, "a", s))
		}},
		{"streams: a lost response", func(x *exchange) {
			const g = "lost"
			x.prepareStreams(g)
			x.ask(1, streamsJoin(g, "a"))
			x.ask(1, running(streamsBeat(g, "a", 2)))
		}},
	}
}

func groupConfigCases() []rawCase {
	refused := func(kind kmsg.ConfigResourceType, ops ...string) func(*exchange) {
		return func(x *exchange) {
			x.ask(1, alter(kind, "", ops[0]))
			x.ask(4, configsOf(kind, ""))
			for _, op := range ops {
				x.ask(1, alter(kind, "refused", op))
			}
		}
	}
	accepted := func(kind kmsg.ConfigResourceType, ops ...string) func(*exchange) {
		return func(x *exchange) {
			x.ask(4, described(configsOf(kind, "accepted")))
			x.ask(1, alter(kind, "accepted", ops...))
			x.published(fmt.Sprint("accepted-", int(kind)))
			x.ask(4, described(configsOf(kind, "accepted")))
			x.ask(1, &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kind)}})
			x.ask(0, kmsg.NewPtrListConfigResourcesRequest())
			nothing := []kmsg.AlterConfigsRequestResource{{ResourceType: kind, ResourceName: "accepted"}}
			x.ask(2, &kmsg.AlterConfigsRequest{Resources: nothing})
			x.published(fmt.Sprint("replaced-", int(kind)))
			x.ask(4, configsOf(kind, "accepted"))
		}
	}
	return []rawCase{
		{"group configs: accepted", accepted(ofGroup,
			"consumer.session.timeout.ms=50000", "share.isolation.level=read_committed",
			"streams.rack.aware.assignment.tags=zone", "streams.assignor.name=sticky", "streams.num.warmup.replicas=1",
			"share.auto.offset.reset=by_duration:PT1H")},
		{"group configs: refused", refused(ofGroup,
			"no.such=1", "consumer.session.timeout.ms=1", "consumer.session.timeout.ms=0",
			"consumer.heartbeat.interval.ms=x", "streams.num.standby.replicas=3", "streams.assignor.name=x",
			"share.delivery.count.limit=11", "share.auto.offset.reset=none", "share.isolation.level=x",
			"streams.rack.aware.assignment.tags=a,a", "streams.rack.aware.assignment.tags=a,,b",
			"streams.task.offset.interval.ms=100", "streams.num.warmup.replicas=21",
			"errors.deadletterqueue.topic.name=__x", "streams.session.timeout.ms+=1", "share.renew.acknowledge.enable=x")},
		{"subscriptions: accepted", accepted(ofClientMetrics, "metrics=a, b,a", "match=client_id=x.*")},
		{"subscriptions: refused", refused(ofClientMetrics, "no.such=1", "interval.ms=99", "interval.ms=x", "metrics+=a",
			"match=x", "match=host=x", "match=client_id=(", "metrics=a,,b")},
	}
}
