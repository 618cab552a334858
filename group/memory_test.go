package group

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/protocol"
	"ottla/protocol/streamsreply"
)

func (b *shareBench) setLimit(setting string, bytes int64) {
	b.cluster.values.Static[setting] = fmt.Sprint(bytes)
	b.cluster.versions.Configs++
}

// usage returns the shard's estimate.
func (b *shareBench) usage() (u usage) {
	b.c.write("g", func(s *Shard, _ time.Time) runtime.Effects {
		u = s.usage()
		return runtime.Effects{}
	}, func(err error) { b.t.Error(err) })
	synctest.Wait()
	return u
}

// fill makes groups or members until one is refused, and returns how many it has made.
func (b *shareBench) fill(create func(id string) int16, refusal *kerr.Error) (made int) {
	b.t.Helper()
	for ; made < 1000; made++ {
		if code := create(fmt.Sprint("id-", made)); code != 0 {
			b.expectError(kerr.ErrorForCode(code), refusal)
			if made == 0 {
				b.t.Fatal("the first one was refused")
			}
			return made
		}
	}
	b.t.Fatal("nothing was refused")
	return made
}

func (b *shareBench) joinShare(group, member string, epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	return b.ask(&kmsg.ShareGroupHeartbeatRequest{
		GroupID: group, MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: []string{"jobs"},
	}).(*kmsg.ShareGroupHeartbeatResponse)
}

func (b *shareBench) joinConsumer(group, member string) int16 {
	req := consumerJoinOf(member, "jobs")
	req.Group = group
	answers := make(chan kmsg.Response, 1)
	b.c.ConsumerHeartbeat(protocol.Client{ID: "client"}, req, func(string) bool { return true },
		func(r kmsg.Response) { answers <- r })
	defer synctest.Wait()
	return (<-answers).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode
}

// askForMemberID sends a classic member's first JoinGroup.
func (b *shareBench) askForMemberID(group string) int16 {
	code := b.ask(&kmsg.JoinGroupRequest{Group: group, SessionTimeoutMillis: 10_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}).(*kmsg.JoinGroupResponse).ErrorCode
	if code == kerr.MemberIDRequired.Code {
		return 0
	}
	return code
}

func (b *shareBench) joinStreams(group, member string, offsets ...kmsg.TaskOffset) int16 {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis, req.ProcessID = group, member, 1000, new("process")
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"jobs"}},
		},
	}
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	req.TaskOffsets, req.TaskEndOffsets = offsets, offsets
	return b.ask(req).(*streamsreply.Response).ErrorCode
}

func (b *shareBench) commit(group string, partition int32, metadata string) int16 {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Topics = group, []kmsg.OffsetCommitRequestTopic{{
		Topic: "jobs", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Metadata: &metadata}},
	}}
	return b.ask(req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

func TestShareGroupsAreLimitedByTheirPartitions(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		const setting = "ottla.share.groups.max.bytes"
		b.cluster.set("jobs", 500)
		b.setLimit(setting, 1<<20)
		var last *kmsg.ShareGroupHeartbeatResponse
		made := b.fill(func(id string) int16 {
			last = b.joinShare(id, "a", 0)
			b.joinShare(id, "a", -1)
			return last.ErrorCode
		}, kerr.GroupMaxSizeReached)
		if made != 4 || len(b.state.stored) != made*500 || !strings.Contains(*last.ErrorMessage, setting) {
			t.Fatalf("%d groups with %d partitions, then %q", made, len(b.state.stored), *last.ErrorMessage)
		}

		// Groups that exceed the limit, as after an upgrade, load and work. A reset creates none.
		b.setLimit(setting, 1)
		b.failOver()
		b.expectError(kerr.ErrorForCode(b.joinShare("id-0", "b", 0).ErrorCode), nil)
		b.expectError(b.reset(0), kerr.GroupMaxSizeReached)
		b.expectError(kerr.ErrorForCode(b.commit("consumers", 0, "")), nil)

		b.setLimit(setting, 1<<20)
		b.ask(&kmsg.DeleteGroupsRequest{Groups: []string{"id-1"}})
		b.expect("a", 0, 500)
	})
}

func TestGroupsAndMembersOfEveryTypeAreLimitedAndFreeTheirMemory(t *testing.T) {
	const groups, members = "ottla.groups.max.bytes", "ottla.group.members.max.bytes"
	for name, c := range map[string]struct {
		setting string
		create  func(b *shareBench, id string) int16
	}{
		"classic groups":   {groups, func(b *shareBench, id string) int16 { return b.askForMemberID(id) }},
		"consumer groups":  {groups, func(b *shareBench, id string) int16 { return b.joinConsumer(id, "a") }},
		"streams groups":   {groups, func(b *shareBench, id string) int16 { return b.joinStreams(id, "a") }},
		"classic members":  {members, func(b *shareBench, _ string) int16 { return b.askForMemberID("g") }},
		"consumer members": {members, func(b *shareBench, id string) int16 { return b.joinConsumer("g", id) }},
		"streams members":  {members, func(b *shareBench, id string) int16 { return b.joinStreams("g", id) }},
		"share members":    {members, func(b *shareBench, id string) int16 { return b.joinShare(id, "a", 0).ErrorCode }},
	} {
		t.Run(name, func(t *testing.T) {
			withShareBench(t, func(b *shareBench) {
				b.setLimit(c.setting, 32<<10)
				create := func(id string) int16 { return c.create(b, id) }
				made := b.fill(create, kerr.GroupMaxSizeReached)
				b.wait(defaultRetention + 3*checkInterval)
				if u := b.usage(); u != (usage{}) {
					t.Fatalf("%v bytes remain after everything has expired", u)
				}
				b.failOver()
				if again := b.fill(create, kerr.GroupMaxSizeReached); again != made {
					t.Fatalf("%d fit at first, and %d afterwards", made, again)
				}
			})
		})
	}
}

func TestLeakedGroupIDsLeaveExistingGroupsAbleToCommit(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.cluster.set("jobs", 1000)
		b.setLimit("ottla.groups.max.bytes", 32<<10)
		b.fill(func(id string) int16 { return b.commit(id, 0, "") }, kerr.InvalidCommitOffsetSize)
		b.failOver()
		b.expectError(kerr.ErrorForCode(b.commit("id-1000", 0, "")), kerr.InvalidCommitOffsetSize)
		b.expectError(kerr.ErrorForCode(b.commit("another-application", 0, "")), nil)
		partition := int32(0)
		b.fill(func(string) int16 { partition++; return b.commit("id-0", partition, "") }, kerr.InvalidCommitOffsetSize)
		b.expectError(kerr.ErrorForCode(b.commit("id-0", 1, "short")), nil)
		b.expectError(kerr.ErrorForCode(b.commit("id-0", 1, strings.Repeat("x", 4000))), kerr.InvalidCommitOffsetSize)

		before := b.usage()
		b.log.failing.Store(true)
		b.expectError(kerr.ErrorForCode(b.commit("id-0", 2, "rolled back")), kerr.CoordinatorNotAvailable)
		b.log.failing.Store(false)
		rolledBack := b.usage()
		b.failOver()
		if loaded := b.usage(); rolledBack != before || loaded != before {
			t.Fatalf("%v bytes, %v after a rollback, %v after a load", before, rolledBack, loaded)
		}
	})
}

func TestASmallApplicationOfAnotherGroupTypeIsNotTakenForTheLeak(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.setLimit("ottla.groups.max.bytes", 128<<10)
		for _, group := range []string{"billing-1", "billing-2"} {
			b.expectError(kerr.ErrorForCode(b.joinConsumer(group, "a")), nil)
		}
		b.fill(func(id string) int16 { return b.commit(id, 0, "") }, kerr.InvalidCommitOffsetSize)
		b.expectError(kerr.ErrorForCode(b.joinConsumer("billing-3", "a")), nil)
		b.expectError(kerr.ErrorForCode(b.joinConsumer("id-1000", "a")), kerr.GroupMaxSizeReached)
	})
}

func TestGroupsWithoutMembersDoNotHideALeakOfMembers(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.setLimit("ottla.group.members.max.bytes", 128<<10)
		for i := range 400 {
			b.expectError(kerr.ErrorForCode(b.commit(fmt.Sprint("nightly-", i), 0, "")), nil)
			b.joinShare(fmt.Sprint("idle-", i), "a", 0)
			b.expectError(kerr.ErrorForCode(b.joinShare(fmt.Sprint("idle-", i), "a", -1).ErrorCode), nil)
		}
		b.fill(func(id string) int16 { return b.joinConsumer(id, "a") }, kerr.GroupMaxSizeReached)
		b.expectError(kerr.ErrorForCode(b.joinConsumer("billing-1", "a")), nil)
	})
}

func TestTaskOffsetsCountAndAreLeftOutBeyondTheLimit(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		const limit = 1 << 20
		b.setLimit("ottla.group.members.max.bytes", limit)
		offsets := slices.Repeat([]kmsg.TaskOffset{{SubtopologyID: "0"}}, 5000)
		for _, member := range []string{"a", "b", "c", "a"} {
			b.expectError(kerr.ErrorForCode(b.joinStreams("g", member, offsets...)), nil)
			if used := b.usage()[memberPool]; used < limit/2 || used > limit {
				t.Fatalf("%d bytes after %s has joined", used, member)
			}
		}
		b.wait(defaultRetention + 3*checkInterval)
		if u := b.usage(); u != (usage{}) {
			t.Fatalf("%v bytes remain after everything has expired", u)
		}
	})
}

func staticJoin(group string) *kmsg.JoinGroupRequest {
	return &kmsg.JoinGroupRequest{
		Group: group, InstanceID: new("instance"), SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000,
		ProtocolType: "connect", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "default"}},
	}
}

func TestLargeClassicAssignmentsAreRefusedOnlyIfTheyGrow(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		const setting = "ottla.group.members.max.bytes"
		join := staticJoin("g")
		assign := func(size int) error {
			joined := b.ask(join).(*kmsg.JoinGroupResponse)
			b.expectError(kerr.ErrorForCode(joined.ErrorCode), nil)
			join.MemberID = joined.MemberID
			return kerr.ErrorForCode(b.ask(&kmsg.SyncGroupRequest{
				Group: "g", Generation: joined.Generation, MemberID: joined.MemberID,
				ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
				GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
					{MemberID: joined.MemberID, MemberAssignment: make([]byte, size)},
				},
			}).(*kmsg.SyncGroupResponse).ErrorCode)
		}
		b.expectError(assign(100_000), nil)
		b.setLimit(setting, 1)
		b.failOver()
		b.expectError(assign(101_000), nil)
		b.expectError(assign(500_000), kerr.GroupMaxSizeReached)
		b.expectError(assign(10_000), nil)
	})
}

func TestAJoinWithAStringThatNoRecordHoldsIsRefused(t *testing.T) {
	long := strings.Repeat("x", 1<<15)
	withShareBench(t, func(b *shareBench) {
		for _, spoil := range []func(*kmsg.JoinGroupRequest){
			func(r *kmsg.JoinGroupRequest) { r.ProtocolType = long },
			func(r *kmsg.JoinGroupRequest) { r.InstanceID = &long },
			func(r *kmsg.JoinGroupRequest) { r.Protocols[0].Name = long },
		} {
			join := staticJoin("g")
			spoil(join)
			b.expectError(kerr.ErrorForCode(b.ask(join).(*kmsg.JoinGroupResponse).ErrorCode), kerr.InvalidRequest)
		}
	})
}

func TestAMemberWithTheLongestInstanceIDGetsAnIDThatFitsIntoAResponse(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		join := staticJoin("g")
		join.InstanceID = new(strings.Repeat("x", 1<<15-1))
		resp := b.ask(join).(*kmsg.JoinGroupResponse)
		b.expectError(kerr.ErrorForCode(resp.ErrorCode), nil)
		if resp.Version = 9; resp.AppendTo(nil) == nil {
			t.Errorf("the member id has %d bytes", len(resp.MemberID))
		}
	})
}
