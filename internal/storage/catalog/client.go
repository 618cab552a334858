package catalog

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/retry"
	"ottla/protocol"
)

const (
	// retryFor is how long a call is retried. It covers the election after a broker's failure.
	retryFor   = 30 * time.Second
	minBackoff = 5 * time.Millisecond
	maxBackoff = 500 * time.Millisecond
	// creationPause separates two attempts to create Topic.
	creationPause = time.Second
	// maxRereads bounds how often Describe starts again because objects were replaced between two pages.
	maxRereads = 10
)

// ClientOptions configure a Client. All but MayDiscard are required.
type ClientOptions struct {
	Broker  protocol.BrokerID // this broker
	Cluster Cluster
	Local   *Coordinator
	// Remote brings a request to another broker's Coordinator.Serve, and returns the response.
	Remote func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error)
	// CreateTopic asks the controller to create Topic, and calls done once, from any goroutine.
	CreateTopic func(done func(error))
	// MayDiscard reports whether all brokers know the operation Discard. nil means true.
	MayDiscard func() bool
}

// Client implements Service. It creates Topic for the first claim, and retries while a shard moves or
// loads. A change that it had to send twice may fail with errConflict although it took effect. It is
// safe for concurrent use, and has no goroutine.
type Client struct {
	o ClientOptions

	mu           sync.Mutex
	creating     bool
	nextCreation time.Time
	creationErr  error // of the latest attempt
}

// NewClient returns a client.
func NewClient(o ClientOptions) *Client { return &Client{o: o} }

// Do implements Service.
func (c *Client) Do(ctx context.Context, r Request) (Entry, error) {
	if err := r.checkSize(); err != nil {
		return Entry{}, err
	}
	if r.Op == Discard && c.o.MayDiscard != nil && !c.o.MayDiscard() {
		return Entry{}, conflict("it needs level 8 of the feature ottla.metadata")
	}
	for range maxRereads {
		first := c.retry(ctx, call{Request: r})
		if first.err != nil || r.Op == Describe && len(r.Ranges) > 0 {
			return first.entry, first.err
		}
		e, consistent, err := c.readRest(ctx, r.Partition, first)
		switch {
		case err != nil:
			return Entry{}, err
		case r.Op == Claim && e.Claim != first.entry.Claim: // perhaps by a duplicate of this claim
		case consistent:
			return e, nil
		}
	}
	return Entry{}, fmt.Errorf("the catalog entry of %s changed during each of %d attempts to read it",
		describePartition(r.Partition), maxRereads)
}

// readRest fetches the pages that follow p, and returns the entry as of the last one. Between two pages,
// Add and Trim do no harm. After any other change consistent is false.
func (c *Client) readRest(
	ctx context.Context, partition protocol.TopicIDPartition, p page,
) (e Entry, consistent bool, err error) {
	ranges, revision := p.entry.Ranges, p.revision
	for !p.last() {
		from := ranges[len(ranges)-1].Next
		if p = c.retry(ctx, call{Request: Request{Op: Describe, Partition: partition}, from: from}); p.err != nil {
			return Entry{}, false, p.err
		}
		if p.revision != revision {
			return p.entry, false, nil
		}
		ranges = append(ranges, p.entry.Ranges...)
	}
	e = p.entry
	if e.Ranges = dropFirst(ranges, endingBy(ranges, e.Start)); !e.complete() {
		return Entry{}, false, fmt.Errorf("%w: the objects of %s have a gap",
			errMalformed, describePartition(partition))
	}
	return e, true, nil
}

func (c *Client) retry(ctx context.Context, k call) page {
	deadline := time.Now().Add(retryFor)
	backoff := retry.Backoff{First: minBackoff, Max: maxBackoff}
	for {
		p := c.attempt(ctx, k)
		if !retriable(p.err) {
			return p
		}
		if time.Now().After(deadline) {
			return page{err: fmt.Errorf("the catalog is not available: %w", p.err)}
		}
		if !backoff.Wait(ctx) {
			return page{err: fmt.Errorf("the catalog is not available: %w: %w", p.err, ctx.Err())}
		}
	}
}

var errDisabled = errors.New(`tiered storage needs level 7 of the feature ottla.metadata: finalize the upgrade`)

func unavailable(format string, args ...any) page {
	return page{err: protocol.Errorf(kerr.CoordinatorNotAvailable, format, args...)}
}

func (c *Client) attempt(ctx context.Context, k call) page {
	if err := ctx.Err(); err != nil {
		return page{err: err}
	}
	shard, leader, exists := c.o.Cluster.Locate(k.Partition.ID)
	switch {
	case !exists && k.Op == Describe:
		return page{}
	case !exists && !c.o.Cluster.Enabled():
		return page{err: errDisabled}
	case !exists:
		if err := c.createTopic(); err != nil {
			return unavailable("cannot create the topic %s: %v", Topic, err)
		}
		return unavailable("the topic %s does not exist yet", Topic)
	case leader == protocol.NoBroker:
		return unavailable("%s-%d has no leader", Topic, shard)
	case leader != c.o.Broker:
		return c.callRemote(ctx, leader, shard, k)
	}
	var p page
	if err := c.o.Local.Write(ctx, shard, answer(k.Request, &p)); err != nil {
		return page{err: err}
	}
	p.entry.Ranges = p.entry.Ranges[endingBy(p.entry.Ranges, k.from):]
	return p
}

func (c *Client) callRemote(ctx context.Context, leader protocol.BrokerID, shard int32, k call) page {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	response, err := c.o.Remote(ctx, leader, k.encode())
	if err != nil {
		return unavailable("broker %d, the leader of %s-%d, does not answer: %v", leader, Topic, shard, err)
	}
	if len(response) == 0 {
		return unavailable("broker %d could not commit to %s-%d in time", leader, Topic, shard)
	}
	p, err := decodePage(response)
	if err == nil && !p.last() && p.entry.Ranges[len(p.entry.Ranges)-1].Next <= k.from {
		err = errMalformed
	}
	if err != nil {
		return page{err: fmt.Errorf("catalog response of broker %d: %w", leader, err)}
	}
	return p
}

// createTopic starts the creation of Topic, unless one is under way or has just ended. It returns the
// error of the previous attempt.
func (c *Client) createTopic() error {
	c.mu.Lock()
	start, err := !c.creating && !time.Now().Before(c.nextCreation), c.creationErr
	c.creating = c.creating || start
	c.mu.Unlock()
	if start {
		c.o.CreateTopic(func(err error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.creating, c.nextCreation, c.creationErr = false, time.Now().Add(creationPause), err
		})
	}
	return err
}
