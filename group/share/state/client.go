package state

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

const (
	// retryFor is how long an operation is retried. It covers the election after a broker's failure.
	retryFor   = 30 * time.Second
	minBackoff = 5 * time.Millisecond
	maxBackoff = 500 * time.Millisecond
	// creationPause separates two attempts to create Topic.
	creationPause = time.Second
)

// ClientOptions configure a Client. All are required.
type ClientOptions struct {
	Broker  protocol.BrokerID // this broker
	Cluster Cluster
	Local   *Coordinator
	Remote  Sender
	// CreateTopic asks the controller to create Topic, and calls done once, from any goroutine.
	CreateTopic func(done func(error))
	Logger      *slog.Logger
}

// Client reaches the share coordinator of any share partition, on this broker or another. It
// creates Topic on first use, and retries while a coordinator moves or loads. It is safe for
// concurrent use. Its errors carry a wire code (protocol.ErrorCode); COORDINATOR_NOT_AVAILABLE means
// that it gave up, and that the operation may or may not have happened.
type Client struct {
	o        ClientOptions
	remote   remote
	creating atomic.Bool
	lifetime context.Context
	stop     context.CancelFunc

	mu     sync.Mutex
	writes map[Key][]*write // the first of each is under way
}

// NewClient returns a client. It has no goroutine of its own.
func NewClient(o ClientOptions) *Client {
	c := &Client{o: o, writes: map[Key][]*write{}}
	c.remote = remote{sender: o.Remote, timeout: 2 * o.Local.o.WriteTimeout, brokers: map[protocol.BrokerID]*outbox{}}
	c.lifetime, c.stop = context.WithCancel(context.Background())
	return c
}

// Close ends all retries, and makes later operations fail.
func (c *Client) Close() { c.stop() }

// Initialize replaces the state of each share partition, and returns one error for each. A lower
// state epoch than the stored one gets FENCED_STATE_EPOCH. Repeating a call changes nothing: with the
// stored state epoch, the state is replaced only if the start offset is given and is a new one.
func (c *Client) Initialize(ctx context.Context, partitions []Initial) []error {
	ops := make([]operation, len(partitions))
	for i, p := range partitions {
		ops[i] = operation{
			kind: opInitialize, key: p.Key, epochs: Epochs{State: p.StateEpoch, Incarnation: newIncarnation()},
			Update: Update{StartOffset: p.StartOffset},
		}
	}
	return errorsOf(c.doAll(ctx, ops))
}

// newIncarnation cannot be guessed, because leaders seal the receipts of leases with it.
func newIncarnation() int64 {
	var b [8]byte
	rand.Read(b[:])
	return int64(binary.BigEndian.Uint64(b[:]) >> 1)
}

// Read returns a share partition's state to its leader, and fences all earlier leaders. It waits
// for the writes of the partition that this client has under way. It fails with FENCED_LEADER_EPOCH
// if there is a later leader, with UNKNOWN_TOPIC_OR_PARTITION, and with INVALID_REQUEST if the
// partition is not initialized.
func (c *Client) Read(ctx context.Context, key Key, leader protocol.LeaderEpoch) (Stored, error) {
	select {
	case <-c.drained(key):
		return c.read(ctx, key, leader)
	case <-ctx.Done():
		return Stored{}, gaveUp(ctx.Err())
	}
}

// read fetches one window after the other, and starts again if the state is reset in between.
func (c *Client) read(ctx context.Context, key Key, leader protocol.LeaderEpoch) (Stored, error) {
	var epochs Epochs
	p, writtenIn := newProgress(), protocol.NoLeaderEpoch
	for from := protocol.Offset(0); from != endOfOffsets; {
		op := operation{kind: opRead, key: key, epochs: Epochs{Leader: leader}, Update: Update{StartOffset: from}}
		res := c.doAll(ctx, []operation{op})[0]
		if res.err != nil {
			return Stored{}, res.err
		}
		if from > 0 && (res.epochs.State != epochs.State || res.epochs.Incarnation != epochs.Incarnation) {
			p, from = newProgress(), 0
			continue
		}
		w, err := decodeWindow(res.window)
		if err != nil || res.next <= from {
			return Stored{}, fmt.Errorf("read share partition %q: %w", key, errMalformed)
		}
		p.apply(Update{StartOffset: res.start})
		p.merge(w)
		epochs, from, writtenIn = res.epochs, res.next, res.writtenIn
	}
	return Stored{
		StateEpoch: epochs.State, Incarnation: epochs.Incarnation, StartOffset: p.start,
		Finished: new(p.finished), Pending: slices.Collect(p.pending.from(0)), WrittenIn: writtenIn,
	}, nil
}

// Summarize returns one summary for each key.
func (c *Client) Summarize(ctx context.Context, keys []Key) []Summary {
	summaries := make([]Summary, len(keys))
	for i, res := range c.doAll(ctx, operations(opSummarize, keys)) {
		err := res.err
		if err != nil {
			res = noState
		}
		summaries[i] = Summary{
			StateEpoch: res.epochs.State, LeaderEpoch: res.epochs.Leader, StartOffset: res.start,
			Finished: res.finished, Err: err,
		}
	}
	return summaries
}

// Delete removes the state of each share partition, and returns one error for each. It is not an
// error if there is no state.
func (c *Client) Delete(ctx context.Context, keys []Key) []error {
	return errorsOf(c.doAll(ctx, operations(opDelete, keys)))
}

func operations(kind operationKind, keys []Key) []operation {
	ops := make([]operation, len(keys))
	for i, key := range keys {
		ops[i] = operation{kind: kind, key: key}
	}
	return ops
}

func errorsOf(results []result) []error {
	errs := make([]error, len(results))
	for i := range results {
		errs[i] = results[i].err
	}
	return errs
}

// doAll runs operations side by side, and waits for their results or the end of ctx.
func (c *Client) doAll(ctx context.Context, ops []operation) []result {
	answers, deadline := make([]chan result, len(ops)), time.Now().Add(retryFor)
	for i := range ops {
		answers[i] = make(chan result, 1)
		c.start(&call{ctx: ctx, op: &ops[i], deadline: deadline, done: func(res result) { answers[i] <- res }})
	}
	results := make([]result, len(ops))
	for i := range results {
		select {
		case results[i] = <-answers[i]:
		case <-ctx.Done():
			results[i].err = gaveUp(ctx.Err())
			if len(answers[i]) > 0 {
				results[i] = <-answers[i]
			}
		}
	}
	return results
}

func gaveUp(cause error) error {
	return protocol.Errorf(kerr.CoordinatorNotAvailable, "the share coordinator is not available: %v", cause)
}

// call is an operation with its retries. done is called once, possibly before start returns.
type call struct {
	ctx      context.Context
	op       *operation
	deadline time.Time
	backoff  time.Duration
	done     func(result)
}

func (c *Client) start(k *call) {
	if err := k.op.validate(); err != nil {
		k.done(result{err: err})
		return
	}
	c.attempt(k)
}

var (
	errDisabled = protocol.Errorf(kerr.UnsupportedVersion,
		"share groups are not enabled: finalize the feature share.version")
	errNoTopic = protocol.Errorf(kerr.CoordinatorNotAvailable, "the topic %s does not exist yet", Topic)
)

func (c *Client) attempt(k *call) {
	if err := errors.Join(k.ctx.Err(), c.lifetime.Err()); err != nil {
		k.done(result{err: gaveUp(err)})
		return
	}
	finish := func(res result) { c.finish(k, res) }
	enabled := c.o.Cluster.Enabled()
	switch id, leader, exists := k.op.locate(c.o.Cluster); {
	case k.op.kind == opList && !exists:
		k.done(result{err: errNoTopic})
	case !enabled && k.op.kind != opSummarize && k.op.kind != opDelete:
		k.done(result{err: errDisabled})
	case !enabled && !exists:
		k.done(noState)
	case !exists:
		c.createTopic()
		finish(result{err: errNoTopic})
	case leader == protocol.NoBroker:
		finish(result{err: protocol.Errorf(kerr.CoordinatorNotAvailable, "%s-%d has no leader", Topic, id)})
	case leader == c.o.Broker:
		c.o.Local.submit(id, k.op, finish)
	default:
		c.remote.submit(leader, k.op, finish)
	}
}

// finish ends a call or schedules its next attempt.
func (c *Client) finish(k *call, res result) {
	switch {
	case res.err == nil || !c.retriable(k.op, res.err):
		k.done(res)
	case time.Now().After(k.deadline):
		k.done(result{err: gaveUp(res.err)})
	default:
		k.backoff = min(max(2*k.backoff, minBackoff), maxBackoff)
		time.AfterFunc(k.backoff, func() { c.attempt(k) })
	}
}

func (c *Client) retriable(op *operation, err error) bool {
	switch protocol.ErrorCode(err) {
	case kerr.NotCoordinator.Code, kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code:
		return true
	case kerr.UnknownTopicOrPartition.Code: // the coordinator's metadata may be behind this broker's
		return c.o.Cluster.HasPartition(op.key.TopicID, op.key.Partition)
	}
	return false
}

// createTopic starts the creation of Topic, unless one is under way or has just ended.
func (c *Client) createTopic() {
	if c.creating.Swap(true) {
		return
	}
	c.o.CreateTopic(func(err error) {
		if err != nil {
			c.o.Logger.Warn("cannot create internal topic", slog.String("topic", Topic), slog.Any("error", err))
		}
		time.AfterFunc(creationPause, func() { c.creating.Store(false) })
	})
}
