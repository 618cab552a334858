package kafka

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"ottla/internal/base/lru"
	"ottla/internal/base/mem"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/quota"
)

// ErrThrottled says that a user is too far over a quota to wait.
var ErrThrottled = errors.New("the user is over its quota for producing")

// answerTime is the part of a request's time that a throttle must leave.
const answerTime = 10 * time.Second

// ProduceQuota returns a user's bytes per second on each broker, or 0 for no limit.
func (c *Cluster) ProduceQuota(user protocol.Principal) float64 {
	rate, _, _ := c.Image().Quotas().Client(quota.ProducerBytes, user.Name, clientID)
	return rate
}

// throttles holds back the users who have a quota. A broker only mutes a connection, which would look like an outage,
// and which a new connection escapes.
type throttles struct {
	mu    sync.Mutex // also guards each throttle's until
	byKey *lru.Cache[throttleKey, *throttle]
}

type throttleKey struct {
	user   protocol.Principal
	broker protocol.BrokerID
	rate   float64 // so that a changed quota applies at once
}

type throttle struct {
	inFlight mem.Semaphore // one second of the quota, or one larger batch
	until    time.Time
}

func (all *throttles) get(key throttleKey) *throttle {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byKey == nil {
		all.byKey = lru.New[throttleKey, *throttle](4 << 20)
	}
	t, ok := all.byKey.Get(key)
	if !ok {
		t = &throttle{inFlight: mem.Semaphore{Max: 1 + int64(min(key.rate, math.MaxInt32)), Fixed: true}}
		all.byKey.Put(key, t, 256)
	}
	return t
}

// extend makes a throttle last for at least pause, and returns what is left of it.
func (all *throttles) extend(t *throttle, pause time.Duration) time.Duration {
	all.mu.Lock()
	defer all.mu.Unlock()
	pause = max(pause, time.Until(t.until))
	t.until = time.Now().Add(pause)
	return pause
}

// pace calls send when the user's throttle has ended. send returns the next one. ctx must have a deadline.
func (all *throttles) pace(ctx context.Context, key throttleKey, bytes int, send func() (time.Duration, error)) error {
	if key.rate == 0 {
		_, err := send()
		return err
	}
	t := all.get(key)
	if !t.inFlight.Acquire(ctx, int64(bytes)) {
		return ErrThrottled
	}
	defer t.inFlight.Release(int64(bytes))
	if wait := all.extend(t, 0); wait > 0 {
		deadline, _ := ctx.Deadline()
		if wait+answerTime > time.Until(deadline) || !retry.Sleep(ctx, wait) {
			return fmt.Errorf("%w, for another %v", ErrThrottled, wait.Round(time.Second))
		}
	}
	pause, err := send()
	all.extend(t, pause)
	return err
}
