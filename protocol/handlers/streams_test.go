package handlers

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/streamsreply"
)

func streamsJoin(topic string) *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID = "g", "m"
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SourceTopics: []string{topic}}},
	}
	return req
}

func TestInternalTopicIsRequestedOnceAndRetriedAfterItsFailureWasReported(t *testing.T) {
	var s streamsTopics
	now := time.Unix(1000, 0)
	missing := []kmsg.CreateTopicsRequestTopic{{Topic: "a", NumPartitions: 6000}, {Topic: "b", NumPartitions: 6000}}
	begin := func(at time.Time) string {
		create, failures := s.begin(at, missing)
		for _, topic := range create {
			failures = append(failures, topic.Topic)
		}
		return strings.Join(failures, ",")
	}
	// Together the two have more partitions than one request may create.
	for _, want := range []string{"a", "b", ""} {
		if got := begin(now); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	refused := &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{
		{Topic: "a", ErrorCode: kerr.InvalidReplicationFactor.Code, ErrorMessage: new("too few brokers")},
	}}
	s.end(now.Add(10*time.Second), missing[:1], refused, nil)
	if got := begin(now.Add(9 * time.Second)); got != "a (too few brokers)" {
		t.Fatalf("before the retry: %q", got)
	}
	if got := begin(now.Add(10 * time.Second)); got != "a" {
		t.Fatalf("at the retry: %q", got)
	}
}

func (b *broker) enableStreams() {
	b.controller.image.Store(testImage(record.Of(&record.FeatureLevel{Name: protocol.StreamsFeature, Level: 1})))
}

// lacking is a coordinator's answer for a group whose internal topics are missing.
func lacking() *streamsreply.Response {
	r := &streamsreply.Response{Missing: []kmsg.CreateTopicsRequestTopic{topicInMode("log", "schema"), {Topic: "rep"}}}
	r.Default()
	r.Status = []kmsg.StreamsGroupHeartbeatResponseStatus{{StatusCode: statusMissingInternalTopics, StatusDetail: "missing"}}
	return r
}

func TestStreamsGroupsAreRefusedUntilTheFeatureIsFinalized(t *testing.T) {
	b := newBroker(t)
	c := b.dial(t)
	joined := ask[*kmsg.StreamsGroupHeartbeatResponse](c, 1, streamsJoin("t"))
	described := ask[*kmsg.StreamsGroupDescribeResponse](c, 1, populated(89, 1))
	if code := kerr.UnsupportedVersion.Code; joined.ErrorCode != code || described.Groups[0].ErrorCode != code ||
		len(b.groups.requests()) > 0 {
		t.Fatalf("%+v\n%+v", joined, described)
	}
}

func TestStreamsTopicsAreAuthorized(t *testing.T) {
	b := newBroker(t)
	b.enableStreams()
	with(func() {
		b.groups.decide = func(req kmsg.Request) kmsg.Response {
			if req.Key() == 88 {
				return lacking()
			}
			topology := &kmsg.StreamsGroupDescribeResponseGroupTopology{
				Subtopologies: []kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{{SourceTopics: []string{"secret"}}},
			}
			return &kmsg.StreamsGroupDescribeResponse{Groups: []kmsg.StreamsGroupDescribeResponseGroup{{Topology: topology}}}
		}
	})
	b.authorizer.deny(protocol.OpDescribe, protocol.ResourceTopic, "secret")
	b.authorizer.deny(protocol.OpCreate, protocol.ResourceCluster, protocol.Cluster.Name)
	b.authorizer.deny(protocol.OpCreate, protocol.ResourceTopic, "rep")
	c := b.dial(t)
	resp := ask[*kmsg.StreamsGroupHeartbeatResponse](c, 1, streamsJoin("secret"))
	if resp.ErrorCode != kerr.TopicAuthorizationFailed.Code || len(b.groups.requests()) > 0 {
		t.Fatalf("a topology with a topic that it may not describe: %+v", resp)
	}
	g := ask[*kmsg.StreamsGroupDescribeResponse](c, 1, populated(89, 1)).Groups[0]
	if g.ErrorCode != kerr.TopicAuthorizationFailed.Code || g.Topology != nil {
		t.Fatalf("the description of such a group: %+v", g)
	}
	resp = ask[*kmsg.StreamsGroupHeartbeatResponse](c, 1, streamsJoin("t"))
	if resp.Status[0].StatusDetail != "missing; Unauthorized to CREATE on topics rep." || len(b.controller.requests()) > 0 {
		t.Fatalf("with Create on only one topic: %+v", resp)
	}
	with(func() { delete(b.authorizer.denied, question{protocol.OpCreate, protocol.ResourceTopic, "rep"}) })
	b.authorizer.deny(protocol.OpRead, protocol.ResourceTopic, "log")
	if resp = ask[*kmsg.StreamsGroupHeartbeatResponse](c, 1, streamsJoin("t")); len(b.controller.requests()) > 0 {
		t.Fatalf("without Read on a topic that is to have a table: %+v", resp)
	}
	with(func() { delete(b.authorizer.denied, question{protocol.OpRead, protocol.ResourceTopic, "log"}) })
	ask[*kmsg.StreamsGroupHeartbeatResponse](c, 1, streamsJoin("t"))
	if asked := b.controller.requests(); len(asked) != 1 || len(asked[0].(*kmsg.CreateTopicsRequest).Topics) != 2 {
		t.Fatalf("with Create on both topics, the controller was asked %+v", asked)
	}
}
