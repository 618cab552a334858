package receive

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

const maxRetryPause = 250 * time.Millisecond

func retriable(err error) bool {
	return kerr.IsRetriable(err) || errors.Is(err, context.DeadlineExceeded)
}

// backoff is a pause that doubles, from a millisecond.
type backoff struct{ last time.Duration }

// wait pauses, and reports whether ctx is still alive.
func (b *backoff) wait(ctx context.Context, limit time.Duration) bool {
	b.last = min(max(2*b.last, time.Millisecond), limit)
	select {
	case <-time.After(b.last):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
