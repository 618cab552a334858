package compact

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"ottla/internal/base/retry"
)

// Pace bounds the bytes that a cleaner reads and writes per second (log.cleaner.io.max.bytes.per.second). Take belongs to one goroutine; the limit may change at any time, and counts at once. A nil Pace bounds nothing.
type Pace struct {
	limit atomic.Uint64 // bits of a float64: bytes per second
	ahead float64       // bytes taken that the limit had not allowed yet at the time at
	at    time.Time
}

// paceSlack is how far work may run ahead, so that small batches do not sleep one by one; paceNap is how long a sleep may miss that the limit has changed.
const (
	paceSlack = 100 * time.Millisecond
	paceNap   = time.Second
)

// NewPace returns one with a limit: see Limit.
func NewPace(bytesPerSecond float64) *Pace {
	p := &Pace{}
	p.Limit(bytesPerSecond)
	return p
}

// Limit changes the limit; one that is not positive is none.
func (p *Pace) Limit(bytesPerSecond float64) {
	if bytesPerSecond <= 0 {
		bytesPerSecond = math.MaxFloat64
	}
	p.limit.Store(math.Float64bits(bytesPerSecond))
}

// Take waits until n more bytes may be moved. The only error is that ctx is done.
func (p *Pace) Take(ctx context.Context, n int) error {
	if p == nil {
		return ctx.Err()
	}
	for p.ahead += float64(n); ; {
		now, limit := time.Now(), math.Float64frombits(p.limit.Load())
		p.ahead, p.at = max(0, p.ahead-now.Sub(p.at).Seconds()*limit), now
		wait := p.ahead / limit // seconds
		if wait <= paceSlack.Seconds() {
			return ctx.Err()
		}
		if !retry.Sleep(ctx, time.Duration(min(wait, paceNap.Seconds())*float64(time.Second))) {
			return ctx.Err()
		}
	}
}
