package feature

import (
	"context"
	"sync"

	"ottla/controller/image"
	"ottla/internal/base/task"
)

// Closer stops one component. ctx bounds how long it may wait for pending work.
type Closer = func(context.Context) error

// Closing adapts a Close method that cannot fail.
func Closing(f func()) Closer {
	return func(context.Context) error {
		f()
		return nil
	}
}

// Once returns a Closer that calls c the first time and does nothing after that.
func Once(c Closer) Closer {
	var o sync.Once
	return func(ctx context.Context) (err error) {
		o.Do(func() { err = c(ctx) })
		return err
	}
}

// Lifecycle records what has been started, so that the node can stop it. Only the node's start may add to it.
type Lifecycle struct {
	Failure  *task.Failure
	Closers  []Closer // run in reverse order
	Stoppers []Closer // run in order before the server drains, so that parked requests get their responses
}

// OnClose has c run before all that was registered earlier.
func (l *Lifecycle) OnClose(c Closer) { l.Closers = append(l.Closers, c) }

// OnStop has c run once, when Feature.Stop would.
func (l *Lifecycle) OnStop(c Closer) {
	c = Once(c)
	l.Stoppers = append(l.Stoppers, c)
	l.OnClose(c)
}

// Run starts a component's goroutine, which the node stops in its turn.
func (l *Lifecycle) Run(name string, f func(context.Context) error) {
	t := task.Start(name, l.Failure, f)
	l.OnClose(func(context.Context) error { return t.Stop() })
}

// RunOnceUsed starts a goroutine at the first change of the metadata for which used is true. It ends with OnStop.
func (h *Host) RunOnceUsed(name string, f func(context.Context) error, used func(*image.Image, *image.Delta) bool) {
	t := task.NewOptional(name, h.Failure, f)
	t.Allow()
	h.Metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		if used(img, d) {
			t.Want()
		}
	})
	h.OnStop(func(context.Context) error { return t.Stop() })
}
