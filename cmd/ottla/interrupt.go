package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/retry"
)

// stopGrace is how long a command that has to stop still waits for work in flight: records that
// are not acknowledged yet, the last offset commit, a write to standard output.
const stopGrace = 2 * time.Second

// withGrace returns a context that ends the given time after ctx does.
func withGrace(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		if retry.Sleep(later, grace) {
			cancel()
		}
	})
	return later, func() {
		stop()
		cancel()
	}
}

// interruptedError ends a command that a signal has stopped, with a message for the user.
type interruptedError struct{ message string }

func (e *interruptedError) Error() string { return "interrupted: " + e.message }
func (e *interruptedError) Unwrap() error { return context.Canceled }

// interrupted is the error of a command whose context has ended: by a signal, or because its watch has given up.
func interrupted(ctx context.Context, message string) error {
	if w := watchOf(ctx); w != nil && w.watch != nil && w.watch.GaveUp() != nil {
		return fmt.Errorf("%w: %s", w.watch.GaveUp(), message)
	}
	return &interruptedError{message}
}

// interruptibly returns the result of a call that may block for good, such as a read from a
// terminal, or ctx's error if ctx ends first. The call then goes on until the process exits.
func interruptibly[T any](ctx context.Context, call func() (T, error)) (T, error) {
	var zero T
	if err := ctx.Err(); err != nil {
		return zero, err
	}
	return async.Run(ctx, call)
}

// interruptibleReader fails every Read once ctx has ended, including one that is blocked.
type interruptibleReader struct {
	ctx context.Context
	r   io.Reader
	buf []byte // an abandoned read must not write to the caller's memory
}

func (r *interruptibleReader) Read(p []byte) (int, error) {
	if len(r.buf) < len(p) {
		r.buf = make([]byte, len(p))
	}
	buf := r.buf[:len(p)]
	n, err := interruptibly(r.ctx, func() (int, error) { return r.r.Read(buf) })
	return copy(p, buf[:n]), err
}

// interruptibleWriter fails every Write once ctx has ended, including one that is blocked by a full
// pipe. The caller must not change the bytes of a failed Write.
type interruptibleWriter struct {
	ctx context.Context
	w   io.Writer
}

const outputNotRead = "standard output is not being read, so the last records were not printed"

func (w interruptibleWriter) Write(p []byte) (int, error) {
	n, err := interruptibly(w.ctx, func() (int, error) { return w.w.Write(p) })
	if errors.Is(err, context.Canceled) {
		err = interrupted(w.ctx, outputNotRead)
	}
	return n, err
}
