package wire

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnUnknownTagOutlivesTheBodyOfItsRequest(t *testing.T) {
	const tag, version = 10_000, 9
	var partition kmsg.OffsetCommitRequestTopicPartition
	partition.UnknownTags.Set(tag, []byte("value"))
	sent := kmsg.OffsetCommitRequest{Version: version, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{partition}},
	}}
	body := sent.AppendTo(nil)

	var received kmsg.OffsetCommitRequest
	if err := Decode(&received, version, body); err != nil {
		t.Fatal(err)
	}
	clear(body)
	var got string
	received.Topics[0].Partitions[0].UnknownTags.Each(func(_ uint32, value []byte) { got = string(value) })
	if got != "value" {
		t.Errorf("the tag is %q after the body was reused", got)
	}
}
