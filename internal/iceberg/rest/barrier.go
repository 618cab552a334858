package rest

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"ottla/controller/image"
	"ottla/internal/base/retry"
)

const (
	catchUpTimeout = 10 * time.Second // outlasts an election
	catchUpPause   = 100 * time.Millisecond
)

// currentImage returns an image with all that was committed before the call.
func (c *Catalog) currentImage(ctx context.Context) (*image.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if c.barrier.wait(ctx) != nil {
		return nil, errorf(http.StatusServiceUnavailable, "This broker cannot reach the metadata quorum, so it may "+
			"not know the newest tables. Try another broker, or run `ottla cluster health`.")
	}
	return c.o.Image(), nil
}

// barrier lets concurrent requests share a call of catchUp, so that readers cannot crowd the controller's queue.
type barrier struct {
	catchUp   func(context.Context) error
	begun     atomic.Int64 // counts the calls
	lock      *semaphore.Weighted
	succeeded int64 // the number of the last call that did; guarded by lock
}

// wait returns nil after a call that began later than wait itself has succeeded, or else the error of ctx.
func (b *barrier) wait(ctx context.Context) error {
	earlier := b.begun.Load()
	if err := b.lock.Acquire(ctx, 1); err != nil {
		return err
	}
	defer b.lock.Release(1)
	for b.succeeded <= earlier {
		if n := b.begun.Add(1); b.catchUp(ctx) == nil {
			b.succeeded = n
			break
		}
		if !retry.Sleep(ctx, catchUpPause) {
			return ctx.Err()
		}
	}
	return nil
}
