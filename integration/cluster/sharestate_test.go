package cluster

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/group/share/state"
	"ottla/protocol"
)

func (c *cluster) withSmallInternalTopics(i int, join ...string) ottla.Config {
	config := c.config(i, join...)
	config.Properties = map[string]string{
		"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "2",
	}
	return config
}

// setResourceConfigs sets configs (name, value, ...) of a topic, a broker or a group.
func (n *node) setResourceConfigs(t *testing.T, kind kmsg.ConfigResourceType, name string, configs ...string) {
	t.Helper()
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for i := 0; i < len(configs); i += 2 {
		r.Configs = append(r.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: configs[i], Value: &configs[i+1]})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
	if got := n.ask(t, req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; got.ErrorCode != 0 {
		t.Fatalf("configure %s: %+v", name, got)
	}
}

// acknowledgeJobs receives some records of the topic "jobs" in the share group "workers", and answers each.
func (n *node) acknowledgeJobs(t *testing.T, count int, answer func(*kgo.Record) kgo.AckStatus) {
	t.Helper()
	cl := n.client(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for count > 0 {
		for _, r := range cl.PollFetches(ctx).Records() {
			r.Ack(answer(r))
			count--
		}
		if err := cl.FlushAcks(ctx); err != nil || ctx.Err() != nil {
			t.Fatalf("%d records are missing: %v", count, err)
		}
	}
}

func (n *node) expectJobsLeft(t *testing.T, start, lag int64) {
	t.Helper()
	described, err := n.admin(t).DescribeShareGroupOffsets(t.Context(), "workers")
	if got := described["workers"].Offsets["jobs"][0]; err != nil || got.StartOffset != start || got.Lag != lag {
		t.Fatalf("%+v, %v: want start offset %d and lag %d", got, err, start, lag)
	}
}

func TestDeadLettersWaitUntilTheirTopicAcceptsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const topicName, enable = "errors.deadletterqueue.topic.name", "errors.deadletterqueue.group.enable"
		c := newCluster(t, 2)
		c.start(0, c.withSmallInternalTopics(0))
		c.start(1, c.withSmallInternalTopics(1, c.address(0)))
		n := c.nodes[0]
		c.createOn(0, "jobs", 1)
		c.createOn(0, "dlq.remote", 2)
		c.createOn(0, "local", 1)
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "local", enable, "true")
		for i, step := range []struct {
			topic, resource, config, value string
			kind                           kmsg.ConfigResourceType
		}{
			{"dlq.remote", "dlq.remote", enable, "true", kmsg.ConfigResourceTypeTopic},
			{"dlq.new", "", "errors.deadletterqueue.auto.create.topics.enable", "true", kmsg.ConfigResourceTypeBroker},
			{"local", "", topicName + ".prefix", "lo", kmsg.ConfigResourceTypeBroker},
		} {
			n.setResourceConfigs(t, kmsg.ConfigResourceTypeGroupConfig, "workers", topicName, step.topic,
				"errors.deadletterqueue.copy.record.enable", "true", "share.auto.offset.reset", "earliest")
			n.produce(t, "jobs", 0, 1)
			n.acknowledgeJobs(t, 1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
			time.Sleep(5 * time.Second)
			n.expectJobsLeft(t, int64(i), 1)
			n.setResourceConfigs(t, step.kind, step.resource, step.config, step.value)
			time.Sleep(5 * time.Second)
			n.expectJobsLeft(t, int64(i)+1, 0)
			letters := n.consumeAll(t, step.topic, 1)
			if l := letters[0]; len(letters) != 1 || string(l.Value) != "0" ||
				string(l.Headers[2].Value) != strconv.Itoa(i) {
				t.Errorf("%d letters in %s, the first: %+v", len(letters), step.topic, l)
			}
		}
	})
}

func TestShareStateIsPrunedAndSurvivesAPowerCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(0, c.withSmallInternalTopics(0))
		n := c.nodes[0]
		n.topic(t, "jobs", 1)
		// The first record stays unfinished, because its dead-letter topic does not exist.
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeGroupConfig, "workers",
			"errors.deadletterqueue.topic.name", "dlq.missing", "share.auto.offset.reset", "earliest")
		n.produce(t, "jobs", 0, 10)
		n.acknowledgeJobs(t, 10, func(r *kgo.Record) kgo.AckStatus {
			if r.Offset == 0 {
				return kgo.AckReject
			}
			return kgo.AckAccept
		})
		expectRecords := func(want int64) {
			t.Helper()
			time.Sleep(7 * time.Minute)
			starts, startErr := n.admin(t).ListStartOffsets(t.Context(), state.Topic)
			ends, endErr := n.admin(t).ListEndOffsets(t.Context(), state.Topic)
			var kept int64
			ends.Each(func(end kadm.ListedOffset) { kept += end.Offset - starts[state.Topic][end.Partition].Offset })
			if startErr != nil || endErr != nil || len(ends[state.Topic]) != 2 || kept != want {
				t.Fatalf("%s keeps %d records, want %d: %v %v", state.Topic, kept, want, startErr, endErr)
			}
		}
		expectRecords(1)
		n.produce(t, "jobs", 0, 1)
		n.acknowledgeJobs(t, 1, func(*kgo.Record) kgo.AckStatus { return kgo.AckAccept })

		c.cutPower(0)
		c.start(0, c.withSmallInternalTopics(0))
		n = c.nodes[0]
		n.expectJobsLeft(t, 0, 1)
		if _, err := n.admin(t).DeleteTopic(t.Context(), "jobs"); err != nil {
			t.Fatal(err)
		}
		expectRecords(1) // the topic is in the trash
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeBroker, "", "ottla.trash.ms", "0")
		expectRecords(0)
	})
}

func TestClientsFindButCannotCallTheShareCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(0, c.withSmallInternalTopics(0))
		key := state.Key{Group: "a:b", TopicID: protocol.NewID()}
		find := &kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKeys: []string{key.String(), "a:b:0", "a"}}
		found := c.nodes[0].ask(t, find, 6).(*kmsg.FindCoordinatorResponse).Coordinators
		if invalid := kerr.InvalidRequest.Code; found[0].NodeID != 1 || found[1].ErrorCode != invalid ||
			found[2].ErrorCode != invalid {
			t.Errorf("coordinators: %+v", found)
		}

		conn, err := c.network.Dial(t.Context(), "tcp", c.address(0))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		write := &kmsg.WriteShareGroupStateRequest{GroupID: key.Group, Topics: []kmsg.WriteShareGroupStateRequestTopic{
			{TopicID: key.TopicID, Partitions: make([]kmsg.WriteShareGroupStateRequestTopicPartition, 1)},
		}}
		if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, write, 1)); err != nil {
			t.Fatal(err)
		}
		const header = 4 + 4 + 1 // length, correlation id, tags
		frame, resp := make([]byte, 1024), kmsg.NewPtrWriteShareGroupStateResponse()
		size, err := conn.Read(frame)
		if err != nil || resp.ReadFrom(frame[header:size]) != nil ||
			resp.Topics[0].Partitions[0].ErrorCode != kerr.ClusterAuthorizationFailed.Code {
			t.Errorf("a client's WriteShareGroupState: %+v, %v", resp, err)
		}
	})
}
