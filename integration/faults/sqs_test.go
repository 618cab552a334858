//go:build faults

package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"ottla/integration/faults/history"
)

const (
	visibilitySeconds = 4
	abandonedJob      = "abandoned" // left to its visibility timeout at its first delivery
)

var errSQSRefusal = errors.New("the request was refused")

type sqsFields = map[string]any

// sqsLoad is a messageLoad whose senders and workers send each request to a random node.
type sqsLoad struct {
	*messageLoad
	http        http.Client
	url         string
	receiving   atomic.Pointer[node] // has answered the last receive
	stopWorkers func()
}

func sqsNodesKilled(c *cluster) {
	standard, fifo := c.sqsLoad("jobs"), c.sqsLoad("jobs.fifo")
	standard.startSenders(standard.sendDelayed, flakyJob, abandonedJob)
	fifo.startSenders(fifo.sendRepeatedly, flakyJob, abandonedJob)
	killInTurn([]*messageLoad{standard.messageLoad, fifo.messageLoad},
		fifo.leaderOfJobs, fifo.receiving.Load, standard.leaderOfJobs, fifo.stateCoordinator)
	for _, m := range fifo.history.Sent[:50] { // their leaders have changed since
		if time.Since(time.Unix(0, m.Due)) < 3*time.Minute {
			fifo.sendRepeatedly(&history.Message{Key: m.Key, Value: m.Value})
		}
	}
	standard.judge(standard.stopWorkers)
	fifo.judge(fifo.stopWorkers)
}

func (c *cluster) sqsLoad(queue string) *sqsLoad {
	c.Helper()
	rules := history.Messages{Lock: visibilitySeconds * time.Second, KeyOrder: strings.HasSuffix(queue, ".fifo")}
	l := &sqsLoad{messageLoad: c.messageLoad(queue, rules)}
	l.http.Transport = &http.Transport{MaxIdleConnsPerHost: 16}
	c.Cleanup(l.http.CloseIdleConnections)
	attributes := sqsFields{"VisibilityTimeout": fmt.Sprint(visibilitySeconds)}
	if rules.KeyOrder {
		attributes["FifoQueue"] = "true"
		attributes["DeduplicationScope"] = "messageGroup" // the topic has several partitions
	}
	var created struct{ QueueURL string }
	c.must(l.retry("CreateQueue", sqsFields{"QueueName": queue, "Attributes": attributes}, &created), "create %s", queue)
	for _, n := range c.nodes {
		c.must(poll("the queue", func() bool {
			return l.call(n, "GetQueueUrl", sqsFields{"QueueName": queue}, new(any)) == nil
		}), "node %d", n.number)
	}
	l.url = created.QueueURL
	l.stopWorkers = l.inLoops(8, func(int) { l.work() })
	return l
}

func (l *sqsLoad) anyNode() *node { return l.nodes[rand.N(len(l.nodes))] }

func (l *sqsLoad) call(n *node, action string, in sqsFields, out any) error {
	if l.url != "" {
		in["QueueUrl"] = l.url
	}
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(l.Context(), patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+n.http, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-amz-json-1.0")
	req.Header.Set("X-Amz-Target", "AmazonSQS."+action)
	resp, err := l.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch body, err = io.ReadAll(resp.Body); {
	case err != nil:
		return err
	case resp.StatusCode/100 == 4:
		return fmt.Errorf("%s: %w: %s", action, errSQSRefusal, body)
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("%s: %s: %s", action, resp.Status, body)
	}
	return json.Unmarshal(body, out)
}

// retry repeats a call after the errors that an SDK retries.
func (l *sqsLoad) retry(action string, in sqsFields, out any) (err error) {
	timeout := poll(action, func() bool {
		err = l.call(l.anyNode(), action, in, out)
		return err == nil || errors.Is(err, errSQSRefusal) || l.Context().Err() != nil
	})
	return errors.Join(timeout, err)
}

// sendDelayed tries once, because a standard queue would keep a second copy.
func (l *sqsLoad) sendDelayed(m *history.Message) {
	delay := max(rand.N(20)-16, 0)
	m.Due = time.Now().Add(time.Duration(delay) * time.Second).UnixNano()
	err := l.call(l.anyNode(), "SendMessage", sqsFields{"MessageBody": m.Value, "DelaySeconds": delay}, new(any))
	if m.Confirmed = err == nil; errors.Is(err, errSQSRefusal) {
		l.Error(err)
	}
}

// sendRepeatedly sends until it succeeds, and sometimes again.
func (l *sqsLoad) sendRepeatedly(m *history.Message) {
	in := sqsFields{"MessageBody": m.Value, "MessageGroupId": m.Key, "MessageDeduplicationId": strings.Fields(m.Value)[1]}
	for m.Due = time.Now().UnixNano(); !m.Confirmed || rand.N(10) == 0; m.Confirmed = true {
		if err := l.retry("SendMessage", in, new(any)); err != nil {
			l.Error(err)
			return
		}
	}
}

// work handles one response in order. After a message that it has not deleted, it leaves that group's others alone.
func (l *sqsLoad) work() {
	var out struct {
		Messages []struct {
			MessageID, ReceiptHandle, Body string
			Attributes                     struct {
				Count int16  `json:"ApproximateReceiveCount,string"`
				Group string `json:"MessageGroupId"`
			}
		}
	}
	n, asked := l.anyNode(), time.Now().UnixNano()
	in := sqsFields{"MaxNumberOfMessages": 10, "WaitTimeSeconds": 1, "MessageSystemAttributeNames": []string{"All"}}
	if err := l.call(n, "ReceiveMessage", in, &out); err != nil {
		if errors.Is(err, errSQSRefusal) {
			l.Error(err)
		}
		elapse(20 * time.Millisecond)
		return
	}
	received, response, stuck := time.Now().UnixNano(), l.responses.Add(1), map[string]bool{}
	l.receiving.Store(n)
	elapse(rand.N(100 * time.Millisecond)) // so that kills find messages in flight
	for i, m := range out.Messages {
		d := history.Delivery{Offset: int64(i), Value: m.Body, Count: m.Attributes.Count, Asked: asked, Received: received}
		if !stuck[m.Attributes.Group] && (d.Count > 1 || !strings.HasPrefix(m.Body, abandonedJob)) {
			l.finish(&d, m.ReceiptHandle)
		}
		stuck[m.Attributes.Group] = l.history.KeyOrder && (d.Ack != history.Accept || d.Outcome != history.OK)
		l.record(history.Reception{Delivery: d, ID: m.MessageID, Response: response})
	}
}

// finish deletes or releases a message. After an error the outcome is unknown, since an earlier try may have worked.
func (l *sqsLoad) finish(d *history.Delivery, handle string) {
	action, in := "DeleteMessage", sqsFields{"ReceiptHandle": handle}
	if d.Ack, d.Sent = ackFor(*d), time.Now().UnixNano(); d.Ack == history.Release {
		action, in["VisibilityTimeout"] = "ChangeMessageVisibility", 0
	}
	err := l.retry(action, in, new(any))
	switch d.Answered = time.Now().UnixNano(); {
	case err == nil:
		d.Outcome = history.OK
	case d.Ack == history.Accept && errors.Is(err, errSQSRefusal) && d.Answered < d.Asked+int64(l.history.Lock):
		l.Errorf("a receipt handle failed within its visibility timeout: %v", err)
	}
}
