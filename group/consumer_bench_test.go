package group

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/consumer"
	"ottla/group/kind"
	"ottla/protocol"
	"ottla/protocol/config"
)

// fakeCluster is a kind.Cluster that tests change in place.
type fakeCluster struct {
	kind.NoTrash
	topics   map[string]kind.Topic
	names    *fakeTopics
	versions kind.Versions
	level    int16
	values   config.Values
	created  byte
}

func (c *fakeCluster) Topic(name string) (kind.Topic, bool) { t, ok := c.topics[name]; return t, ok }
func (c *fakeCluster) Versions() kind.Versions              { return c.versions }
func (c *fakeCluster) Feature(string) int16                 { return c.level }
func (c *fakeCluster) Config(string) config.Values          { return c.values }

func (c *fakeCluster) TopicByID(id protocol.TopicID) (kind.Topic, bool) {
	name, _ := c.names.Name(id)
	return c.Topic(name)
}

func (c *fakeCluster) AllTopics() iter.Seq[kind.Topic] {
	return slices.Values(slices.SortedFunc(maps.Values(c.topics),
		func(a, b kind.Topic) int { return strings.Compare(a.Name, b.Name) }))
}

// set creates or grows a topic, or deletes it if partitions is 0.
func (c *fakeCluster) set(name string, partitions int32) {
	c.versions.Topics++
	t, exists := c.topics[name]
	if !exists {
		c.created++
		t = kind.Topic{Name: name, ID: topicID(c.created)}
	}
	t.Partitions = partitions
	c.topics[name], c.names.ids[name] = t, t.ID
	if partitions == 0 {
		delete(c.topics, name)
		delete(c.names.ids, name)
	}
}

// consumerBench is a bench on which consumer groups can form. Its group is "g".
type consumerBench struct {
	*bench
	cluster *fakeCluster
	jobs    []func(context.Context)
	hidden  string // the topic that members may not describe
}

// newConsumerBench takes broker settings as name=value.
func newConsumerBench(t testing.TB, settings ...string) *consumerBench {
	values := config.Values{Static: map[string]string{"group.initial.rebalance.delay.ms": "0"}}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		values.Static[name] = value
	}
	b := &consumerBench{bench: newBench(t, SettingsOf(values))}
	b.cluster = &fakeCluster{
		topics: map[string]kind.Topic{}, names: b.topics, versions: kind.Versions{Topics: 1, Configs: 1},
		level: 1, values: values,
	}
	b.c.Cluster = func() kind.Cluster { return b.cluster }
	b.c.consumerSettings = consumer.SettingsOf(values)
	b.c.background = func(job func(context.Context)) { b.jobs = append(b.jobs, job) }
	b.load()
	return b
}

func (b *consumerBench) runJobs() {
	jobs := b.jobs
	b.jobs = nil
	for _, job := range jobs {
		job(context.Background())
	}
}

type (
	heartbeatRequest  = kmsg.ConsumerGroupHeartbeatRequest
	heartbeatResponse = kmsg.ConsumerGroupHeartbeatResponse
	ownedTopic        = kmsg.ConsumerGroupHeartbeatRequestTopic
)

var testClient = protocol.Client{ID: "client", Host: "/127.0.0.1"}

func (b *consumerBench) send(req kmsg.Request, done func(kmsg.Response)) {
	if heartbeat, ok := req.(*heartbeatRequest); ok {
		b.c.ConsumerHeartbeat(testClient, heartbeat, func(topic string) bool { return topic != b.hidden }, done)
	} else {
		b.c.Submit(testClient, req, done)
	}
}

// answered sends a request that the bench answers at once.
func answered[R kmsg.Response](b *consumerBench, req kmsg.Request) (resp R) {
	b.t.Helper()
	came := false
	b.send(req, func(r kmsg.Response) { resp, came = r.(R), true })
	if !came {
		b.t.Fatalf("no response to %+v", req)
	}
	return resp
}

func beatOf(member string, epoch int32) *heartbeatRequest {
	return &heartbeatRequest{Version: 1, Group: "g", MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: -1}
}

func consumerJoinOf(member string, topics ...string) *heartbeatRequest {
	req := beatOf(member, 0)
	req.RebalanceTimeoutMillis, req.Topics, req.SubscribedTopicNames = 20_000, []ownedTopic{}, append([]string{}, topics...)
	return req
}

func (b *consumerBench) describe() kmsg.ConsumerGroupDescribeResponseGroup {
	return answered[*kmsg.ConsumerGroupDescribeResponse](b,
		&kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{"g"}}).Groups[0]
}

// listed is the type and state of the group, or "" if it does not exist.
func (b *consumerBench) listed() (text string) {
	for _, g := range answered[*kmsg.ListGroupsResponse](b, &kmsg.ListGroupsRequest{Version: 5}).Groups {
		text += g.GroupType + " " + g.GroupState
	}
	return text
}

// pass moves time.
func (b *consumerBench) pass(seconds float64) {
	b.advance(time.Duration(seconds * float64(time.Second)))
}

func (*fakeCluster) OffsetRetentionStart() time.Time { return time.Time{} }
