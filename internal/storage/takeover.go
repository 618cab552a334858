package storage

// A recovered cluster takes the store from the cluster that it was recovered from. A rehearsal on a copy
// of a data directory looks the same, except that the old cluster still writes.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
)

const (
	// verdictMaxAge is how long the result of one watch is used.
	verdictMaxAge = 10 * time.Second
	// oldNodesGrace is how long old nodes may write before the refusal becomes final. Those without a
	// quorum stop by themselves sooner, whereas a working cluster must not lose its store when it restarts.
	oldNodesGrace = time.Minute
)

// errOldClusterWrites stops uploads only. Unlike prefix.ErrForeign, it leaves tiered topics writable.
var errOldClusterWrites = errors.New("the old cluster still uses the store")

// takeoverGuard refuses the takeover while the store's owner writes.
type takeoverGuard struct {
	bucket bucket.Bucket
	logger *slog.Logger

	watching     chan struct{} // a semaphore, which guards the fields below
	generation   prefix.Generation
	verdict      error
	decided      time.Time
	refusedSince time.Time
}

// check implements prefix.Keeper.BeforeTakeover.
func (t *takeoverGuard) check(ctx context.Context, g prefix.Generation, owner string) error {
	select {
	case t.watching <- struct{}{}:
		defer func() { <-t.watching }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if g != t.generation {
		t.generation, t.verdict, t.decided = g, nil, time.Time{}
	}
	final := t.verdict != nil && t.decided.Sub(t.refusedSince) >= oldNodesGrace
	if final || time.Since(t.decided) < verdictMaxAge {
		return t.verdict
	}
	_, alive, err := journal.Watch(ctx, t.bucket, g, func(limit time.Duration) {
		if t.verdict == nil {
			t.logger.Info("checking that the old cluster has stopped writing the object store", "wait", limit)
		}
	})
	if err != nil {
		return fmt.Errorf("check that cluster %s has stopped writing the store: %w", owner, err)
	}
	t.decided = time.Now()
	if !alive {
		t.verdict = nil
	} else if t.verdict == nil {
		t.refusedSince = t.decided
		t.verdict = fmt.Errorf("%w: this one was recovered from %s, which has written the store since this node "+
			"started. If this is a rehearsal, set ottla.storage.url to a copy of the store. Otherwise stop all old "+
			"nodes, and run `ottla storage reclaim`", errOldClusterWrites, owner)
	}
	return t.verdict
}
