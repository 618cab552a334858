// Package custody owns one rule: a record leaves the cluster only because its retention, its compaction or a command
// asked for that. Every other deletion relies on another copy, and asks the Custodian first:
//
//	what is deleted                       the copy that must be readable now
//	a local segment of a tiered topic     the listed objects for its offsets
//	a replica that was reassigned away    the same
//	segments that a log has set aside     the same
//	a shared object                       the recent objects of all diskless partitions
//	a range object that was replaced      the listed object that stands for its offsets
//
// A copy counts if the catalog lists it, the store is the cluster's, and the object has just been read. In doubt the
// Custodian keeps the bytes, says why in its Status, and has the partition's leader upload a lost object again.
package custody

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/log"
	"ottla/protocol"
)

// Options are the parts of a Custodian. All are required.
type Options struct {
	Bucket bucket.Bucket
	Owner  prefix.Owner
	// Excerpt is catalog.Client.Excerpt.
	Excerpt func(context.Context, protocol.TopicIDPartition, protocol.Offset) (catalog.Entry, error)
	// CatalogLoss is image.Image.CatalogLoss of the newest metadata.
	CatalogLoss func() protocol.Offset
	// Topic returns a topic's name, and whether it exists and is tiered. It does not block.
	Topic func(protocol.TopicID) (name string, tiered bool)
	// Activation is tier.Options.Activation.
	Activation func(protocol.TopicID) (int32, protocol.Offset)
	// Asides is log.Store.Asides. It returns nothing while Topic may be outdated.
	Asides func() []log.Aside
	// Suspect tells a partition's leader about an object that is missing or corrupt.
	Suspect func(context.Context, protocol.TopicIDPartition, object.Range) error
	// CheckRewritten has the leaders of all diskless partitions run tier.Manager.CheckRewritten.
	CheckRewritten func(context.Context) error
	// SweepGap returns the longest pause between the deletions of one sweep, which share a check.
	SweepGap func() time.Duration
	// CanRebuild is tier.CanRebuild.
	CanRebuild func(*log.Log, *catalog.Entry, object.Range) bool
	Logger     *slog.Logger
}

// Custodian is one broker's owner of the rule. It is safe for concurrent use, and releases no local record before
// Run is called.
type Custodian struct {
	o        Options
	readBack allowance
	corrupt  corruptObjects
	woken    chan struct{}

	mu       sync.Mutex
	replicas map[*log.Log]*replica // until the log is closed
	restarts map[*log.Log]*replica // with checks of their own, which pass over some lost objects
	queue    []*replica            // those that wait for a check
	answered time.Time             // when the store last answered for an object
	asides   map[log.Aside]asideDoubt
	running  int
	swept    time.Time // when the latest deletion of shared objects ended
}

// New returns a custodian. It does no I/O.
func New(o Options) *Custodian {
	return &Custodian{
		o: o, woken: make(chan struct{}, 1), replicas: map[*log.Log]*replica{}, restarts: map[*log.Log]*replica{},
		asides: map[log.Aside]asideDoubt{}, corrupt: corruptObjects{all: map[string]corruption{}},
	}
}

const (
	maxChecks = 8 // at the same time
	// retryPause follows a check that has left a doubt.
	retryPause = 5 * time.Second
)

// Run checks the store for the replicas until ctx ends.
func (c *Custodian) Run(ctx context.Context) {
	var checks sync.WaitGroup
	defer checks.Wait()
	checks.Go(func() { c.runAsides(ctx) })
	for retries := time.Tick(retryPause); ; {
		for r := c.next(); r != nil && ctx.Err() == nil; r = c.next() {
			checks.Go(func() { c.check(ctx, r) })
		}
		select {
		case <-c.woken:
		case <-retries:
			c.retry()
			c.corrupt.expire()
		case <-ctx.Done():
			return
		}
	}
}

func (c *Custodian) wake() { async.Signal(c.woken) }

// next takes the replica whose check may begin, or returns nil.
func (c *Custodian) next() *replica {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.queue) == 0 || c.running == maxChecks {
		return nil
	}
	r := c.queue[0]
	c.queue[0], c.queue = nil, c.queue[1:]
	c.running++
	return r
}

// retry queues the replicas with a doubt, and forgets closed logs.
func (c *Custodian) retry() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for l, r := range c.replicas {
		switch {
		case l.Err() != nil && r.release == nil:
			delete(c.replicas, l)
		case r.doubt != nil:
			c.enqueue(r)
		}
	}
	c.retryRestarts()
}

// enqueue has a replica checked, unless that is planned or under way. The caller holds mu.
func (c *Custodian) enqueue(r *replica) {
	if !r.busy {
		r.busy = true
		c.queue = append(c.queue, r)
		c.wake()
	}
}
