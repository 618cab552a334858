// Package task runs the goroutines of a node's components, and records the first that fails.
package task

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// Failure is the first fatal error of a node.
type Failure struct {
	once sync.Once
	done chan struct{}
	err  error // set before done is closed
}

// NewFailure returns a Failure that has not happened.
func NewFailure() *Failure { return &Failure{done: make(chan struct{})} }

// Report fails the node. Only the first call counts.
func (f *Failure) Report(err error) {
	f.once.Do(func() {
		f.err = err
		close(f.done)
	})
}

// Done is closed by the first Report.
func (f *Failure) Done() <-chan struct{} { return f.done }

// Err is the reported error, or nil if there is none yet.
func (f *Failure) Err() error {
	select {
	case <-f.done:
		return f.err
	default:
		return nil
	}
}

// Explain waits for the failure that made a component answer with err, and returns it.
func (f *Failure) Explain(ctx context.Context, err error) error {
	select {
	case <-f.done:
		return f.err
	case <-ctx.Done():
		return errors.Join(err, ctx.Err())
	}
}

// Task is the goroutine that runs one component.
type Task struct {
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // set before ended is closed
}

// Start calls run on a new goroutine. If run returns before Stop, even without an error, the
// node fails.
func Start(name string, f *Failure, run func(context.Context) error) *Task {
	ctx, cancel := context.WithCancel(context.Background())
	t := &Task{cancel: cancel, ended: make(chan struct{})}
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

// Stop cancels the task and waits for it.
func (t *Task) Stop() error {
	t.cancel()
	<-t.ended
	return t.err
}

// Optional is a task that starts once it is both allowed and wanted, so that an unused feature has no
// goroutine. It is safe for concurrent use.
type Optional struct {
	start func() *Task

	mu                       sync.Mutex
	allowed, wanted, stopped bool
	running                  *Task
}

// NewOptional takes the arguments of Start.
func NewOptional(name string, f *Failure, run func(context.Context) error) *Optional {
	return &Optional{start: func() *Task { return Start(name, f, run) }}
}

// Allow says that the node is ready for the task.
func (o *Optional) Allow() { o.set(&o.allowed) }

// Want says that the cluster has work for the task.
func (o *Optional) Want() { o.set(&o.wanted) }

func (o *Optional) set(condition *bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	*condition = true
	if o.allowed && o.wanted && !o.stopped && o.running == nil {
		o.running = o.start()
	}
}

// Stop ends the task, if it has started, and keeps it from starting.
func (o *Optional) Stop() error {
	o.set(&o.stopped)
	if !o.Started() {
		return nil
	}
	return o.running.Stop()
}

// Started reports whether the task has ever run.
func (o *Optional) Started() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.running != nil
}
