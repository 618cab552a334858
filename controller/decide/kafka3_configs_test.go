package decide

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
)

func TestTheConfigsOfKafka3NeedTheirLevel(t *testing.T) {
	for name, value := range map[string]string{"message.format.version": "2.8", "segment.bytes": "1048575"} {
		req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: "t", NumPartitions: 1, ReplicationFactor: 1,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: name, Value: &value}},
		}}}
		_, resp, err := decideACLs(imageAtLevel(record.LevelOfKafka3Configs-1), req)
		if err != nil || resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != kerr.UnsupportedVersion.Code {
			t.Errorf("%s=%s: got %+v, %v", name, value, resp, err)
		}
	}
}
