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
	// QuotaBurst is how much of its quota's time an idle user can use without being throttled.
	QuotaBurst time.Duration

	producers producerPool
	throttles throttles
	suspects  suspectTable
}

// Client has the connections of one user. It is safe for concurrent use.
type Client struct {
	*kgo.Client
	cluster   *Cluster
	user      audit.Client
	throttled *lastThrottles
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
	throttled := new(lastThrottles)
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.Dialer(dial), kgo.ClientID(clientID),
		kgo.DisableClientMetrics(), kgo.MetadataMinAge(backoff), kgo.RequestTimeoutOverhead(5*time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return backoff }), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.WithHooks(throttled))
	return &Client{cl, c, user, throttled}, err
}

// stateOf fails for a partition without a leader.
func (c *Client) stateOf(p Partition) (*image.Partition, error) {
	t := c.cluster.Image().TopicByID(p.ID)
	switch {
	case t == nil || t.Name != p.Topic:
		return nil, ErrDeleted
	case t.Partitions[p.Index].Leader == protocol.NoBroker:
		return nil, protocol.Errorf(kerr.LeaderNotAvailable, "the partition has no leader")
	}
	return &t.Partitions[p.Index], nil
}

func (c *Client) leaderOf(p Partition) (protocol.BrokerID, error) {
	state, err := c.stateOf(p)
	if err != nil {
		return protocol.NoBroker, err
	}
	return state.Leader, nil
}

// silenceError says that a broker has not answered. It is retriable.
type silenceError struct {
	broker    protocol.BrokerID
	notSent   bool
	throttled bool
}

func (e silenceError) Error() string {
	if e.throttled {
		return fmt.Sprintf("%v, so node %d has not answered in time", ErrThrottled, e.broker)
	}
	return fmt.Sprintf("node %d does not answer (see `ottla cluster health`)", e.broker)
}

func (silenceError) Unwrap() error { return kerr.NetworkException }

// ask sends a request to one broker, once.
func (c *Client) ask(ctx context.Context, broker protocol.BrokerID, req kmsg.Request) (kmsg.Response, error) {
	attempt, cancel := c.cluster.UntilFenced(ctx, broker)
	defer cancel()
	resp, err := c.Broker(int(broker)).Request(attempt, req)
	if _, hasCode := errors.AsType[*kerr.Error](err); err == nil || hasCode {
		return resp, err
	}
	c.ForceMetadataRefresh() // the broker may have another address
	return nil, silenceError{broker, isNotSent(err), ctx.Err() != nil && c.throttled.lately(broker)}
}

// UntilFenced returns a context that ends soon after a broker is fenced. Otherwise, the requests for a silent broker
// would each wait for a new connection, one after the other, and miss the new leader.
func (c *Cluster) UntilFenced(ctx context.Context, id protocol.BrokerID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	watch := time.AfterFunc(time.Second, func() {
		for retry.Sleep(ctx, backoff) {
			if b := c.Image().Broker(id); b == nil || b.Fenced {
				cancel()
			}
		}
	})
	return ctx, func() {
		watch.Stop()
		cancel()
	}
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

// graver returns the first of two errors, unless only that one is retriable. Either may be nil.
func graver(a, b error) error {
	if a == nil || (b != nil && kerr.IsRetriable(a) && !kerr.IsRetriable(b)) {
		return b
	}
	return a
}
