//go:build browser

package browser

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// take polls a share consumer until it holds n records.
func take(t *testing.T, cl *kgo.Client, n int) (records []*kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for len(records) < n {
		records = append(records, cl.PollFetches(ctx).Records()...)
		must(t, ctx.Err())
	}
	return records
}

// reject rejects the next n records of a queue, and leaves it.
func (c *cluster) reject(t *testing.T, queue, topic string, n int) {
	t.Helper()
	cl := c.client(t, kgo.ShareGroup(queue), kgo.ConsumeTopics(topic))
	for _, r := range take(t, cl, n) {
		r.Ack(kgo.AckReject)
	}
	must(t, cl.FlushAcks(t.Context()))
	cl.Close()
}

func TestAQueueShowsWhatItsRecordsWaitFor(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		const queue, client = "mail " + markup, "worker " + markup
		b := c.visit(t)
		b.open("/console/queues")
		b.press("Create queue")
		b.fill("name", queue, "topic", "mail", "partitions", "1", "dead-letters", "", "order", "on",
			"filter", "kind = ")
		b.press("Create queue")
		b.see("ottla.share.filter")
		b.fill("filter", "")
		b.press("Create queue")
		b.see("Producers write to topic mail")

		tomorrow := []kgo.RecordHeader{{Key: "ottla.delay.ms", Value: []byte("86400000")}}
		c.produce(t, "mail", kgo.KeyStringRecord("a", "1"), kgo.KeyStringRecord("a", "2"), kgo.KeyStringRecord("a", "3"),
			&kgo.Record{Headers: tomorrow})
		b.open("/console/queues", "q", "mail ")
		b.await(queue + " 0 1 1 2 0 – mail")
		b.screenshot("queues-filled")
		worker := c.client(t, kgo.ShareGroup(queue), kgo.ConsumeTopics("mail"), kgo.ClientID(client))
		take(t, worker, 1)
		b.press(queue)
		b.await("Ready 0", "Delayed 1", "Blocked 2", "In flight 1", "The oldest unfinished record, offset 0 of mail-0")
		b.screenshot("queue-waiting")
		b.press("Find a record")
		b.fill("offset", "1")
		b.press("Explain")
		b.see("Offset 1 of mail-0", "same key")
		b.screenshot("queue-explain-answer")
		b.press("Members")
		b.see(client, "mail 0")
		b.press("Dead letters")
		b.see("No dead-letter topic")
		b.press("Configs")
		b.fill("share.delivery.count.limit", "3")
		b.press("Save")
		b.see("Saved 1 config")

		worker.Close()
		b.open("/console/groups", "q", "mail ")
		b.await(queue + " share No members 0")
		b.press(queue)
		b.press("Reset offsets")
		b.fill("to", "end")
		b.press("Preview")
		b.press("Apply these offsets")
		b.see("mail 0 4 4 0")
		b.press("Open as queue")
		b.press("Delete")
		b.confirm()
		b.see("Deleted queue " + queue)
		b.open("/console/queue", "name", queue)
		b.see("There is no group")
	})
}

func TestDeadLettersAreShownAsTextAndRedriven(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.run(t, "queue", "create", "poison", "-p", "1")
		c.produce(t, "poison", kgo.KeyStringRecord("key "+markup, "value "+markup), kgo.StringRecord("second"))
		c.reject(t, "poison", "poison", 2)
		b := c.visit(t)
		b.open("/console/queue/dead-letters", "name", "poison")
		b.await("2 waiting in dlq.poison", "poison-0@0 1", "key "+markup+" value "+markup, "second")
		b.screenshot("queue-dead-letters-waiting")
		b.fill("count", "1")
		b.press("Redrive")
		b.see("Redrive 1 dead letter?", "only this queue gets them")
		b.confirm()
		b.await("Sent 1 record back", "1 waiting in dlq.poison", "second")
		b.seeNo("value " + markup)
		again := take(t, c.client(t, kgo.ShareGroup("poison"), kgo.ConsumeTopics("poison")), 1)
		if len(again) != 1 || string(again[0].Value) != "value "+markup {
			t.Errorf("the queue delivers %v", again)
		}
	})
}

func TestAFailedRecordIsRetriedAndGivenUp(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.run(t, "queue", "create", "ordered", "-p", "1")
		c.run(t, "config", "set", "group/ordered", "ottla.share.order=key", "ottla.share.order.on.failure=block")
		c.produce(t, "ordered", kgo.KeyStringRecord("k", "fails"))
		b := c.visit(t)
		for _, action := range []string{"Retry", "Give up"} {
			c.reject(t, "ordered", "ordered", 1)
			b.open("/console/queue/explain", "name", "ordered", "key", "k")
			b.await("If this record has failed")
			b.screenshot("queue-explain-failed")
			if b.press(action); action == "Give up" {
				b.confirm()
			}
			b.see("Unblocked offset 0 of ordered-0")
		}
		b.await("Blocked 0", "Dead letters 1")
	})
}

func TestDeadLettersNeedReadOnTheirTopic(t *testing.T) {
	t.Parallel()
	secured.run(t, "queue", "create", "salaries", "-p", "1")
	secured.produce(t, "salaries", kgo.KeyStringRecord("confidential-key", "confidential-value"))
	secured.reject(t, "salaries", "salaries", 1)
	b := secured.visitAs(t, "queue-watcher", "all group/*", "describe topic/salaries", "describe topic/dlq.salaries")
	b.open("/console/queue", "name", "salaries")
	b.await("Dead letters 1")
	b.seeNo("confidential")
	b.press("Dead letters")
	b.see("Permission denied", "TOPIC_AUTHORIZATION_FAILED")
	b.seeNo("confidential")
	b.screenshot("queue-dead-letters-denied")

	secured.run(t, "acl", "allow", "queue-watcher", "read", "topic/dlq.salaries")
	b.await("confidential-key confidential-value")
}
