package handlers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/config"
)

func topicInMode(topic, mode string) kmsg.CreateTopicsRequestTopic {
	configs := []kmsg.CreateTopicsRequestTopicConfig{{Name: config.IcebergMode, Value: &mode}}
	return kmsg.CreateTopicsRequestTopic{Topic: topic, Configs: configs}
}

func requestsThatSetMode(topic, mode string) []kmsg.Request {
	return []kmsg.Request{
		&kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{topicInMode(topic, mode)}},
		&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: config.IcebergMode, Value: &mode}},
		}}},
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config.IcebergMode, Value: &mode}},
		}}},
	}
}

func TestOnlyAReaderOfATopicSwitchesItsTableOn(t *testing.T) {
	b := newBroker(t, configRecord(int32(config.Topic), "on", config.IcebergMode, "schema"))
	b.controller.decide = func(req kmsg.Request) (kmsg.Response, error) { return req.ResponseKind(), nil }
	b.authorizer.deny(protocol.OpRead, protocol.ResourceTopic, "on")
	b.authorizer.deny(protocol.OpRead, protocol.ResourceTopic, "off")
	c := b.dial(t)
	for _, tc := range []struct {
		topic, mode string
		refused     bool
	}{
		{"readable", "schema", false}, {"off", "schema", true}, {"off", " key_value ", true},
		{"on", "schema", false}, {"on", "key_value", true}, {"on", "disabled", false},
	} {
		for _, req := range requestsThatSetMode(tc.topic, tc.mode) {
			before := len(b.controller.requests())
			code := errorCodeOf(ask[kmsg.Response](c, req.MaxVersion(), req))
			forwarded := len(b.controller.requests()) > before
			if (code == kerr.PolicyViolation.Code) != tc.refused || forwarded == tc.refused {
				t.Errorf("%T %+v: error code %d, forwarded: %t", req, tc, code, forwarded)
			}
		}
	}
}

func TestExpiringMoreRowsOfATableNeedsDelete(t *testing.T) {
	const name = "ottla.iceberg.retention.ms"
	b := newBroker(t, configRecord(int32(config.Topic), "t", name, "100"))
	b.controller.decide = func(req kmsg.Request) (kmsg.Response, error) { return req.ResponseKind(), nil }
	b.authorizer.deny(protocol.OpDelete, protocol.ResourceTopic, "t")
	c := b.dial(t)
	for value, refused := range map[string]bool{"99": true, "100": false, "-1": false} {
		req := requestsThatSetMode("t", value)[2].(*kmsg.IncrementalAlterConfigsRequest)
		req.Resources[0].Configs[0].Name = name
		if code := errorCodeOf(ask[kmsg.Response](c, req.MaxVersion(), req)); (code != 0) != refused {
			t.Errorf("%s: error code %d", value, code)
		}
	}
}
