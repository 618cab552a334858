package node

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/marker"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/server"
)

func TestAStaleNodeAnswersOnlyWhatCannotBeOutOfDate(t *testing.T) {
	withTag := func(tag uint32) kmsg.Request {
		req := &kmsg.DescribeClusterRequest{Version: 2}
		req.UnknownTags.Set(tag, []byte{0})
		return req
	}
	noTopics := []kmsg.MetadataRequestTopic{}
	for name, c := range map[string]struct {
		req      kmsg.Request
		answered bool
	}{
		"versions":                {&kmsg.ApiVersionsRequest{}, true},
		"a handshake":             {&kmsg.SASLHandshakeRequest{}, true},
		"a login":                 {&kmsg.SASLAuthenticateRequest{}, true},
		"its report":              {withTag(protocol.ReportTag), true},
		"the addresses":           {&kmsg.MetadataRequest{Version: 12, Topics: noTopics}, true},
		"all topics":              {&kmsg.MetadataRequest{Version: 12}, false},
		"all topics in version 0": {&kmsg.MetadataRequest{Topics: noTopics}, false},
		"one topic":               {&kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}, false},
		"the fenced brokers":      {&kmsg.DescribeClusterRequest{Version: 2, IncludeFencedBrokers: true}, false},
		"the trash":               {withTag(trash.Tag), false},
		"configs":                 {&kmsg.DescribeConfigsRequest{}, false},
	} {
		for _, client := range []string{marker.NodeClientID, marker.ConsoleClientID, "application"} {
			call := &server.Call{Key: c.req.Key(), Version: c.req.GetVersion(), ClientID: client, Body: c.req.AppendTo(nil)}
			if want := c.answered && client != "application"; isDiagnosis(call) != want {
				t.Errorf("%s for %s: answered is %t, want %t", name, client, !want, want)
			}
		}
	}
}
