package group

import (
	"context"
	"sync"
)

// backgroundJobs runs jobs in the order of their arrival, on goroutines that end when none is left.
type backgroundJobs struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	waiting []func(context.Context)
	workers int
}

const maxBackgroundWorkers = 2

func newBackgroundJobs() *backgroundJobs {
	b := &backgroundJobs{}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

func (b *backgroundJobs) add(job func(context.Context)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() != nil {
		return
	}
	b.waiting = append(b.waiting, job)
	if b.workers < maxBackgroundWorkers {
		b.workers++
		b.running.Go(func() {
			for job := b.next(); job != nil; job = b.next() {
				job(b.ctx)
			}
		})
	}
}

func (b *backgroundJobs) next() func(context.Context) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) == 0 {
		b.workers--
		return nil
	}
	job := b.waiting[0]
	b.waiting[0], b.waiting = nil, b.waiting[1:]
	return job
}

// close cancels the jobs and waits for those that are running.
func (b *backgroundJobs) close() {
	b.mu.Lock()
	b.cancel()
	b.waiting = nil
	b.mu.Unlock()
	b.running.Wait()
}
