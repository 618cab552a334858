package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// sqsRequestFormat has a signature of the right form, which neither server checks.
const sqsRequestFormat = "POST / HTTP/1.1\r\nHost: %s\r\nX-Amz-Target: AmazonSQS.%s\r\n" +
	"Content-Type: application/x-amz-json-1.0\r\nX-Amz-Date: 20260101T000000Z\r\n" +
	"Authorization: AWS4-HMAC-SHA256 Credential=bench/20260101/us-east-1/sqs/aws4_request, " +
	"SignedHeaders=content-type;host;x-amz-date;x-amz-target, Signature=%064d\r\nContent-Length: %d\r\n\r\n%s"

var sqsBody = strings.Repeat("x", queueRecordBytes)

type sqsRequest struct {
	sqsEntry
	QueueName           string     `json:",omitempty"`
	QueueURL            string     `json:"QueueUrl,omitempty"`
	Entries             []sqsEntry `json:",omitempty"`
	MaxNumberOfMessages int        `json:",omitempty"`
	WaitTimeSeconds     int        `json:",omitempty"`
}

type sqsEntry struct {
	ID            string `json:"Id,omitempty"`
	MessageBody   string `json:",omitempty"`
	ReceiptHandle string `json:",omitempty"`
}

type sqsResponse struct {
	QueueURL string `json:"QueueUrl"`
	Messages []sqsEntry
	Failed   []struct{}
}

// sqsClient is one connection to a queue. It never retries, and leaves more of the machine to the server than
// an SDK would.
type sqsClient struct {
	net.Conn
	responses         *bufio.Reader
	address, queueURL string
}

func dialSQS(ctx context.Context, address, queueURL string) (*sqsClient, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &sqsClient{conn, bufio.NewReader(conn), address, queueURL}, conn.SetDeadline(time.Now().Add(2 * time.Minute))
}

// createSQSQueue returns a client of a new queue with default attributes.
func createSQSQueue(ctx context.Context, address, name string) (*sqsClient, error) {
	c, err := dialSQS(ctx, address, "")
	if err != nil {
		return nil, err
	}
	created, err := c.call("CreateQueue", sqsRequest{QueueName: name})
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	c.queueURL = created.QueueURL
	return c, nil
}

func (c *sqsClient) call(action string, r sqsRequest) (decoded sqsResponse, _ error) {
	r.QueueURL = c.queueURL
	body, err := json.Marshal(r)
	if err != nil {
		return decoded, err
	}
	if _, err := fmt.Fprintf(c, sqsRequestFormat, c.address, action, 0, len(body), body); err != nil {
		return decoded, fmt.Errorf("%s: %w", action, err)
	}
	resp, err := http.ReadResponse(c.responses, nil)
	if err != nil {
		return decoded, fmt.Errorf("%s: %w", action, err)
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err == nil && len(body) > 0 {
		err = json.Unmarshal(body, &decoded)
	}
	if resp.StatusCode != http.StatusOK || len(decoded.Failed) > 0 {
		err = fmt.Errorf("%s: %s: %s", action, resp.Status, body)
	}
	return decoded, err
}

// callFor makes one call for the entries, with the action's batch form if there are several.
func (c *sqsClient) callFor(action string, entries []sqsEntry) (err error) {
	if len(entries) == 1 {
		_, err = c.call(action, sqsRequest{sqsEntry: entries[0]})
		return err
	}
	for i := range entries {
		entries[i].ID = strconv.Itoa(i)
	}
	_, err = c.call(action+"Batch", sqsRequest{Entries: entries})
	return err
}

// cycle sends n messages, and then receives and deletes as many.
func (c *sqsClient) cycle(n int) error {
	if err := c.callFor("SendMessage", slices.Repeat([]sqsEntry{{MessageBody: sqsBody}}, n)); err != nil {
		return err
	}
	for n > 0 {
		messages, err := c.longPoll(n)
		if err != nil {
			return err
		}
		if len(messages) == 0 {
			return errors.New("a long poll came back empty although the queue has messages")
		}
		if err := c.callFor("DeleteMessage", messages); err != nil {
			return err
		}
		n -= len(messages)
	}
	return nil
}

func (c *sqsClient) longPoll(most int) ([]sqsEntry, error) {
	received, err := c.call("ReceiveMessage", sqsRequest{MaxNumberOfMessages: most, WaitTimeSeconds: 20})
	return received.Messages, err
}
