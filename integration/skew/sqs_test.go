//go:build skew

package skew

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ottla/integration/process"
)

func TestSQSServesAnEarlierQueueOnceTheUpgradeIsFinalized(t *testing.T) {
	old := past(t, firstWithQueues)
	now := present(t, old)
	address, err := process.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	n := newNode(t)
	n.HTTP = address
	n.start(old)
	n.pipe(old, "", "queue", "create", "jobs", "--partitions", "1")
	n.pipe(old, "finished\n", "produce", "jobs")
	n.pipe(old, "", "consume", "jobs", "--share", "--count", "1")
	n.pipe(old, "waiting\n", "produce", "jobs")
	n.stop()

	n.start(now)
	n.awaitClock()
	const receive = `{"QueueUrl":"jobs","WaitTimeSeconds":20,"VisibilityTimeout":600}`
	callSQS(t, address, "ReceiveMessage", receive, "ottla cluster finalize")
	callSQS(t, address, "CreateQueue", `{"QueueName":"new"}`, "ottla cluster finalize")
	n.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
	n.awaitLevel(now.level)

	callSQS(t, address, "ListQueues", `{}`, `/jobs"]`)
	callSQS(t, address, "ReceiveMessage", receive, `"Body":"waiting"`)
	callSQS(t, address, "SendMessage", `{"QueueUrl":"jobs","MessageBody":"sent"}`, "MessageId")
	if got := n.pipe(old, "", "consume", "jobs", "--share", "--count", "1"); !slices.Equal(got, []string{"sent"}) {
		t.Errorf("a share consumer gets %v, want the message that is not in flight", got)
	}
}

func callSQS(t *testing.T, address, action, parameters, want string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+address, strings.NewReader(parameters))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-amz-json-1.0")
	req.Header.Set("X-Amz-Target", "AmazonSQS."+action)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(body), want) {
		t.Fatalf("%s: %s (%v), want %s", action, body, err, want)
	}
}
