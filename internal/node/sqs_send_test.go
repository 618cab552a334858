package node

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/config"
)

// sendFIFO sends one message for each body, which is also its deduplication id.
func sendFIFO(n *Node, topic string, bodies ...string) []api.Sent {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	var messages []api.Outgoing
	for _, body := range bodies {
		messages = append(messages, api.Outgoing{Key: []byte("g"), Value: []byte(body), Headers: []kmsg.Header{
			{Key: api.IDHeader, Value: []byte(sentID)}, {Key: api.DeduplicationHeader, Value: []byte(body)},
		}})
	}
	q := &api.Queue{TopicID: n.metadata.Image().Topic(topic).ID, FIFO: true}
	return n.queues.Sender.Send(ctx, q, messages)
}

const sentID = "0123abcd-4567-489a-bcde-f0123456789a"

func TestSQSDeduplicationSurvivesLeaderChangesAndTiering(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.properties = map[string]string{"log.retention.check.interval.ms": "1000"}
		q := newTieredQueue(c, 3, "delete", map[string]string{})
		expect := func(node int, body string, want api.Sent) {
			c.Helper()
			if got := sendFIFO(q.nodes[node%3], "t", body)[0]; got != want {
				c.Fatalf("%s: got %+v, want %+v", body, got, want)
			}
		}
		time.Sleep(time.Second) // until every node knows the topic
		for i := range q.nodes {
			expect(i, fmt.Sprint(i), api.Sent{Offset: protocol.Offset(i)})
		}
		leader := q.awaitBucketOnly()
		expect(leader, "local", api.Sent{Offset: 3})
		c.stop(q.nodes[leader])
		expect(leader+1, "1", api.Sent{Offset: 1, OriginalID: sentID})
		expect(leader+2, "local", api.Sent{Offset: 3, OriginalID: sentID})
		expect(leader+2, "new", api.Sent{Offset: 4})
	})
}

func TestSQSPurgeEndsDeduplicationIDsAtEveryNode(t *testing.T) {
	withDirectory(t, 3, func(d directoryTest) {
		d.network.SetLatency(time.Millisecond)
		d.create("q.fifo", `"FifoQueue":"true"`, "ok ")
		same := []api.Outgoing{{Key: []byte("g"), Headers: []kmsg.Header{{Key: api.DeduplicationHeader, Value: []byte("a")}}}}
		for purges := range protocol.Offset(3) {
			for i, n := range d.nodes {
				got := n.queues.Sender.Send(d.deadline(), d.at(i).queue("q.fifo"), same)[0]
				if got != (api.Sent{Offset: purges}) {
					d.Errorf("node %d after %d purges: %+v", i, purges, got)
				}
			}
			d.check(d.node.queues.Directory.Forget(d.deadline(), d.caller(""), d.queue("q.fifo")))
		}
	})
}

func TestSQSSendFollowsTheRulesOfProduce(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		n, q := c.start(0, ""), tieredQueue{storageTestCluster: c}
		cl, err := kgo.NewClient(kgo.SeedBrokers(lagHost(0)+":9092"), kgo.Dialer(c.network.Dial))
		q.check(err)
		defer cl.Close()
		for name, configs := range map[string]map[string]*string{
			"small": {"max.message.bytes": new("350")}, "checked": {config.ValueValidation: new("id")},
		} {
			_, err := kadm.NewClient(cl).CreateTopic(c.Context(), 1, 1, configs, name)
			q.check(err)
		}
		_, err = kadm.NewClient(cl).FetchOffsets(c.Context(), "g") // creates the internal topic
		q.check(err)
		expect := func(sent []api.Sent, want ...error) {
			c.Helper()
			for i := range sent {
				if !errors.Is(sent[i].Err, want[i]) {
					c.Errorf("message %d: got %v, want %v", i, sent[i].Err, want[i])
				}
			}
		}
		expect(sendFIFO(n, "small", "a", string(make([]byte, 300)), "b"), nil, kerr.MessageTooLarge, nil)
		expect(sendFIFO(n, "checked", "text", "\x00\x00\x00\x00\x07"), kerr.InvalidRecord, kerr.InvalidRecord)
		expect(sendFIFO(n, "__consumer_offsets", "a"), kerr.InvalidTopicException)
		n.gate.holdFirstWrites(30 * time.Second)
		expect(sendFIFO(n, "small", "c"), kerr.LeaderNotAvailable)
		expect(sendFIFO(n, "small", "c"), nil)
		n.gate.superseded.Store(true)
		expect(sendFIFO(n, "small", "d"), kerr.PolicyViolation)

		c.stop(n)
		if got := sendFIFO(c.start(0, ""), "small", "b")[0]; got != (api.Sent{Offset: 1, OriginalID: sentID}) {
			c.Errorf("a duplicate after a restart: %+v", got)
		}
	})
}
