package group

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/retry"
)

// shareTasks runs what share groups have to wait for outside a shard's turn. It has no goroutine while
// there is nothing to do.
type shareTasks struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex
	locks map[string]chan struct{} // by group; closed on unlock
	syncs map[string]*shareSync    // by group
}

// shareSync is the goroutine that does a group's share.Work until none is left.
type shareSync struct {
	again     bool          // more work has come since the current attempt began
	attempted chan struct{} // closed and replaced after each attempt
}

func newShareTasks() *shareTasks {
	t := &shareTasks{locks: map[string]chan struct{}{}, syncs: map[string]*shareSync{}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// start runs a task with a time limit, or calls refuse if the coordinator is closed.
func (t *shareTasks) start(limit time.Duration, task func(context.Context), refuse func(error)) {
	t.mu.Lock()
	closed := t.ctx.Err() != nil
	if !closed {
		t.running.Go(func() {
			ctx, cancel := context.WithTimeout(t.ctx, limit)
			defer cancel()
			task(ctx)
		})
	}
	t.mu.Unlock()
	if closed {
		refuse(kerr.NotCoordinator)
	}
}

// exclusively runs f while no other f runs for the group. A deletion that overlapped with an
// initialization could leave a partition without state.
func (t *shareTasks) exclusively(ctx context.Context, group string, f func() error) error {
	for {
		t.mu.Lock()
		held, busy := t.locks[group]
		if !busy {
			break
		}
		t.mu.Unlock()
		select {
		case <-held:
		case <-ctx.Done():
			return kerr.CoordinatorNotAvailable
		}
	}
	mine := make(chan struct{})
	t.locks[group] = mine
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.locks, group)
		close(mine)
	}()
	return f()
}

// The pauses between the attempts of a shareSync.
const (
	minSharePause = 100 * time.Millisecond
	maxSharePause = 5 * time.Second
)

// repeat calls attempt on the group's one goroutine until it reports that it has finished. The channel
// is closed when the next attempt has ended.
func (t *shareTasks) repeat(group string, attempt func(context.Context) (finished bool)) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return t.ctx.Done()
	}
	s := t.syncs[group]
	if s != nil {
		s.again = true
		return s.attempted
	}
	s = &shareSync{attempted: make(chan struct{})}
	t.syncs[group] = s
	t.running.Go(func() {
		backoff := retry.Backoff{First: minSharePause, Max: maxSharePause}
		for {
			t.mu.Lock()
			s.again = false
			t.mu.Unlock()
			finished := attempt(t.ctx)
			if t.attemptEnded(group, s, finished) {
				return
			}
			if !finished {
				backoff.Wait(t.ctx)
			}
		}
	})
	return s.attempted
}

func (t *shareTasks) attemptEnded(group string, s *shareSync, finished bool) (last bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(s.attempted)
	s.attempted = make(chan struct{})
	if last = finished && !s.again || t.ctx.Err() != nil; last {
		delete(t.syncs, group)
	}
	return last
}

// close cancels the tasks and waits for them.
func (t *shareTasks) close() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.running.Wait()
}
