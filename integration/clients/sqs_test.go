//go:build clients

package clients

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestSQSClients(t *testing.T) {
	programs := installSQSPrograms(t)
	for name, start := range map[string]func(*testing.T, sqsPrograms) sqsCluster{
		"open": startOpenSQS, "login": startSecuredSQS,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t, programs)
			var all sync.WaitGroup // jobs only sleep, so more of them run at once than t.Parallel would allow
			defer all.Wait()
			for client, p := range map[string]sqsProgram{"boto3": c.boto, "celery": c.celery, "node": c.node} {
				all.Go(func() {
					t.Run(client+" burst", func(t *testing.T) { c.burst(t, p, "orders-burst-"+client) })
					t.Run(client+" long job", func(t *testing.T) { c.longJob(t, p, "orders-long-"+client) })
				})
			}
			t.Run("Kafka to SQS", c.kafkaFeedsSQS)
			t.Run("SQS to Kafka", c.sqsFeedsKafka)
			if c.ca != "" {
				t.Run("access keys", c.accessKeys)
			}
		})
	}
}

func (c sqsCluster) kafkaFeedsSQS(t *testing.T) {
	const queue = "orders-from-kafka"
	c.run(t, "queue", "create", queue, "--partitions", "3")
	producer := c.endpoint(0, "producer").kafka(t,
		kgo.DefaultProduceTopic(queue), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	for value, want := range map[string]string{"grüße": "grüße {", "\x00\xff": "AP8= {"} {
		r := &kgo.Record{Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "from", Value: []byte("kafka")}}}
		need(t, producer.ProduceSync(t.Context(), r).FirstErr())
		got := c.call(t, 1, c.boto, "take", queue)
		if !strings.HasPrefix(got, want) || !strings.Contains(got, `"from": "kafka"`) {
			t.Errorf("%q arrived as %s", value, got)
		}
	}
	workers, jobs := c.startWorkers(t, 2, c.node, queue, "30"), jobsOf(60, 0)
	var records []*kgo.Record
	for _, job := range jobs {
		records = append(records, kgo.StringRecord(job))
	}
	need(t, producer.ProduceSync(t.Context(), records...).FirstErr())
	c.expectEachOnce(t, workers, queue, jobs)
	c.expectGroupReads(t, queue, slices.Concat([]string{"\x00\xff"}, jobs, []string{"grüße"}))
}

func (c sqsCluster) sqsFeedsKafka(t *testing.T) {
	const queue = "orders-from-sqs"
	jobs := jobsOf(30, 0)
	c.call(t, 0, c.boto, "create", queue, "30")
	c.call(t, 1, c.boto, append([]string{"send", queue}, jobs...)...)

	args := []string{"--bootstrap-server", c.brokers[2], "--topic", queue, "--group", queue,
		"--max-messages", strconv.Itoa(len(jobs)), "--formatter-property", "print.headers=true"}
	if c.ca != "" {
		args = append(args, c.admin...)
	}
	ctx, cancel := context.WithTimeout(t.Context(), sqsPatience)
	defer cancel()
	java := kafkaLibs(t).Program(ctx, t.TempDir(), "org.apache.kafka.tools.consumer.ConsoleShareConsumer", args...)
	out := standardOutput(t, java)
	var got []string
	for line := range strings.SplitSeq(out, "\n") {
		if headers, value, _ := strings.Cut(line, "\t"); strings.Contains(headers, "from:boto3") {
			got = append(got, value)
		}
	}
	if slices.Sort(got); !slices.Equal(got, jobs) {
		t.Fatalf("the share consumer printed:\n%s", out)
	}
	c.call(t, 0, c.boto, "await_empty", queue)
	c.expectGroupReads(t, queue, jobs)
}

// expectGroupReads compares the sorted values that a consumer group finds in a topic.
func (c sqsCluster) expectGroupReads(t *testing.T, topic string, want []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), sqsPatience)
	defer cancel()
	consumer := c.endpoint(1, "reader").kafka(t, kgo.ConsumeTopics(topic), kgo.ConsumerGroup(topic+"-readers"))
	var got []string
	for len(got) < len(want) {
		fetches := consumer.PollFetches(ctx)
		need(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("the group read %q", got)
	}
}

func (c sqsCluster) accessKeys(t *testing.T) {
	const queue = "orders-keys"
	c.run(t, "queue", "create", queue)
	refused := func(code string, variables ...string) {
		t.Helper()
		for node, p := range []sqsProgram{c.boto, c.node, c.node} {
			out, err := c.with(variables...).command(t, node, p, "send", queue, "job:0").CombinedOutput()
			if err == nil || !strings.Contains(string(out), code) {
				t.Errorf("node %d: want %s, got %v\n%s", node, code, err, out)
			}
		}
	}
	refused("SignatureDoesNotMatch", "AWS_SECRET_ACCESS_KEY=wrong")
	refused("AccessDenied", c.createKey(t, "reader")...)

	old, current := c.createKey(t, "writer"), c.createKey(t, "writer")
	c.with(old...).call(t, 0, c.boto, "send", queue, "job:0")
	c.run(t, "user", "key", "delete", strings.TrimPrefix(old[0], "AWS_ACCESS_KEY_ID="))
	refused("InvalidClientTokenId", old...)
	c.with(current...).call(t, 1, c.boto, "send", queue, "job:0")
	c.run(t, "user", "delete", "writer")
	refused("InvalidClientTokenId", current...)
}
