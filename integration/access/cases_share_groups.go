package access

import "github.com/twmb/franz-go/pkg/kmsg"

// shareGroupCases change nothing: they name a group or a partition that does not exist.
func shareGroupCases() []testCase {
	return []testCase{
		send("", &kmsg.ShareGroupHeartbeatRequest{
			GroupID: absent, MemberID: "m", MemberEpoch: 5, SubscribedTopicNames: []string{orders},
		}, on(group, absent, read), on(topic, orders, describe)),
		send("", &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{absent}}, on(group, absent, describe)),
		send(orders, &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
			GroupID: absent,
			Topics:  []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: orders, Partitions: []int32{0}}},
		}}}, on(group, absent, describe), on(topic, orders, describe)),
		send(orders, &kmsg.AlterShareGroupOffsetsRequest{
			GroupID: absent, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
				Topic: orders, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: unknownID}},
			}},
		}, on(group, absent, read), on(topic, orders, read)),
		send("", &kmsg.DeleteShareGroupOffsetsRequest{GroupID: absent}, on(group, absent, remove)),
	}
}
