package forward

import (
	"context"
	"sync/atomic"
	"time"

	"ottla/internal/base/mem"
)

const (
	// overheadBytes stands for a batch's goroutine and bookkeeping.
	overheadBytes = 8 << 10
	// stallTime without progress means that waiting for the budget is pointless.
	stallTime = 2 * time.Second
)

// budget bounds the batches that one mirror forwards or holds on one broker. It slows down producers that are faster
// than the source. If the source stalls it refuses them instead, because a waiting connection keeps request memory
// that other topics need.
type budget struct {
	bytes      mem.Semaphore
	progressMs atomic.Int64 // the last delivery, or the end of the last idle time
}

func newBudget(limit int64) *budget { return &budget{bytes: mem.Semaphore{Max: limit}} }

// reserve reports whether it has taken size bytes, which release gives back.
func (b *budget) reserve(size int, await func(<-chan struct{}) error) bool {
	if b.bytes.Used() == 0 {
		b.noteProgress()
	}
	cost := int64(size) + overheadBytes
	if b.bytes.TryAcquire(cost) {
		return true
	}
	if time.Since(time.UnixMilli(b.progressMs.Load())) >= stallTime {
		return false
	}
	return block(await, time.Now().Add(stallTime), func(ctx context.Context) bool { return b.bytes.Acquire(ctx, cost) })
}

func (b *budget) release(size int) { b.bytes.Release(int64(size) + overheadBytes) }

func (b *budget) noteProgress() { b.progressMs.Store(time.Now().UnixMilli()) }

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
