// Package groups copies the positions of a source's groups: committed offsets, and the start offsets and configs of
// share groups. Each broker copies the groups that it coordinates here. The group's shard decides what a copy may
// replace (position.Group.Takes); this package decides what to offer, and when.
//
// A round (round.go) runs every few seconds, for the day that the source is lost. It reads the positions, then the
// source's end offsets, and moves groups forward once those ends are copied. So an application's input offset is not
// ahead of its output, unless the mirror lags by more than maxHold.
//
// A refresh (refresh.go) runs when a client asks for positions, and reads the source after the request has come. The
// client has to ask again while a position lies beyond the copied records, is pending in a transaction, or cannot be
// read. Once the source has failed for a while, clients get what is stored.
//
// Both store min(position, records copied), and neither deletes anything.
package groups

import (
	"context"
	"sync"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/position"
	"ottla/internal/mirror/link"
)

const (
	roundInterval = 2 * time.Second
	roundTimeout  = 2 * time.Minute
)

// Follower copies the groups of one mirror that this broker coordinates.
type Follower struct {
	link   *link.Link
	local  *Coordinator
	source sourceCluster

	outage    outage // of the whole source
	order     *order
	refreshes refreshes

	refiltered sync.Map // the names of the queues that await a rewind

	roundLock chan struct{} // guards held and known
	held      *reading      // waits for the source's ends to be copied
	known     map[position.ID]*status
	failing   outage // of rounds

	mu      sync.Mutex
	report  api.Report
	holding bool // held is set
}

// New returns a follower that does nothing until Run or Sync.
func New(l *link.Link, c *Coordinator) *Follower {
	return &Follower{
		link: l, local: c, source: &kafkaSource{link: l}, roundLock: make(chan struct{}, 1), order: newOrder(),
	}
}

// Run does rounds and refreshes until ctx ends.
func (f *Follower) Run(ctx context.Context) {
	f.refreshes.open(ctx)
	defer f.refreshes.close()
	f.local.followers.Store(f.link.Mirror.ID, f)
	defer f.local.followers.CompareAndDelete(f.link.Mirror.ID, f)
	for ctx.Err() == nil {
		if err := f.sync(ctx, false); err != nil {
			f.link.Logger.Debug("cannot copy group offsets", "error", err) // Report has it if it lasts
		}
		retry.Sleep(ctx, roundInterval)
	}
}

// Sync does one round now. A failure that concerns only some groups is in Report.
func (f *Follower) Sync(ctx context.Context) error { return f.sync(ctx, true) }

func (f *Follower) sync(ctx context.Context, thorough bool) error {
	select {
	case f.roundLock <- struct{}{}:
		defer func() { <-f.roundLock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	limited, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	began := time.Now()
	err := f.round(limited, thorough)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if f.outage.lasted(0) && len(f.scope().copying()) == 0 {
		err = nil // the source may be shut down once its topics are promoted
	}
	f.failing.note(began, err)
	f.publish(err)
	return err
}

// probe finds out whether the source answers, and is the mirror's.
func (f *Follower) probe(ctx context.Context) (hasGroups bool, err error) {
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	began := time.Now()
	hasGroups, err = f.source.probe(limited)
	if ctx.Err() == nil {
		f.outage.note(began, err)
	}
	return hasGroups, err
}

// outage is a series of failed attempts.
type outage struct {
	mu                     sync.Mutex
	first, last, succeeded time.Time
}

func (o *outage) note(began time.Time, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch o.last = time.Now(); {
	case err == nil:
		o.first, o.succeeded = time.Time{}, o.last
	case o.first.IsZero() && !began.Before(o.succeeded):
		o.first = began
	}
}

// lasted reports whether the latest attempts have all failed, over at least d.
func (o *outage) lasted(d time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.first.IsZero() && o.last.Sub(o.first) >= d
}
