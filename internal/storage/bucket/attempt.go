package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// minBytesPerSecond is the slowest transfer that meets its deadline.
const minBytesPerSecond = 128 << 10

// attempt is one request. Its context ends when the request stalls or passes its deadline. It also
// guards the caller's memory, because a goroutine of the HTTP transport or one that hangs in the file
// system can outlive the request.
type attempt struct {
	ctx             context.Context
	cancel          context.CancelCauseFunc
	stall, deadline *time.Timer
	stallTimeout    time.Duration
	status          int           // of the store's HTTP response, if that was a failure
	throttled       bool          // the store has asked for fewer requests
	retryAfter      time.Duration // the least pause that it has asked for

	mu      sync.Mutex // held while the caller's body or buffer is in use
	ended   bool
	bodyErr error
}

// timeoutError is the cause of a context that ended because the store was too slow.
type timeoutError struct {
	what  string
	after time.Duration
}

func (e timeoutError) Error() string { return fmt.Sprintf("%s %s", e.what, e.after) }
func (e timeoutError) Unwrap() error { return context.DeadlineExceeded }

var errAttemptEnded = errors.New("the request has ended")

func beginAttempt(ctx context.Context, stallTimeout time.Duration, size int64) *attempt {
	a := &attempt{stallTimeout: stallTimeout}
	a.ctx, a.cancel = context.WithCancelCause(ctx)
	limit := 2*stallTimeout + time.Duration(size/minBytesPerSecond)*time.Second
	a.stall = time.AfterFunc(stallTimeout, func() { a.cancel(timeoutError{"no progress for", stallTimeout}) })
	a.deadline = time.AfterFunc(limit, func() { a.cancel(timeoutError{"not finished after", limit}) })
	return a
}

// progress postpones the stall timeout. It fails once the caller has stopped waiting.
func (a *attempt) progress() error {
	if a.ctx.Err() != nil {
		return errAttemptEnded
	}
	a.stall.Reset(a.stallTimeout)
	return nil
}

// end takes the caller's memory away from the request, and returns the error of reading the body.
func (a *attempt) end() error {
	a.cancel(errAttemptEnded)
	a.stall.Stop()
	a.deadline.Stop()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ended = true
	return a.bodyErr
}

// attemptBody is the body of a Put. Backends read only below its size, so a short read is an error.
type attemptBody struct {
	*attempt
	body io.ReaderAt
}

func (b attemptBody) ReadAt(p []byte, offset int64) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ended {
		return 0, errAttemptEnded
	}
	n, err := b.body.ReadAt(p, offset)
	if n == len(p) {
		return n, b.progress()
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	b.bodyErr = err
	return n, err
}

// deliver copies into the buffer of a Get, for a goroutine that may outlive the request.
func (a *attempt) deliver(to, from []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended {
		return errAttemptEnded
	}
	copy(to, from)
	return a.progress()
}
