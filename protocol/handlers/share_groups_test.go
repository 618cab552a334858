package handlers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol"
)

func (b *broker) enableShareGroups() {
	b.controller.image.Store(testImage(record.Of(&record.FeatureLevel{Name: protocol.ShareFeature, Level: 1})))
}

// shareGroupRequest is a request about the share group "g" and one topic.
func shareGroupRequest(key int16, topic string) kmsg.Request {
	switch kmsg.Key(key) {
	case kmsg.ShareGroupHeartbeat:
		return &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{topic}}
	case kmsg.ShareGroupDescribe:
		return &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"g"}}
	case kmsg.DescribeShareGroupOffsets:
		return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
			GroupID: "g", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: []int32{0}}},
		}}}
	case kmsg.AlterShareGroupOffsets:
		return &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}},
		}}}
	}
	return &kmsg.DeleteShareGroupOffsetsRequest{
		GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}},
	}
}

func TestShareGroupsAreRefusedUntilTheFeatureIsFinalized(t *testing.T) {
	b := newBroker(t)
	c := b.dial(t)
	for key, code := range map[int16]int16{
		76: ask[*kmsg.ShareGroupHeartbeatResponse](c, 1, shareGroupRequest(76, "t")).ErrorCode,
		77: ask[*kmsg.ShareGroupDescribeResponse](c, 1, shareGroupRequest(77, "t")).Groups[0].ErrorCode,
		90: ask[*kmsg.DescribeShareGroupOffsetsResponse](c, 1, shareGroupRequest(90, "t")).Groups[0].ErrorCode,
		91: ask[*kmsg.AlterShareGroupOffsetsResponse](c, 0, shareGroupRequest(91, "t")).ErrorCode,
		92: ask[*kmsg.DeleteShareGroupOffsetsResponse](c, 0, shareGroupRequest(92, "t")).ErrorCode,
	} {
		if code != kerr.UnsupportedVersion.Code || len(b.groups.requests()) > 0 {
			t.Errorf("key %d: error %d, and the coordinator was asked %v", key, code, b.groups.requests())
		}
	}
}

func TestAShareGroupNeitherShowsNorDeletesADeniedTopic(t *testing.T) {
	b := newBroker(t)
	b.enableShareGroups()
	with(func() {
		b.groups.decide = func(req kmsg.Request) kmsg.Response {
			switch req.(type) {
			case *kmsg.ShareGroupDescribeRequest:
				var m kmsg.ShareGroupDescribeResponseGroupMember
				m.Assignment.TopicPartitions = []kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{
					{Topic: "secret"},
				}
				return &kmsg.ShareGroupDescribeResponse{Groups: []kmsg.ShareGroupDescribeResponseGroup{
					{Members: []kmsg.ShareGroupDescribeResponseGroupMember{m}},
				}}
			case *kmsg.DescribeShareGroupOffsetsRequest:
				return &kmsg.DescribeShareGroupOffsetsResponse{Groups: []kmsg.DescribeShareGroupOffsetsResponseGroup{
					{Topics: []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{{Topic: "secret"}, {Topic: "t"}}},
				}}
			}
			return req.ResponseKind()
		}
	})
	b.authorizer.deny(protocol.OpDescribe, protocol.ResourceTopic, "secret")
	b.authorizer.deny(protocol.OpRead, protocol.ResourceTopic, "secret")
	c, denied := b.dial(t), kerr.TopicAuthorizationFailed.Code

	deleted := ask[*kmsg.DeleteShareGroupOffsetsResponse](c, 0, shareGroupRequest(92, "secret"))
	if asked := b.groups.requests()[0].(*kmsg.DeleteShareGroupOffsetsRequest); len(asked.Topics) > 0 ||
		deleted.Topics[0].ErrorCode != denied {
		t.Errorf("the coordinator was asked %+v, and the response is %+v", asked, deleted)
	}
	g := ask[*kmsg.ShareGroupDescribeResponse](c, 1, shareGroupRequest(77, "")).Groups[0]
	if g.ErrorCode != denied || len(g.Members) > 0 {
		t.Errorf("a group that is assigned the topic: %+v", g)
	}
	all := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}
	topics := ask[*kmsg.DescribeShareGroupOffsetsResponse](c, 1, all).Groups[0].Topics
	if len(topics) != 1 || topics[0].Topic != "t" {
		t.Errorf("the offsets of all topics: %+v", topics)
	}
}
