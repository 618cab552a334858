package group

import (
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/offsetreset"
	"ottla/protocol"
)

func withResetBench(t *testing.T, test func(b *shareBench)) {
	withShareBench(t, func(b *shareBench) {
		b.cluster.level = resetLevel
		test(b)
	})
}

func jobsCommit(member string, epoch int32, offset int64) *kmsg.OffsetCommitRequest {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = "g", member, epoch
	req.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: "jobs", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
	}
	return req
}

func jobsReset(offset int64, expected ...int64) *kmsg.OffsetCommitRequest {
	req := jobsCommit("", -1, offset)
	req.UnknownTags.Set(offsetreset.Tag, nil)
	for _, at := range expected {
		offsetreset.SetInt64(&req.Topics[0].Partitions[0].UnknownTags, offsetreset.ExpectedTag, at)
	}
	return req
}

// expectCommit checks the answer to a commit, and the offset that the group has afterwards.
func (b *shareBench) expectCommit(req *kmsg.OffsetCommitRequest, want error, offset int64) {
	b.t.Helper()
	b.expectError(kerr.ErrorForCode(b.ask(req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode), want)
	if got, _ := b.jobsOffset(); got != offset {
		b.t.Fatalf("the offset is %d, want %d", got, offset)
	}
}

func (b *shareBench) jobsOffset() (offset int64, since time.Time) {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group, g.Topics = "g", []kmsg.OffsetFetchRequestGroupTopic{{Topic: "jobs", Partitions: []int32{0}}}
	g.UnknownTags.Set(offsetreset.SinceTag, nil)
	answers := make(chan kmsg.Response, 1)
	req := &kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{g}}
	b.c.Submit(protocol.Client{ID: "tool"}, req, func(r kmsg.Response) { answers <- r })
	p := (<-answers).(*kmsg.OffsetFetchResponse).Groups[0].Topics[0].Partitions[0]
	ms, _ := offsetreset.Int64(&p.UnknownTags, offsetreset.SinceTag)
	return p.Offset, time.UnixMilli(ms)
}

// joinStatic makes a static member the only one of the classic group "g", and returns its id and generation.
func (b *shareBench) joinStatic(protocolType string) (string, int32) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"jobs"}}
	joined := b.ask(&kmsg.JoinGroupRequest{
		Group: "g", InstanceID: new("i"), SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000,
		ProtocolType: protocolType,
		Protocols:    []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}).(*kmsg.JoinGroupResponse)
	synced := b.ask(&kmsg.SyncGroupRequest{
		Group: "g", MemberID: joined.MemberID, Generation: joined.Generation,
		ProtocolType: &protocolType, Protocol: joined.Protocol,
	}).(*kmsg.SyncGroupResponse)
	b.expectError(kerr.ErrorForCode(synced.ErrorCode), nil)
	return joined.MemberID, joined.Generation
}

func TestAResetFencesAClassicMemberAlsoAtTheNextCoordinator(t *testing.T) {
	withResetBench(t, func(b *shareBench) {
		member, generation := b.joinStatic("consumer")
		b.expectCommit(jobsCommit(member, generation, 5), nil, 5)
		b.expectError(kerr.ErrorForCode(b.askForMemberID("g")), nil) // a rebalance would wait for this one
		b.expectCommit(jobsCommit("", -1, 6), kerr.UnknownMemberID, 5)
		b.expectCommit(jobsReset(6), nil, 6)
		b.expectCommit(jobsCommit(member, generation, 5), kerr.UnknownMemberID, 6)
		b.failOver()
		b.expectCommit(jobsCommit(member, generation, 5), kerr.UnknownMemberID, 6)
		member, generation = b.joinStatic("consumer")
		b.expectCommit(jobsCommit(member, generation, 7), nil, 7)
	})
}

func TestAfterAResetAConsumerCommitsOnlyWhenItHasFetchedItsOffsets(t *testing.T) {
	for name, failsOver := range map[string]bool{"one coordinator": false, "failover": true} {
		t.Run(name, func(t *testing.T) {
			withResetBench(t, func(b *shareBench) {
				epoch := b.rejoin("a")
				b.expectCommit(jobsCommit("a", epoch, 50), nil, 50)
				b.expectCommit(jobsReset(6), nil, 6)
				if failsOver {
					b.failOver()
				}
				b.fetchAs("client", new("a"), epoch) // Java throws a refusal from poll
				b.expectCommit(jobsCommit("a", epoch, 51), kerr.UnknownMemberID, 6)
				b.expectCommit(jobsCommit("a", -1, 51), kerr.UnknownMemberID, 6)
				epoch = b.rejoin("a")
				b.acknowledge("a", epoch)
				b.expectCommit(jobsCommit("a", epoch, 51), kerr.UnknownMemberID, 6)
				b.fetchAs("client", new("a"), epoch)
				b.expectCommit(jobsCommit("a", epoch, 7), nil, 7)
			})
		})
	}
}

func TestTheFenceOfAResetLastsForTheLongestPollAndIsThenDeleted(t *testing.T) {
	withResetBench(t, func(b *shareBench) {
		join := consumerJoinOf("a", "jobs")
		join.RebalanceTimeoutMillis = int32(30 * time.Minute / time.Millisecond)
		b.consumerBeat(join)
		b.expectCommit(jobsReset(6), nil, 6)
		b.rejoin("b")
		b.expectCommit(jobsReset(7), nil, 7)
		b.wait(29 * time.Minute)
		b.expectCommit(jobsCommit("a", -1, 51), kerr.UnknownMemberID, 7)
		b.wait(time.Hour)
		b.expectCommit(jobsCommit("a", -1, 51), nil, 51)
		b.failOver()
		b.expectFences(0)
	})
}

func (b *shareBench) expectFences(want int) {
	b.t.Helper()
	fences := -1
	b.c.read("g", func(s *Shard, _ protocol.Offset, _ time.Time) { fences = s.resetFences.Len() },
		func(err error) { b.t.Error(err) })
	synctest.Wait()
	if fences != want {
		b.t.Errorf("there are %d fences, want %d", fences, want)
	}
}

func TestTheFenceOfAResetGoesWithItsGroup(t *testing.T) {
	withResetBench(t, func(b *shareBench) {
		join := consumerJoinOf("a", "jobs")
		join.RebalanceTimeoutMillis = math.MaxInt32
		b.consumerBeat(join)
		b.expectCommit(jobsReset(6), nil, 6)
		b.wait(time.Hour)
		b.expectFences(1)
		deleted := b.ask(&kmsg.DeleteGroupsRequest{Groups: []string{"g"}}).(*kmsg.DeleteGroupsResponse)
		b.expectError(kerr.ErrorForCode(deleted.Groups[0].ErrorCode), nil)
		b.wait(time.Hour)
		b.expectFences(0)
	})
}

func TestARefusedResetLeavesTheOffsetAndTheMembers(t *testing.T) {
	withResetBench(t, func(b *shareBench) {
		epoch := b.rejoin("a")
		refused := func(req *kmsg.OffsetCommitRequest, want error) {
			t.Helper()
			b.expectCommit(req, want, 5)
			b.log.failing.Store(false)
			b.expectCommit(jobsCommit("a", epoch, 5), nil, 5)
		}
		b.expectCommit(jobsCommit("a", epoch, 5), nil, 5)
		refused(jobsReset(5, 4), offsetreset.ErrMoved)
		refused(jobsReset(1, -1), offsetreset.ErrMoved)

		malformed := jobsReset(6)
		malformed.Topics[0].Partitions[0].UnknownTags.Set(offsetreset.ExpectedTag, []byte{5})
		refused(malformed, kerr.InvalidRequest)

		partly := jobsReset(6)
		partly.Topics[0].Partitions = append(partly.Topics[0].Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: 1, Metadata: new(strings.Repeat("x", 5000))})
		refused(partly, kerr.OffsetMetadataTooLarge)

		b.log.failing.Store(true)
		refused(jobsReset(6), kerr.CoordinatorNotAvailable)

		b.cluster.level = resetLevel - 1
		refused(jobsReset(6), kerr.UnsupportedVersion)
	})
}

func TestAResetWithAnExpectedOffsetActsOnce(t *testing.T) {
	withResetBench(t, func(b *shareBench) {
		b.expectCommit(jobsReset(1, -1), nil, 1)
		b.expectCommit(jobsReset(2, 1), nil, 2)
		epoch := b.rejoin("a") // without members at the reset there is no fence
		b.expectCommit(jobsCommit("a", epoch, 9), nil, 9)
		b.expectCommit(jobsReset(2, 1), offsetreset.ErrMoved, 9)
	})
}

func TestAResetLeavesQueuesAndOtherProtocolsAlone(t *testing.T) {
	withResetBench(t, func(b *shareBench) {
		b.beat("a", 0)
		b.expectCommit(jobsReset(6), kerr.GroupIDNotFound, -1)
	})
	withResetBench(t, func(b *shareBench) {
		b.joinStatic("connect")
		b.expectCommit(jobsReset(6), kerr.NonEmptyGroup, -1)
	})
}

func TestRepeatingACommitDoesNotCountAsMoving(t *testing.T) {
	withResetBench(t, func(b *shareBench) {
		var moved time.Time
		for _, offset := range []int64{5, 5, 5, 6, 6} {
			if before, _ := b.jobsOffset(); before != offset {
				moved = time.Now()
			}
			b.expectCommit(jobsCommit("", -1, offset), nil, offset)
			b.wait(time.Minute)
			b.failOver()
			if _, since := b.jobsOffset(); !since.Equal(moved.Truncate(time.Millisecond)) {
				t.Fatalf("at offset %d since %v, want %v", offset, since, moved)
			}
		}
	})
}
