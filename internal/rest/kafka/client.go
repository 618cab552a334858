// Package kafka produces and consumes for the users of the REST API. It sends Kafka's requests in a user's name, so the
// brokers apply their ACLs, quotas and rules. ../DESIGN.md says why it uses only the connections of franz-go.
package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/audit"
)

const (
	clientID = "ottla-rest"
	backoff  = 100 * time.Millisecond
)

// ErrDeleted says that a partition's topic no longer exists, although another may have its name.
var ErrDeleted = errors.New("the topic was deleted")

// Dial connects to a broker as a user.
type Dial = func(ctx context.Context, address string, user audit.Client) (net.Conn, error)

// Cluster is what all Clients of a node share.
type Cluster struct {
	Image func() *image.Image // without the trash
	Seeds func() []string
	Dial  Dial

	producers producerPool
	throttles throttles
}

// Client has the connections of one user. It is safe for concurrent use.
type Client struct {
	*kgo.Client
	cluster *Cluster
	user    protocol.Principal
}

// Connect returns a Client, which the caller must close.
func (c *Cluster) Connect(user audit.Client) (*Client, error) {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		conn, err := c.Dial(ctx, address, user)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
		}
		return conn, nil
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.Dialer(dial), kgo.ClientID(clientID),
		kgo.DisableClientMetrics(), kgo.MetadataMinAge(backoff), kgo.RequestTimeoutOverhead(5*time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return backoff }), kgo.ProducerBatchCompression(kgo.NoCompression()))
	return &Client{cl, c, user.Principal}, err
}

// Partition is a partition of one incarnation of a topic.
type Partition struct {
	Topic string
	ID    protocol.TopicID
	Index int32
}

// PartitionOf names a partition that t has.
func PartitionOf(t *image.Topic, index int32) Partition { return Partition{t.Name, t.ID, index} }

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Index) }

func (c *Client) leaderOf(p Partition) (protocol.BrokerID, error) {
	t := c.cluster.Image().TopicByID(p.ID)
	switch {
	case t == nil || t.Name != p.Topic:
		return protocol.NoBroker, ErrDeleted
	case t.Partitions[p.Index].Leader == protocol.NoBroker:
		return protocol.NoBroker, protocol.Errorf(kerr.LeaderNotAvailable, "the partition has no leader")
	}
	return t.Partitions[p.Index].Leader, nil
}

// silenceError says that a broker has not answered. It is retriable.
type silenceError struct {
	broker  protocol.BrokerID
	notSent bool
}

func (e silenceError) Error() string {
	return fmt.Sprintf("node %d does not answer (see `ottla cluster health`)", e.broker)
}

func (silenceError) Unwrap() error { return kerr.NetworkException }

// ask sends a request to one broker, once.
func (c *Client) ask(ctx context.Context, broker protocol.BrokerID, req kmsg.Request) (kmsg.Response, error) {
	resp, err := c.Broker(int(broker)).Request(ctx, req)
	if _, hasCode := errors.AsType[*kerr.Error](err); err == nil || hasCode {
		return resp, err
	}
	c.ForceMetadataRefresh() // the broker may have another address
	return nil, silenceError{broker, isNotSent(err)}
}

func isNotSent(err error) bool {
	silence, _ := errors.AsType[silenceError](err)
	op, _ := errors.AsType[*net.OpError](err)
	return silence.notSent || (op != nil && op.Op == "dial")
}

// Local is this node, for requests that any broker answers. It repeats one whose connection breaks.
func (c *Client) Local() kmsg.Requestor { return localBroker{c.SeedBrokers()[0]} }

type localBroker struct{ *kgo.Broker }

func (b localBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return b.RetriableRequest(ctx, req)
}

// retrying calls attempt until it returns no retriable error, or ctx ends.
func retrying(ctx context.Context, attempt func() error) error {
	err := attempt()
	for kerr.IsRetriable(err) && retry.Sleep(ctx, backoff) {
		next := attempt()
		if next != nil && ctx.Err() != nil {
			break // the attempt before has the better cause
		}
		err = next
	}
	return err
}

// The timestamps that stand for the ends of a partition in ListOffset.
const (
	End   = -1
	Start = -2
)

// Isolation says whether a client sees the records of open and aborted transactions.
type Isolation int8

// The isolation levels, as in the protocol.
const (
	ReadUncommitted Isolation = iota
	ReadCommitted
)

// ListOffset returns the offset of the first record at or after a time, or else the partition's end.
func (c *Client) ListOffset(ctx context.Context, p Partition, timestampMs int64, level Isolation) (int64, error) {
	var offset int64
	if timestampMs >= 0 { // the end comes first, so that no record is skipped that arrives in between
		end, err := c.ListOffset(ctx, p, End, level)
		if err != nil {
			return 0, err
		}
		offset = end
	}
	err := retrying(ctx, func() error {
		leader, err := c.leaderOf(p)
		if err != nil {
			return err
		}
		req, asked := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
		req.IsolationLevel, asked.Partition, asked.Timestamp = int8(level), p.Index, timestampMs
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.Topic}}
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, asked)
		resp, err := c.ask(ctx, leader, req)
		if err != nil {
			return err
		}
		answer := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		if answer.ErrorCode == 0 && answer.Offset >= 0 {
			offset = answer.Offset
		}
		return kerr.ErrorForCode(answer.ErrorCode)
	})
	if err != nil {
		return 0, fmt.Errorf("cannot list the offsets of partition %s: %w", p, err)
	}
	return offset, nil
}
