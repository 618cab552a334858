//go:build soak

package soak

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/twmb/franz-go/pkg/kgo"
)

// queues is what the clients of the queues need.
type queues struct {
	pushed               chan string // the bodies that the push endpoint has accepted
	accessKey, secretKey string
}

func (s *soak) createQueues() {
	s.pushed = make(chan string, 1000)
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || rand.N(10) == 0 {
			w.WriteHeader(http.StatusUnprocessableEntity)
			return
		}
		select {
		case s.pushed <- string(body):
		case <-r.Context().Done():
		}
	}))
	s.Cleanup(endpoint.Close)
	s.Ottla("config", "set", "cluster", "ottla.push.allow="+endpoint.Listener.Addr().String())
	s.Ottla("queue", "create", "hooks", "--push", endpoint.URL, "--push-timeout", "5s", "--max-deliveries", "20")
	s.Ottla("queue", "create", "jobs", "--order", "key", "--delay", "--priority", "--retention", "until-finished",
		"--max-deliveries", "20")
	for _, variable := range strings.Fields(s.Ottla("user", "key", "admin")) {
		if key, ok := strings.CutPrefix(variable, "AWS_ACCESS_KEY_ID="); ok {
			s.accessKey = key
		} else if key, ok := strings.CutPrefix(variable, "AWS_SECRET_ACCESS_KEY="); ok {
			s.secretKey = key
		}
	}
	must(s.T, s.retry(func(ctx context.Context) error {
		_, err := s.sqs(ctx, "CreateQueue", "messages.fifo", object{
			"Attributes": object{"FifoQueue": "true", "MessageRetentionPeriod": "300"},
		})
		return err
	}))
	// The SQS API keeps records for half a day longer than the queue's period, for the sake of leases.
	s.Ottla("topic", "alter", "messages.fifo", "--set", fmt.Sprint("retention.ms=", retention.Milliseconds()), "--yes")
}

func (s *soak) startJobs() {
	s.repeat("share", 2*time.Second, s.shareJobs)
	s.repeat("push", 3*time.Second, s.pushJobs)
	s.repeat("sqs", 3*time.Second, s.sqsJobs)
}

// deliver sends ten jobs, and receives until each acknowledged one has arrived. Queues deliver at least
// once, so a job may arrive again, also in a later round.
func (s *soak) deliver(ctx context.Context, name string,
	send func(job string) error, receive func(context.Context) ([]string, error),
) error {
	var sendErr error
	awaited := map[string]bool{}
	for i := 0; i < 10 && sendErr == nil; i++ {
		job := fmt.Sprintf("%s-%d", name, i)
		if sendErr = send(job); sendErr == nil {
			awaited[job] = true
		}
	}
	for len(awaited) > 0 {
		jobs, err := receive(ctx)
		for _, job := range jobs {
			delete(awaited, job)
		}
		if err != nil && !sleep(ctx, time.Second) {
			s.fail("acknowledged jobs were not delivered: %v: %v", awaited, err)
			return err
		}
	}
	return sendErr
}

// shareJobs is the life of a share consumer, which releases some of its jobs.
func (s *soak) shareJobs(ctx context.Context, name string) error {
	return s.withClient(name, func(client *kgo.Client) error {
		return s.deliver(ctx, name, func(job string) error {
			r := kgo.KeyStringRecord(job, job)
			r.Headers = []kgo.RecordHeader{
				{Key: "ottla.delay.ms", Value: fmt.Append(nil, rand.N(2000))},
				{Key: "ottla.priority", Value: fmt.Append(nil, rand.N(10))},
			}
			return client.ProduceSync(ctx, r).FirstErr()
		}, func(ctx context.Context) (jobs []string, _ error) {
			fetches := client.PollFetches(ctx)
			fetches.EachRecord(func(r *kgo.Record) {
				if rand.N(10) == 0 {
					r.Ack(kgo.AckRelease)
					return
				}
				r.Ack(kgo.AckAccept)
				jobs = append(jobs, string(r.Value))
			})
			return jobs, fetches.Err()
		})
	}, kgo.ShareGroup("jobs"), kgo.ConsumeTopics("jobs"), kgo.DefaultProduceTopic("jobs"))
}

// pushJobs writes over REST to a queue that pushes.
func (s *soak) pushJobs(ctx context.Context, name string) error {
	return s.deliver(ctx, name, func(job string) error {
		_, err := call(ctx, "POST", s.url("/rest/topics/hooks/records?key="+job), "text/plain", job)
		return err
	}, func(ctx context.Context) ([]string, error) {
		select {
		case job := <-s.pushed:
			return []string{job}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
}

func (s *soak) sqsJobs(ctx context.Context, name string) error {
	const queue = "messages.fifo"
	return s.deliver(ctx, name, func(job string) error {
		_, err := s.sqs(ctx, "SendMessage", queue, object{
			"MessageBody": job, "MessageGroupId": name, "MessageDeduplicationId": job,
		})
		return err
	}, func(ctx context.Context) (jobs []string, _ error) {
		messages, err := s.sqs(ctx, "ReceiveMessage", queue, object{"MaxNumberOfMessages": 10, "WaitTimeSeconds": 5})
		for _, m := range messages {
			jobs = append(jobs, m.Body)
			_, deleteErr := s.sqs(ctx, "DeleteMessage", queue, object{"ReceiptHandle": m.ReceiptHandle})
			err = errors.Join(err, deleteErr)
		}
		return jobs, err
	})
}

type object = map[string]any

type sqsMessage struct{ Body, ReceiptHandle string }

// sqs sends a signed request about a queue to any node, and returns the messages of the response.
func (s *soak) sqs(ctx context.Context, action, queue string, fields object) ([]sqsMessage, error) {
	if action == "CreateQueue" {
		fields["QueueName"] = queue
	} else {
		fields["QueueUrl"] = s.url("/000000000000/" + queue)
	}
	body, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, "POST", s.url("/"), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-amz-json-1.0")
	req.Header.Set("X-Amz-Target", "AmazonSQS."+action)
	req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256(body)))
	body, err = send(signer.SignV4WithServiceType(*req, s.accessKey, s.secretKey, "", "us-east-1", "sqs"))
	if err != nil {
		return nil, err
	}
	var resp struct{ Messages []sqsMessage }
	err = json.Unmarshal(body, &resp)
	return resp.Messages, err
}
