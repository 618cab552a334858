package group

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func TestACommitWithOnlyMetadataIsKeptUnlessTheRetentionIsSet(t *testing.T) {
	for _, set := range []bool{false, true} {
		b := newExpiryBench(t, set, 9)
		b.shard.settings.MaxMetadata = 100
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Version, req.Group = 9, "g"
		req.Topics = []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: -1, Metadata: new("progress")}}},
		}
		b.c.Submit(protocol.Client{}, req, func(kmsg.Response) {})
		if b.advance(2 * time.Hour); b.shard.offsets.Has("g") == set {
			t.Errorf("with the retention set %t, kept is %t too", set, set)
		}
	}
}
