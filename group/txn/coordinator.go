package txn

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/internal/budget"
	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
)

// Topic is the internal topic that transactional ids live in.
const Topic = "__transaction_state"

// offsetsTopic is where groups keep the offsets that a transaction commits.
const offsetsTopic = "__consumer_offsets"

// Options of a Coordinator. Settings, Cluster and Logger are needed.
type Options struct {
	Settings Settings
	Cluster  Cluster
	Logger   *slog.Logger
	Metrics  *Metrics // nil: shown nowhere
	RunFlush func()   // see runtime.Options
	// MaxBytes returns ottla.transactional.ids.max.bytes. nil: there is no limit.
	MaxBytes func() int64
	// MaxWrite returns the most bytes of a transaction's record. nil: runtime.DefaultMaxBatch.
	MaxWrite func() int
	// Retired reports whether a producer id is to be replaced when its producer next starts. nil: none is.
	Retired func(protocol.ProducerID) bool
}

// Coordinator answers for the transactional ids of the partitions of __transaction_state that this broker leads.
// Its methods are safe for concurrent use and never wait, but for Close and AwaitRecentCommits.
type Coordinator struct {
	Options
	runtime *runtime.Runtime[*Shard]
	shards  shards // the runtime; in tests a bench where time and commits are set by hand
	markers *markers
	budget  *budget.Budget // nil without MaxBytes
	hold    commitHold

	mu     sync.Mutex // held while the runtime is told of a leadership, so that no machine is made with the epoch of another
	epochs map[int32]protocol.LeaderEpoch
	newest map[int32]protocol.LeaderEpoch // that the leaderships have come to
}

// shards is what answers come from; see runtime.Runtime.
type shards interface {
	Write(shard int32, decide func(*Shard, time.Time) runtime.Effects, failed func(error))
	Read(shard int32, read func(*Shard, protocol.Offset, time.Time), failed func(error))
	ReadAll(read func(int32, *Shard, protocol.Offset, time.Time), done func(error))
}

// New starts a coordinator that leads nothing; Close ends its goroutines.
func New(o Options) *Coordinator {
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	c := &Coordinator{Options: o, epochs: map[int32]protocol.LeaderEpoch{}, newest: map[int32]protocol.LeaderEpoch{}}
	if o.MaxBytes != nil {
		c.budget = newBudget(o)
	}
	c.markers = &markers{cluster: o.Cluster, logger: o.Logger, metrics: o.Metrics, told: c.told, out: map[protocol.BrokerID]*outgoing{}}
	c.runtime = runtime.New(runtime.Options[*Shard]{
		Topic:      Topic,
		NewMachine: c.newShard,
		Logger:     o.Logger,
		Metrics:    o.Metrics.Metrics,
		RunFlush:   o.RunFlush,
		MaxWrite:   o.MaxWrite,
	})
	c.shards = c.runtime
	return c
}

// newShard makes the machine of the newest leadership. Another one's is dropped before it does anything.
func (c *Coordinator) newShard(shard int32, t *timeline.Timeline) *Shard {
	s := newShard(c.Settings, c.shell(shard), t)
	s.account = c.budget.Open()
	c.mu.Lock()
	defer c.mu.Unlock()
	s.epoch = c.epochs[shard]
	return s
}

func (c *Coordinator) shell(shard int32) shell {
	return shell{
		begin: func(e *ending) {
			e.shard = shard
			c.markers.write(e)
		},
		version: c.Cluster.Version,
		aborted: func(id string, t *transaction, err error) {
			attrs := []any{slog.String("transactional_id", protocol.Printable(id)), slog.Int64("producer_id", int64(t.producer)), slog.Int("timeout_ms", int(t.timeoutMs))}
			if err != nil {
				c.Logger.Warn("cannot abort timed-out transaction: retrying", append(attrs, slog.Any("error", err))...)
				return
			}
			c.Metrics.timedOut.Inc()
			c.Logger.Info("aborted transaction that exceeded its transaction.timeout.ms", attrs...)
		},
	}
}

// told has it written that the partitions of a transaction have been told of its end.
func (c *Coordinator) told(e *ending) {
	c.shards.Write(e.shard, func(s *Shard, now time.Time) runtime.Effects { return s.complete(e, now) }, func(err error) {
		if protocol.ErrorCode(err) != kerr.NotCoordinator.Code {
			c.markers.later(func() { c.told(e) })
		}
	})
}

// ledIn is the epoch that the leadership of a shard's machine has come to.
func (c *Coordinator) ledIn(shard int32, s *Shard) protocol.LeaderEpoch {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.epoch != c.epochs[shard] {
		return s.epoch // it is over
	}
	return c.newest[shard]
}

// Lead says that this broker leads a partition of __transaction_state now, and has since an epoch; see runtime.Runtime.
func (c *Coordinator) Lead(shard int32, since, now protocol.LeaderEpoch, log runtime.PartitionLog) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.epochs[shard], c.newest[shard] = since, now
	c.runtime.Lead(shard, since, log)
}

// Resign says that it does not; see runtime.Runtime.
func (c *Coordinator) Resign(shard int32, epoch protocol.LeaderEpoch) { c.runtime.Resign(shard, epoch) }

// Close answers whoever waits with NOT_COORDINATOR. Markers that are not written are left to the next coordinator.
func (c *Coordinator) Close(ctx context.Context) error {
	err := c.runtime.Close(ctx)
	c.markers.close()
	return err
}

// Submit answers a request about transactions; see handlers.Transactions.
func (c *Coordinator) Submit(_ protocol.Client, req kmsg.Request, done func(kmsg.Response)) {
	switch req := req.(type) {
	case *kmsg.InitProducerIDRequest:
		c.initProducerID(req, done)
	case *kmsg.AddPartitionsToTxnRequest:
		c.addPartitions(req, done)
	case *kmsg.AddOffsetsToTxnRequest:
		c.addOffsets(req, done)
	case *kmsg.EndTxnRequest:
		c.endTxn(req, done)
	case *kmsg.DescribeTransactionsRequest:
		c.describe(req, done)
	case *kmsg.ListTransactionsRequest:
		c.list(req, done)
	default:
		panic(fmt.Sprintf("txn: key %d is not one of transactions", req.Key()))
	}
}

// on has then called with the shard of an id; failed instead if there is none.
func (c *Coordinator) on(id string, failed func(error), then func(shard int32)) {
	n := c.Cluster.Partitions(Topic)
	switch {
	case id == "", len(id) > math.MaxInt16: // the records' keys have no room for a longer one
		failed(kerr.InvalidRequest)
	case n == 0:
		failed(kerr.NotCoordinator)
	default:
		then(protocol.Shard(id, int(n)))
	}
}

// write takes a decision on the shard of an id.
func (c *Coordinator) write(id string, decide func(*Shard, time.Time) runtime.Effects, failed func(error)) {
	c.on(id, failed, func(shard int32) { c.shards.Write(shard, decide, failed) })
}
