package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

type polledMessage struct{ Body, ReceiptHandle string }

// callJobs makes an SQS call on the queue jobs, and repeats it as an SDK would. It may run on any goroutine.
func (p *process) callJobs(t *testing.T, action, parameters string) []polledMessage {
	for attempt := 1; ; attempt++ {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+p.http,
			strings.NewReader(`{"QueueUrl":"jobs",`+parameters+`}`))
		if err != nil {
			panic(err)
		}
		req.Header.Set("X-Amz-Target", "AmazonSQS."+action)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Errorf("%s: %v", action, err)
			return nil
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode == http.StatusServiceUnavailable && attempt < 5 {
			continue
		}
		var result struct{ Messages []polledMessage }
		if err != nil || resp.StatusCode != http.StatusOK || json.Unmarshal(body, &result) != nil {
			t.Errorf("%s: %s, %.300s, %v", action, resp.Status, body, err)
		}
		return result.Messages
	}
}

// pollJobs makes n long polls while send runs, and returns their n different messages.
func (p *process) pollJobs(t *testing.T, n int, send func()) (handles map[string]string) {
	t.Helper()
	polls := make(chan []polledMessage, n)
	for range n {
		go func() { polls <- p.callJobs(t, "ReceiveMessage", `"WaitTimeSeconds":20,"VisibilityTimeout":3600`) }()
	}
	send()
	handles = map[string]string{}
	for range n {
		for _, m := range <-polls {
			handles[m.Body] = fmt.Sprintf(`"ReceiptHandle":%q`, m.ReceiptHandle)
		}
	}
	if len(handles) != n {
		t.Fatalf("%d polls got %d different messages", n, len(handles))
	}
	return handles
}

func TestSQSPollsReachAllLeadersAndHandlesOutliveThem(t *testing.T) {
	t.Parallel()
	const partitions, large = 6, 6 << 20 // larger than a frame between nodes
	c := startProcesses(t, bothRoles, bothRoles, bothRoles)
	first, second, victim := c.nodes[0], c.nodes[1], c.nodes[2]
	first.mustRun(t, "cluster", "health", "--wait", "1m")
	configs := map[string]*string{"max.message.bytes": new(fmt.Sprint(2 * large))}
	if _, err := first.node().admin(t).CreateTopic(t.Context(), partitions, 3, configs, "jobs"); err != nil {
		t.Fatal(err)
	}
	first.mustRun(t, "queue", "create", "jobs")
	first.mustRun(t, "cluster", "health", "--wait", "1m")
	producer := first.node().client(t, kgo.DefaultProduceTopic("jobs"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(2*large))

	handles := victim.pollJobs(t, partitions, func() {
		for i := range int32(partitions) {
			r := &kgo.Record{Partition: i, Value: fmt.Append(nil, i)}
			if i < 2 { // one of them is led by another node
				r.Value = bytes.Repeat(r.Value, large)
			}
			if err := producer.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				t.Error(err)
			}
		}
	})
	handles = first.pollJobs(t, partitions, func() {
		victim.Kill()
		for _, handle := range handles {
			second.callJobs(t, "ChangeMessageVisibility", handle+`,"VisibilityTimeout":0`)
		}
	})
	if handles[strings.Repeat("0", large)] == "" || handles[strings.Repeat("1", large)] == "" {
		t.Error("a large record has not arrived whole")
	}
	for _, handle := range handles {
		first.callJobs(t, "ChangeMessageVisibility", handle+`,"VisibilityTimeout":0`)
		second.callJobs(t, "DeleteMessage", handle)
	}
	if left := first.callJobs(t, "ReceiveMessage", `"MaxNumberOfMessages":10`); len(left) > 0 {
		t.Errorf("%d deleted messages came again", len(left))
	}
}
