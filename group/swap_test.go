package group

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func TestAMemberThatARestoreHasRemovedStillGetsItsOffsets(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		fetchAs := func(member string) error {
			req := &kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{
				{Group: "g", MemberID: &member, MemberEpoch: 2},
			}}
			return kerr.ErrorForCode(b.ask(req).(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode)
		}
		b.expectError(kerr.ErrorForCode(b.commit("g", 0, "")), nil)
		b.expectError(kerr.ErrorForCode(b.joinConsumer("g", "a")), nil)
		_, err := b.c.Rewind(b.t.Context(), Rewind{Name: "jobs", ID: b.cluster.topics["jobs"].ID})
		b.expectError(err, nil)
		b.expectError(fetchAs("a"), nil)
		b.wait(3 * checkInterval)
		b.expectError(fetchAs("a"), kerr.UnknownMemberID)
	})
}

func TestAMemberThatARestoreHasRemovedRejoinsAfterAClassicOne(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expectError(kerr.ErrorForCode(b.joinConsumer("g", "a")), nil)
		_, err := b.c.Rewind(b.t.Context(), Rewind{Name: "jobs", ID: b.cluster.topics["jobs"].ID})
		b.expectError(err, nil)
		b.expectError(kerr.ErrorForCode(b.askForMemberID("g")), nil)
		for _, want := range []*kerr.Error{kerr.UnknownMemberID, kerr.GroupIDNotFound} {
			answers := make(chan kmsg.Response, 1)
			b.c.ConsumerHeartbeat(protocol.Client{}, beatOf("a", 2), func(string) bool { return true },
				func(r kmsg.Response) { answers <- r })
			b.expectError(kerr.ErrorForCode((<-answers).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode), want)
			b.wait(rewindTime)
		}
	})
}

func TestTheCommitOfAMemberThatARestoreHasRemovedMakesItRejoinAGroupThatIsGone(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expectError(kerr.ErrorForCode(b.joinConsumer("g", "a")), nil)
		_, err := b.c.Rewind(b.t.Context(), Rewind{Name: "jobs", ID: b.cluster.topics["jobs"].ID})
		b.expectError(err, nil)
		b.expectError(b.deleteGroup(), nil)
		for _, want := range []*kerr.Error{kerr.UnknownMemberID, kerr.GroupIDNotFound} {
			answers := make(chan kmsg.Response, 1)
			req := &kmsg.OffsetCommitRequest{Version: 9, Group: "g", MemberID: "a", Generation: 2}
			req.Topics = []kmsg.OffsetCommitRequestTopic{
				{Topic: "jobs", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)},
			}
			b.c.commit(req, func(r kmsg.Response) { answers <- r })
			b.expectError(kerr.ErrorForCode((<-answers).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode), want)
			b.wait(rewindTime)
		}
	})
}

// swapJobs has the topic "jobs" take its name now.
func (b *shareBench) swapJobs() {
	b.cluster.names.swappedAt = time.Now()
	_, err := b.c.Rewind(b.t.Context(), Rewind{Name: "jobs", ID: b.cluster.topics["jobs"].ID})
	b.expectError(err, nil)
}

func (b *shareBench) consumerBeat(req *heartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	answers := make(chan kmsg.Response, 1)
	b.c.ConsumerHeartbeat(protocol.Client{ID: "client"}, req, func(string) bool { return true },
		func(r kmsg.Response) { answers <- r })
	return (<-answers).(*kmsg.ConsumerGroupHeartbeatResponse)
}

// rejoin returns the epoch with which a consumer has joined the group "g".
func (b *shareBench) rejoin(member string) int32 {
	return b.consumerBeat(consumerJoinOf(member, "jobs")).MemberEpoch
}

// acknowledge tells the coordinator that a member has taken its assignment.
func (b *shareBench) acknowledge(member string, epoch int32) {
	req := beatOf(member, epoch)
	req.Topics = []ownedTopic{{TopicID: b.cluster.topics["jobs"].ID, Partitions: []int32{0, 1, 2}}}
	b.expectError(kerr.ErrorForCode(b.consumerBeat(req).ErrorCode), nil)
}

func (b *shareBench) commitAs(group, member string, epoch int32) error {
	req := &kmsg.OffsetCommitRequest{Group: group, MemberID: member, Generation: epoch, RetentionTimeMillis: -1}
	req.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: "jobs", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)},
	}
	return kerr.ErrorForCode(b.ask(req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

func (b *shareBench) fetchAs(client string, member *string, epoch int32) {
	req := &kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{{
		Group: "g", MemberID: member, MemberEpoch: epoch,
		Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "jobs", Partitions: []int32{0}}},
	}}}
	answers := make(chan kmsg.Response, 1)
	b.c.Submit(protocol.Client{ID: client}, req, func(r kmsg.Response) { answers <- r })
	b.expectError(kerr.ErrorForCode((<-answers).(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode), nil)
}

func TestAMemberCommitsInASwappedTopicOnlyWhenItHasRejoinedAndFetchedOffsets(t *testing.T) {
	for name, member := range map[string]*string{"java": new("a"), "librdkafka": nil} {
		t.Run(name, func(t *testing.T) {
			withShareBench(t, func(b *shareBench) {
				fetch := func(epoch int32) {
					if member == nil {
						epoch = -1
					}
					b.fetchAs("client", member, epoch)
				}
				epoch := b.rejoin("a")
				b.expectError(b.commitAs("g", "a", epoch), nil)
				b.swapJobs()
				fetch(epoch)
				b.expectError(b.commitAs("g", "a", epoch), kerr.UnknownMemberID)
				b.expectError(b.commitAs("g", "a", -1), kerr.UnknownMemberID)

				epoch = b.rejoin("a")
				b.acknowledge("a", epoch)
				b.fetchAs("monitor", nil, -1)
				b.expectError(b.commitAs("g", "a", epoch), kerr.UnknownMemberID)
				fetch(epoch)
				b.expectError(b.commitAs("g", "a", epoch), nil)
			})
		})
	}
}

func TestANewCoordinatorRewindsTheMembersOfASwappedTopicOnce(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.rejoin("a")
		b.swapJobs()
		b.failOver()
		b.expectError(b.commitAs("g", "a", -1), kerr.UnknownMemberID)

		epoch := b.rejoin("a")
		b.failOver()
		b.expectError(b.commitAs("g", "a", epoch), kerr.UnknownMemberID)
		b.fetchAs("client", new("a"), epoch)
		b.expectError(b.commitAs("g", "a", epoch), kerr.UnknownMemberID) // it was removed

		epoch = b.rejoin("a")
		b.fetchAs("client", new("a"), epoch)
		b.expectError(b.commitAs("g", "a", epoch), kerr.UnknownMemberID) // the application may have called committed()
		b.acknowledge("a", epoch)
		b.expectError(b.commitAs("g", "a", epoch), nil)
	})
}

func TestASwapDoesNotKeepToolsOrNewMembersFromCommitting(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.rejoin("a")
		b.swapJobs()
		b.expectError(b.commitAs("g", "", -1), nil)
		b.expectError(b.commitAs("assigned", "never-joined", -1), nil)
		epoch := b.rejoin("new")
		b.acknowledge("new", epoch)
		b.fetchAs("client", new("new"), epoch)
		b.expectError(b.commitAs("g", "new", epoch), nil)
	})
}

func TestAMemberThatFetchesNoOffsetsAfterASwapCommitsAfterItsRebalanceTimeout(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		join := consumerJoinOf("a", "jobs")
		join.RebalanceTimeoutMillis = int32(30 * time.Minute / time.Millisecond)
		b.consumerBeat(join)
		b.swapJobs()
		b.wait(20 * time.Minute)
		b.expectError(b.commitAs("g", "a", -1), kerr.UnknownMemberID)
		epoch := b.consumerBeat(join).MemberEpoch
		for range 20 {
			b.expectError(b.commitAs("g", "a", epoch), kerr.UnknownMemberID)
			b.wait(30 * time.Second)
			b.acknowledge("a", epoch)
		}
		b.expectError(b.commitAs("g", "a", epoch), nil)
	})
}

func TestARejoinedMemberRepeatsAnOffsetFetchWithAnOldEpoch(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.rejoin("a")
		b.swapJobs()
		epoch := b.rejoin("a")
		req := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
			{Group: "g", MemberID: new("a"), MemberEpoch: epoch - 1},
		}}
		b.expectError(kerr.ErrorForCode(b.ask(req).(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode), kerr.StaleMemberEpoch)
	})
}

func TestANewCoordinatorRepeatsARemovalThatHasFailed(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.swapJobs()
		epoch := b.rejoin("a")
		b.failOver()
		for _, failing := range []bool{true, false} {
			b.acknowledge("a", epoch)
			b.log.failing.Store(failing)
			b.expectError(b.commitAs("g", "a", epoch), kerr.UnknownMemberID)
		}
		b.expectError(kerr.ErrorForCode(b.consumerBeat(beatOf("a", epoch)).ErrorCode), kerr.UnknownMemberID)
	})
}

func TestASecondRemovalDoesNotShortenTheHoldOfAMember(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		join := consumerJoinOf("a", "jobs")
		join.RebalanceTimeoutMillis = int32(30 * time.Minute / time.Millisecond)
		b.consumerBeat(join)
		b.swapJobs()
		b.expectError(b.c.expel(b.t.Context(), "g", []string{"a"}, "another topic was restored"), nil)
		b.wait(20 * time.Minute)
		b.expectError(b.commitAs("g", "a", -1), kerr.UnknownMemberID)
	})
}

func TestAFailedRemovalKeepsTheEarlierHoldOfAMember(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.rejoin("a")
		b.swapJobs()
		epoch := b.rejoin("a")
		b.log.failing.Store(true)
		if b.c.expel(b.t.Context(), "g", []string{"a"}, "another topic was restored") == nil {
			t.Fatal("the removal has not failed")
		}
		b.log.failing.Store(false)
		b.expectError(b.commitAs("g", "a", epoch), kerr.UnknownMemberID)
	})
}
