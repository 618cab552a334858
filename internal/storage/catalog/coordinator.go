package catalog

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
)

// writeTimeout bounds the wait for the replicas of a shard.
const writeTimeout = 10 * time.Second

// Cluster is this broker's view of the metadata. Its methods do not block.
type Cluster interface {
	// Enabled reports whether the feature level of tiered storage is finalized.
	Enabled() bool
	// Locate returns the shard of a topic's entries, and its leader or NoBroker. exists is false while
	// there is no catalog.
	Locate(id protocol.TopicID) (shard int32, leader protocol.BrokerID, exists bool)
}

// CoordinatorOptions configure a Coordinator. Only RunFlush and Metrics may be nil.
type CoordinatorOptions struct {
	Cluster  Cluster
	RunFlush func() // see runtime.Options
	Logger   *slog.Logger
	Metrics  *runtime.Metrics
}

// Coordinator runs the shards that this broker leads. It starts no goroutine until it leads one, and
// is safe for concurrent use.
type Coordinator struct {
	o CoordinatorOptions

	mu      sync.Mutex
	runtime *runtime.Runtime[*Machine]
	led     map[int32]bool
	closed  bool
}

// NewCoordinator returns a coordinator that leads nothing. Close must follow.
func NewCoordinator(o CoordinatorOptions) *Coordinator {
	return &Coordinator{o: o, led: map[int32]bool{}}
}

// Lead is runtime.Runtime.Lead. Calls of Lead and Resign follow the order of the metadata.
func (c *Coordinator) Lead(shard int32, epoch protocol.LeaderEpoch, log runtime.PartitionLog) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	if c.runtime == nil {
		c.runtime = runtime.New(runtime.Options[*Machine]{
			Topic: Topic, Logger: c.o.Logger, Metrics: c.o.Metrics, RunFlush: c.o.RunFlush, Workers: 2,
			NewMachine: func(_ int32, t *timeline.Timeline) *Machine { return NewMachine(t) },
		})
	}
	c.led[shard] = true
	c.runtime.Lead(shard, epoch, log)
}

// Resign is runtime.Runtime.Resign.
func (c *Coordinator) Resign(shard int32, epoch protocol.LeaderEpoch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.led, shard)
	if c.runtime != nil {
		c.runtime.Resign(shard, epoch)
	}
}

// Led implements Host.
func (c *Coordinator) Led() []int32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.led))
}

// Close fails the waiting requests with NOT_COORDINATOR. It is called once.
func (c *Coordinator) Close(ctx context.Context) error {
	c.mu.Lock()
	r := c.runtime
	c.closed = true
	c.mu.Unlock()
	if r == nil {
		return nil
	}
	return r.Close(ctx)
}

var errNotLeader = protocol.Errorf(kerr.NotCoordinator, "the broker leads no partition of %s", Topic)

// submit is Write without the wait. It calls done once, possibly before it returns.
func (c *Coordinator) submit(shard int32, decide func(*Machine) []runtime.Record, done func(error)) {
	c.mu.Lock()
	r := c.runtime
	c.mu.Unlock()
	if r == nil {
		done(errNotLeader)
		return
	}
	r.Write(shard, func(m *Machine, _ time.Time) runtime.Effects {
		return runtime.Effects{Records: decide(m), Ordered: true, Committed: func() { done(nil) }, Failed: done}
	}, done)
}

// Write implements Host.
func (c *Coordinator) Write(ctx context.Context, shard int32, decide func(*Machine) []runtime.Record) error {
	result := make(chan error, 1)
	c.submit(shard, decide, func(err error) { result <- err })
	timeout := time.NewTimer(writeTimeout)
	defer timeout.Stop()
	select {
	case err := <-result:
		return err
	case <-timeout.C:
		return protocol.Errorf(kerr.CoordinatorNotAvailable, "the replicas of %s-%d did not confirm a write within %v",
			Topic, shard, writeTimeout)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// answer returns a decision that stores the outcome of r, with all ranges, in p.
func answer(r Request, p *page) func(*Machine) []runtime.Record {
	return func(m *Machine) []runtime.Record {
		records, s, err := m.decide(r)
		*p = page{entry: s.Entry, revision: s.revision, err: err}
		return records
	}
}

// Serve answers the call of another broker, and keeps nothing of body. Unless body is malformed, it
// calls done once, from any goroutine and possibly before it returns.
func (c *Coordinator) Serve(body []byte, done func(response []byte)) error {
	k, err := decodeCall(body)
	if err != nil {
		return fmt.Errorf("catalog request: %w", err)
	}
	var p page
	respond := func(err error) {
		if err != nil {
			p = page{err: err}
		}
		ranges := p.entry.Ranges[endingBy(p.entry.Ranges, k.from):]
		p.entry.Ranges = ranges[:min(len(ranges), cmp.Or(int(k.limit), pageSize))]
		done(p.encode())
	}
	if shard, _, exists := c.o.Cluster.Locate(k.Partition.ID); exists {
		c.submit(shard, answer(k.Request, &p), respond)
	} else {
		respond(errNotLeader)
	}
	return nil
}
