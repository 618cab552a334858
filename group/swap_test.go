package group

import (
	"testing"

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
		b.expectError(fetchAs("stranger"), kerr.UnknownMemberID)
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
		for member, want := range map[string]*kerr.Error{"a": kerr.UnknownMemberID, "stranger": kerr.GroupIDNotFound} {
			answers := make(chan kmsg.Response, 1)
			b.c.ConsumerHeartbeat(protocol.Client{}, beatOf(member, 2), func(string) bool { return true },
				func(r kmsg.Response) { answers <- r })
			b.expectError(kerr.ErrorForCode((<-answers).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode), want)
		}
	})
}

func TestTheCommitOfAMemberThatARestoreHasRemovedMakesItRejoinAGroupThatIsGone(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expectError(kerr.ErrorForCode(b.joinConsumer("g", "a")), nil)
		_, err := b.c.Rewind(b.t.Context(), Rewind{Name: "jobs", ID: b.cluster.topics["jobs"].ID})
		b.expectError(err, nil)
		b.expectError(b.deleteGroup(), nil)
		for member, want := range map[string]*kerr.Error{"a": kerr.UnknownMemberID, "stranger": kerr.GroupIDNotFound} {
			answers := make(chan kmsg.Response, 1)
			req := &kmsg.OffsetCommitRequest{Version: 9, Group: "g", MemberID: member, Generation: 2}
			req.Topics = []kmsg.OffsetCommitRequestTopic{
				{Topic: "jobs", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)},
			}
			b.c.commit(req, func(r kmsg.Response) { answers <- r })
			b.expectError(kerr.ErrorForCode((<-answers).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode), want)
		}
	})
}
