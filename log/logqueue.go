package log

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"ottla/internal/base/async"
)

// logQueue has the logs that wait for one goroutine's background work, each at most once.
type logQueue struct {
	wake   chan struct{} // signals that the queue is not empty
	served atomic.Bool   // run is running

	mu     sync.Mutex
	logs   []*Log
	queued map[*Log]bool
}

func (q *logQueue) add(l *Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.queued == nil {
		q.queued = map[*Log]bool{}
	}
	if !q.queued[l] {
		q.queued[l] = true
		q.logs = append(q.logs, l)
		async.Signal(q.wake)
	}
}

// next returns nil if the queue is empty.
func (q *logQueue) next() *Log {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.logs) == 0 {
		return nil
	}
	l := q.logs[0]
	q.logs = slices.Delete(q.logs, 0, 1)
	delete(q.queued, l)
	return l
}

// drain calls work for each log, until the queue is empty or ctx ends.
func (q *logQueue) drain(ctx context.Context, work func(*Log)) {
	for l := q.next(); l != nil && ctx.Err() == nil; l = q.next() {
		work(l)
	}
}

// run drains the queue until ctx ends. Store.Close syncs the logs that are left.
func (q *logQueue) run(ctx context.Context, work func(*Log)) {
	q.served.Store(true)
	defer q.served.Store(false)
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
			q.drain(ctx, work)
		}
	}
}
