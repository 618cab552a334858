package txn

// This file holds back commits, so that a backup can note where all partitions end while no transaction has only
// some of its commit markers.

import (
	"context"
	"fmt"
	"sync"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// stuckAfter is the age of a commit whose markers are not worth holding other commits for.
const stuckAfter = 2 * time.Second

// commitHold parks the decisions to commit. Aborts go on, because a restore aborts what it finds open.
type commitHold struct {
	mu      sync.Mutex
	holders int
	parked  []*decision
}

// park reports whether commits are held. If so, d is taken again when the last hold ends.
func (h *commitHold) park(d *decision) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.holders > 0 {
		h.parked = append(h.parked, d)
	}
	return h.holders > 0
}

func (h *commitHold) add(holders int) {
	var resumed []*decision
	h.mu.Lock()
	h.holders += holders
	if h.holders == 0 {
		resumed, h.parked = h.parked, nil
	}
	h.mu.Unlock()
	for _, d := range resumed {
		d.try()
	}
}

// HoldCommits delays new decisions to commit until release is called or the lease has passed. release reports
// whether the hold has lasted until that call.
func (c *Coordinator) HoldCommits(lease time.Duration) (release func() (lasted bool)) {
	c.hold.add(1)
	expiry := time.AfterFunc(lease, func() { c.hold.add(-1) })
	return func() bool {
		lasted := expiry.Stop()
		if lasted {
			c.hold.add(-1)
		}
		return lasted
	}
}

// AwaitRecentCommits waits until the markers of all decided commits are committed, and returns the number of shards
// for which that holds. It fails if a shard is not loaded. It passes over the commits that have been waiting for
// stuckAfter, as they do while one of their partitions is unavailable. stuck has the shard of each.
func (c *Coordinator) AwaitRecentCommits(ctx context.Context) (shards int, stuck []int32, _ error) {
	backoff := retry.Backoff{First: 500 * time.Microsecond, Max: 4 * time.Millisecond}
	for {
		var read, committing int
		stuck = nil
		count := func(shard int32, s *Shard, _ protocol.Offset, now time.Time) {
			read++
			committing += s.committing.Get()
			for _, e := range s.endings {
				if e.of.commits() && now.Sub(time.UnixMilli(e.of.updatedMs)) > stuckAfter {
					stuck = append(stuck, shard)
				}
			}
		}
		if err := async.AwaitError(ctx, func(done func(error)) { c.shards.ReadAll(count, done) }); err != nil {
			return 0, nil, err
		}
		switch {
		case committing == 0:
			return read, nil, nil
		case committing <= len(stuck):
			return read, stuck, nil
		case !backoff.Wait(ctx):
			return 0, nil, fmt.Errorf("%d committed transactions still lack markers; `ottla txn list` shows them",
				committing)
		}
	}
}

// countCommitting is 1 if t is in the state PrepareCommit, and otherwise 0.
func countCommitting(t *transaction) int {
	if t != nil && t.ending() && t.commits() {
		return 1
	}
	return 0
}
