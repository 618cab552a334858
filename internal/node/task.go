package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// failure is the first fatal error of a node.
type failure struct {
	once sync.Once
	done chan struct{}
	err  error // set before done is closed
}

func newFailure() *failure { return &failure{done: make(chan struct{})} }

// Report fails the node. Only the first call counts.
func (f *failure) Report(err error) {
	f.once.Do(func() {
		f.err = err
		close(f.done)
	})
}

func (f *failure) Done() <-chan struct{} { return f.done }

// Err is the reported error, or nil if there is none yet.
func (f *failure) Err() error {
	select {
	case <-f.done:
		return f.err
	default:
		return nil
	}
}

// explain waits for the failure that made a component answer with err, and returns it.
func (f *failure) explain(ctx context.Context, err error) error {
	select {
	case <-f.done:
		return f.err
	case <-ctx.Done():
		return errors.Join(err, ctx.Err())
	}
}

// task is the goroutine that runs one component.
type task struct {
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // set before ended is closed
}

// startTask calls run on a new goroutine. If run returns before stop, even without an error, the
// node fails.
func startTask(name string, f *failure, run func(context.Context) error) *task {
	ctx, cancel := context.WithCancel(context.Background())
	t := &task{cancel: cancel, ended: make(chan struct{})}
	go func() {
		defer close(t.ended)
		t.err = run(ctx)
		if errors.Is(t.err, context.Canceled) && ctx.Err() != nil {
			t.err = nil
		}
		if t.err != nil {
			t.err = fmt.Errorf("%s: %w", name, t.err)
		}
		if ctx.Err() == nil {
			f.Report(errors.Join(t.err, fmt.Errorf("%s stopped unexpectedly", name)))
		}
	}()
	return t
}

// stop cancels the task and waits for it.
func (t *task) stop() error {
	t.cancel()
	<-t.ended
	return t.err
}

// optionalTask is a task that starts once it is both allowed and wanted, so that an unused feature has no
// goroutine. It is safe for concurrent use.
type optionalTask struct {
	start func() *task

	mu                       sync.Mutex
	allowed, wanted, stopped bool
	running                  *task
}

func newOptionalTask(name string, f *failure, run func(context.Context) error) *optionalTask {
	return &optionalTask{start: func() *task { return startTask(name, f, run) }}
}

func (o *optionalTask) allow() { o.set(&o.allowed) }

func (o *optionalTask) want() { o.set(&o.wanted) }

func (o *optionalTask) set(condition *bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	*condition = true
	if o.allowed && o.wanted && !o.stopped && o.running == nil {
		o.running = o.start()
	}
}

// stop ends the task, if it has started, and keeps it from starting.
func (o *optionalTask) stop() error {
	o.set(&o.stopped)
	if o.running == nil {
		return nil
	}
	return o.running.stop()
}
