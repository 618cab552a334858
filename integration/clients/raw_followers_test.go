//go:build clients

package clients

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// followerCases ask the leader of a partition, its follower, and a node without a replica.
func followerCases() []rawCase {
	return []rawCase{{"followers: what any replica answers", func(x *exchange) {
		const name = "followed"
		r := must[*kmsg.CreateTopicsResponse](x, 7, placedOn(createOf(name, -1), []int32{1, 2})).Topics[0]
		mustCode("create "+name, r.ErrorCode)
		x.known.topic(r.TopicID, name)
		x.settled(name, 1)
		producer, epoch := x.producerID("followed")
		x.fill(name, 0, batchOf("a", "b").from(producer, epoch, 0))
		for node := 1; node <= 3; node++ {
			x.to(node)
			x.patiently(fmt.Sprintf("node %d knows what is committed", node), func() error {
				if topics := must[*kmsg.MetadataResponse](x, 12, metadataOf(name)).Topics; topics[0].ErrorCode != 0 {
					return fmt.Errorf("error %d", topics[0].ErrorCode)
				}
				p := must[*kmsg.FetchResponse](x, 11, fetchOf(name, r.TopicID, 0)).Topics[0].Partitions[0]
				if node < 3 && p.HighWatermark != 2 {
					return fmt.Errorf("high watermark %d", p.HighWatermark)
				}
				return nil
			})
			askReplica(x, name, r.TopicID)
		}
	}}}
}

func askReplica(x *exchange, topic string, id [16]byte) {
	producers := kmsg.NewPtrDescribeProducersRequest()
	producers.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0, 1}}}
	x.ask(0, producers)
	for _, replica := range []int32{-1, -2} {
		for _, timestamp := range []int64{-1, -2, -3, -4, -5, rawTime, rawTime + 1} {
			list := listOf(topic, timestamp)
			list.ReplicaID = replica
			x.ask(9, list)
		}
		ahead := listOf(topic, -1)
		ahead.ReplicaID, ahead.Topics[0].Partitions[0].CurrentLeaderEpoch = -2, 7
		x.ask(9, ahead)
		end := epochOf(topic, 0, -1, 0)
		end.ReplicaID = replica
		x.ask(4, end)
		fetch := fetchOf(topic, id, 0)
		fetch.ReplicaID = replica
		x.ask(10, fetch)
		x.ask(11, fetch)
	}
}
