package handlers

import (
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
