package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/vfs"
	"ottla/protocol"
)

func TestALateBatchDoesNotOvertakeARefusedFirstOne(t *testing.T) {
	for name, retries := range map[string][]protocol.Sequence{
		"the producer sends the first again": {0, 1, 2, 3},
		"the producer has given it up":       {1, 2, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startBubbleNode(t, vfs.NewMem(), nil)
				connection := n.client(t).SeedBrokers()[0]
				send := func(sequence protocol.Sequence) error {
					b := batchAt(sequence)
					b.Add(1, nil, []byte("v"))
					req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
						{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build(nil)}}},
					}}
					resp, err := connection.Request(t.Context(), pinned{req, 11})
					same(t, "the request", err, nil)
					time.Sleep(2 * time.Second)
					return kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
				}
				same(t, "without the topic", send(0), kerr.UnknownTopicOrPartition)
				n.topic(t, "t", 1)
				same(t, "the second batch", send(1), kerr.NotLeaderForPartition)
				same(t, "the third batch", send(2), kerr.NotLeaderForPartition)
				for _, sequence := range retries {
					same(t, "a retry", send(sequence), nil)
				}
			})
		})
	}
}
