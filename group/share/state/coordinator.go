package state

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
)

// Cluster is this broker's view of the metadata. Its methods do not block.
type Cluster interface {
	// Enabled reports whether share.version is finalized.
	Enabled() bool
	// HasPartition reports whether a topic partition exists.
	HasPartition(id protocol.TopicID, partition int32) bool
	// Locate returns the partition of Topic that holds a key, and its leader or NoBroker. exists is
	// false while Topic is missing.
	Locate(key Key) (shard int32, leader protocol.BrokerID, exists bool)
	// ShardLeader returns the leader of a partition of Topic, or NoBroker.
	ShardLeader(shard int32) (leader protocol.BrokerID, exists bool)
	// LeaderEpoch is stored with a start offset that is reset, so that a later loss of records is noticed; see
	// Stored.WrittenIn.
	LeaderEpoch(id protocol.TopicID, partition int32) protocol.LeaderEpoch
}

// CoordinatorOptions configure a Coordinator. Only Metrics and RunFlush may be nil.
type CoordinatorOptions struct {
	Cluster Cluster
	// Prune deletes the records before an offset from a partition of Topic that this broker leads.
	Prune func(shard int32, before protocol.Offset) error
	// WriteTimeout bounds an operation's wait for the replicas: share.coordinator.write.timeout.ms.
	WriteTimeout time.Duration
	RunFlush     func() // see runtime.Options
	Logger       *slog.Logger
	Metrics      *runtime.Metrics
}

// Coordinator is the share coordinator for the partitions of Topic that this broker leads. It starts
// no goroutine until it leads one. Its methods are safe for concurrent use, and only Close blocks.
type Coordinator struct {
	o       CoordinatorOptions
	runtime atomic.Pointer[runtime.Runtime[*shard]]

	mu     sync.Mutex // held to start the runtime
	closed bool
}

// NewCoordinator returns a coordinator that leads nothing. Close must follow.
func NewCoordinator(o CoordinatorOptions) *Coordinator { return &Coordinator{o: o} }

// Lead is runtime.Runtime.Lead.
func (c *Coordinator) Lead(id int32, epoch protocol.LeaderEpoch, log runtime.PartitionLog) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	if c.runtime.Load() == nil {
		c.runtime.Store(runtime.New(runtime.Options[*shard]{
			Topic: Topic, NewMachine: c.newShard, Logger: c.o.Logger, Metrics: c.o.Metrics, RunFlush: c.o.RunFlush,
		}))
	}
	c.runtime.Load().Lead(id, epoch, log)
}

func (c *Coordinator) newShard(id int32, t *timeline.Timeline) *shard {
	return newShard(c.o.Cluster, t, func(before protocol.Offset) {
		if err := c.o.Prune(id, before); err != nil {
			c.o.Logger.Warn("cannot prune the share state topic: it grows until a later attempt succeeds",
				slog.String("topic", Topic), slog.Int("partition", int(id)), slog.Any("error", err))
		}
	})
}

// Resign is runtime.Runtime.Resign.
func (c *Coordinator) Resign(id int32, epoch protocol.LeaderEpoch) {
	if r := c.runtime.Load(); r != nil {
		r.Resign(id, epoch)
	}
}

// TopicsDeleted deletes the state of all groups for some topics.
func (c *Coordinator) TopicsDeleted(ids []protocol.TopicID) {
	r := c.runtime.Load()
	if r == nil || len(ids) == 0 {
		return
	}
	r.ReadAll(func(_ int32, s *shard, _ protocol.Offset, _ time.Time) {
		s.forget(func(k Key) bool { return slices.Contains(ids, k.TopicID) })
	}, func(error) {}) // a shard that is still loading finds them at its next check
}

// Close answers the waiting operations with NOT_COORDINATOR. It is called once.
func (c *Coordinator) Close(ctx context.Context) error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	if r := c.runtime.Load(); r != nil {
		return r.Close(ctx)
	}
	return nil
}

var errWriteTimeout = protocol.Errorf(kerr.CoordinatorNotAvailable,
	"the replicas of %s did not confirm a write within share.coordinator.write.timeout.ms", Topic)

// submit runs a valid operation on a shard. done is called once, from any goroutine and possibly
// before submit returns.
func (c *Coordinator) submit(id int32, op *operation, done func(result)) {
	r := c.runtime.Load()
	if r == nil {
		done(result{err: kerr.NotCoordinator})
		return
	}
	var answered atomic.Bool
	timeout := time.AfterFunc(c.o.WriteTimeout, func() {
		if !answered.Swap(true) {
			done(result{err: errWriteTimeout})
		}
	})
	answer := func(res result) {
		if !answered.Swap(true) {
			timeout.Stop()
			done(res)
		}
	}
	r.Write(id, func(s *shard, now time.Time) runtime.Effects { return s.decide(op, now, answer) },
		func(err error) { answer(result{err: err}) })
}
