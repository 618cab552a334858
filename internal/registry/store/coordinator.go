package store

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/runtime"
	"ottla/internal/registry/api"
	"ottla/log/timeline"
	"ottla/protocol"
)

// maxBatchBytes bounds the records of one request.
const maxBatchBytes = 8 << 20

// Options configure a Coordinator.
type Options struct {
	RunFlush func() // see runtime.Options
	Logger   *slog.Logger
	Metrics  *runtime.Metrics
}

// Coordinator holds the registry's state while this broker leads the topic's only partition. It starts no
// goroutine before that, and is safe for concurrent use.
type Coordinator struct {
	o      Options
	active atomic.Pointer[machine] // nil unless the broker leads and has loaded the partition

	mu      sync.Mutex
	runtime *runtime.Runtime[*machine] // set once, before active is
	closed  bool
}

// NewCoordinator returns a coordinator that does not lead. Close must follow.
func NewCoordinator(o Options) *Coordinator { return &Coordinator{o: o} }

// Lead is runtime.Runtime.Lead.
func (c *Coordinator) Lead(epoch protocol.LeaderEpoch, log runtime.PartitionLog) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	if c.runtime == nil {
		c.runtime = runtime.New(runtime.Options[*machine]{
			Topic: protocol.RegistryTopic, Logger: c.o.Logger, Metrics: c.o.Metrics, RunFlush: c.o.RunFlush,
			Workers: 2, MaxBatch: maxBatchBytes,
			NewMachine: func(int32, *timeline.Timeline) *machine {
				return &machine{state: NewState(), active: &c.active, writing: make(chan struct{}, 1)}
			},
		})
	}
	c.runtime.Lead(0, epoch, log)
}

// Resign is runtime.Runtime.Resign.
func (c *Coordinator) Resign(epoch protocol.LeaderEpoch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.runtime != nil {
		c.runtime.Resign(0, epoch)
	}
}

// Close fails the write in flight. It is called once.
func (c *Coordinator) Close(ctx context.Context) error {
	c.mu.Lock()
	c.closed = true
	r := c.runtime
	c.mu.Unlock()
	if r == nil {
		return nil
	}
	return r.Close(ctx)
}

// Size is zero on a broker that is not the coordinator.
func (c *Coordinator) Size() Size {
	if m := c.active.Load(); m != nil {
		return m.state.Size()
	}
	return Size{}
}

// Decide calls decide with the state, and commits the changes that it returns. The first call holds no lock,
// so a slow check delays no other request. If another write has come in between, decide is called again: for
// changes, while no write can.
//
// Its own errors are api.NoCoordinator if nothing was written, and api.Timeout if that is not known.
func (c *Coordinator) Decide(ctx context.Context, decide func(*State) ([]Change, error)) error {
	m := c.active.Load()
	if m == nil {
		return c.unavailable()
	}
	revision := m.state.currentRevision()
	changes, err := decide(m.state)
	if now := m.state.currentRevision(); err != nil && now != revision && ctx.Err() == nil {
		revision = now // the refusal may rest on parts of two states
		changes, err = decide(m.state)
	}
	if err != nil || len(changes) == 0 {
		return err
	}
	select {
	case m.writing <- struct{}{}:
	case <-ctx.Done():
		return api.Errorf(api.NoCoordinator, "earlier writes to %s are not committed yet", protocol.RegistryTopic)
	}
	if m.state.currentRevision() != revision {
		changes, err = decide(m.state)
	}
	records := make([]runtime.Record, len(changes))
	for i := 0; i < len(changes) && err == nil; i++ {
		records[i], err = changes[i].encode()
	}
	if err != nil || len(records) == 0 {
		<-m.writing
		return err
	}
	return c.commit(ctx, m, records)
}

// commit releases m.writing when the outcome is known, even if that is after it has returned.
func (c *Coordinator) commit(ctx context.Context, m *machine, records []runtime.Record) error {
	result := make(chan error, 1)
	done := func(err error) {
		<-m.writing
		result <- err
	}
	c.runtime.Write(0, func(current *machine, _ time.Time) runtime.Effects {
		if current != m { // the decision rests on the state of an earlier leadership
			return runtime.Effects{Committed: func() { done(errLoading) }}
		}
		return m.write(records, func(err error) { done(writeError(err)) })
	}, func(error) { done(errLoading) })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return api.Errorf(api.Timeout, "the replicas of %s did not confirm the write in time", protocol.RegistryTopic)
	}
}

var errLoading = api.Errorf(api.NoCoordinator, "the leader of %s is changing, or is still loading it",
	protocol.RegistryTopic)

func (c *Coordinator) unavailable() error {
	if failures := c.o.Metrics.LoadFailures(); len(failures) > 0 {
		return api.Errorf(api.NoCoordinator, "the leader of %s cannot load it", protocol.RegistryTopic)
	}
	return errLoading
}

func writeError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.MessageTooLarge):
		return api.Errorf(api.SchemaTooLarge, "The change takes more than %d bytes. Make it in parts.", maxBatchBytes)
	case errors.Is(err, kerr.NotEnoughReplicas):
		return api.Errorf(api.NoCoordinator, "%s has too few in-sync replicas", protocol.RegistryTopic)
	}
	return api.Errorf(api.Timeout, "the write to %s was interrupted: %v", protocol.RegistryTopic, err)
}
