// Package retry has the pauses between attempts: a sleep that ends with its context, and an
// exponential backoff. The caller owns the loop, and decides what is worth another attempt.
package retry

import (
	"context"
	"time"
)

// Sleep waits for d, or until ctx ends. It returns false if ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool { return SleepOrWake(ctx, d, nil) }

// SleepOrWake is a Sleep that also ends when it receives from wake. If d is not positive, it
// returns at once and receives nothing.
func SleepOrWake(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-wake:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// Backoff is a series of pauses. Each is twice as long as the one before, up to Max.
type Backoff struct {
	First time.Duration // not limited by Max
	Max   time.Duration // 0: no limit

	last time.Duration
}

// Next returns the next pause of the series.
func (b *Backoff) Next() time.Duration {
	switch {
	case b.last == 0:
		b.last = b.First
	case b.Max > 0 && b.last > b.Max/2:
		b.last = b.Max
	default:
		b.last = max(b.last, 2*b.last) // the product may overflow
	}
	return b.last
}

// Wait sleeps for the next pause. It returns false if ctx has ended.
func (b *Backoff) Wait(ctx context.Context) bool { return Sleep(ctx, b.Next()) }

// Reset starts the series again.
func (b *Backoff) Reset() { b.last = 0 }
