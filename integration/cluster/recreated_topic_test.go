package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOnlyAMemberWithoutLeaderEpochsMustRejoinWhenItsTopicIsCreatedAgain(t *testing.T) {
	for leaderEpoch, want := range map[int32]error{-1: kerr.UnknownMemberID, 0: nil} {
		t.Run(fmt.Sprint("epoch ", leaderEpoch), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 1)
				c.form()
				n := c.nodes[0]
				n.topic(t, "orders", 1)

				join := kmsg.NewPtrJoinGroupRequest()
				join.Group, join.ProtocolType = "g", "consumer"
				join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 300_000, 30_000
				subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"orders"}}
				join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}
				join.MemberID = c.toCoordinator(join).(*kmsg.JoinGroupResponse).MemberID
				member, generation := join.MemberID, c.toCoordinator(join).(*kmsg.JoinGroupResponse).Generation
				c.toCoordinator(&kmsg.SyncGroupRequest{Group: "g", MemberID: member, Generation: generation,
					ProtocolType: new("consumer"), Protocol: new("range")})
				id := func() [16]byte {
					topics, err := n.admin(t).ListTopics(t.Context(), "orders")
					same(t, "listing", err, nil)
					return topics["orders"].ID
				}
				commit := c.toCoordinator(&kmsg.OffsetCommitRequest{Group: "g", MemberID: member, Generation: generation,
					Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "orders", TopicID: id(),
						Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 500, LeaderEpoch: leaderEpoch}}}},
				}).(*kmsg.OffsetCommitResponse)
				same(t, "committing", kerr.ErrorForCode(commit.Topics[0].Partitions[0].ErrorCode), nil)

				_, err := n.admin(t).DeleteTopic(t.Context(), "orders")
				same(t, "deleting", err, nil)
				time.Sleep(time.Second)
				n.topic(t, "orders", 1)
				time.Sleep(time.Second)

				beat := c.toCoordinator(&kmsg.HeartbeatRequest{Group: "g", MemberID: member, Generation: generation})
				same(t, "the heartbeat", kerr.ErrorForCode(beat.(*kmsg.HeartbeatResponse).ErrorCode), want)
				offsets, err := n.admin(t).FetchOffsets(t.Context(), "g")
				same(t, "fetching", err, nil)
				if o, found := offsets.Lookup("orders", 0); want != nil && (!found || o.At != 0) {
					t.Errorf("the group is not at the new topic's start: %+v", offsets)
				}
			})
		})
	}
}

func TestATransactionThatCommitsInAReplacedTopicIsToldToRejoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.form()
		n := c.nodes[0]
		created, err := n.admin(t).CreateTopic(t.Context(), 1, 1, nil, "orders")
		same(t, "creating", err, nil)
		commit := func() error {
			resp := n.ask(t, &kmsg.TxnOffsetCommitRequest{TransactionalID: "p", Group: "g", MemberID: "m",
				Topics: []kmsg.TxnOffsetCommitRequestTopic{
					{TopicID: created.ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 7}}},
				}}, 6).(*kmsg.TxnOffsetCommitResponse)
			return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		_, err = n.admin(t).DeleteTopic(t.Context(), "orders")
		same(t, "deleting", err, nil)
		same(t, "while a restore would let it succeed", commit(), kerr.UnknownTopicID)
		n.topic(t, "orders", 1)
		same(t, "once another topic has the name", commit(), kerr.UnknownMemberID)
	})
}
