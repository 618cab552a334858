package access

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/sharestatus"
)

// shareDeliveryCases ask about a partition that does not exist, so they load no share partition.
func shareDeliveryCases(f *fixture) []testCase {
	// A share session belongs to one principal, so each fetch opens one under a new member id.
	fetch := func() kmsg.Request {
		return &kmsg.ShareFetchRequest{
			GroupID: new(absent), MemberID: new(protocol.NewID().String()),
			Topics: []kmsg.ShareFetchRequestTopic{
				{TopicID: f.ordersID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: unknownID}}},
			},
		}
	}
	status := func(q sharestatus.Query) kmsg.Request {
		return sharestatus.NewRequest(absent, map[protocol.TopicID][]int32{f.ordersID: {unknownID}}, q)
	}
	member, visible, reader := on(group, absent, read), on(group, absent, describe), on(topic, orders, read)
	return []testCase{
		{request: fetch, needs: []need{member, reader}},
		send("", &kmsg.ShareAcknowledgeRequest{GroupID: new(absent), MemberID: new("m"), ShareSessionEpoch: 1}, member),
		send("for the counts", status(sharestatus.Query{}), visible, on(topic, orders, describe)).asExtension(),
		send("for a key", status(sharestatus.Query{Key: []byte("k")}), visible, reader).asExtension(),
		send("to unblock", status(sharestatus.Query{Offset: new(int64(0)), Unblock: sharestatus.Skip}),
			visible, member, reader).asExtension(),
	}
}
