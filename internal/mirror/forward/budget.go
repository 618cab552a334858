package forward

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// budgetBytes bounds the batches that one mirror forwards or holds on one broker.
	budgetBytes = 64 << 20
	// overheadBytes stands for a batch's goroutine and bookkeeping.
	overheadBytes = 8 << 10
	// stallTime without a delivered batch means that waiting for the budget is pointless.
	stallTime = 2 * time.Second
)

// budget slows down producers that are faster than the source. If the source stalls it refuses them instead,
// because a waiting connection keeps request memory that other topics need.
type budget struct {
	bytes       *semaphore.Weighted
	deliveredMs atomic.Int64
}

func newBudget() *budget { return &budget{bytes: semaphore.NewWeighted(budgetBytes)} }

func cost(size int) int64 { return min(int64(size)+overheadBytes, budgetBytes) }

// reserve reports whether it has taken size bytes, which release gives back.
func (b *budget) reserve(size int, await func(<-chan struct{}) error) bool {
	if b.bytes.TryAcquire(cost(size)) {
		return true
	}
	if time.Since(time.UnixMilli(b.deliveredMs.Load())) > stallTime {
		return false
	}
	return block(await, time.Now().Add(stallTime), func(ctx context.Context) bool {
		return b.bytes.Acquire(ctx, cost(size)) == nil
	})
}

func (b *budget) release(size int) { b.bytes.Release(cost(size)) }

func (b *budget) noteDelivery() { b.deliveredMs.Store(time.Now().UnixMilli()) }

// block holds up a connection while wait runs, and returns wait's result. The context ends at the deadline, or
// with the connection.
func block(await func(<-chan struct{}) error, deadline time.Time, wait func(context.Context) bool) (ok bool) {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		ok = wait(ctx)
	}()
	if await(done) != nil {
		cancel()
	}
	<-done
	return ok
}
