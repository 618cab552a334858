package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/lru"
	"ottla/internal/base/mem"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/quota"
)

// ErrThrottled says that a user is too far over a quota to wait.
var ErrThrottled = errors.New("the user is over its quota")

// IsOverQuota also covers a request that has timed out behind throttled ones. Unlike with ErrThrottled, that may have
// been sent.
func IsOverQuota(err error) bool {
	silence, _ := errors.AsType[silenceError](err)
	return silence.throttled || errors.Is(err, ErrThrottled)
}

// answerTime is the part of a request's time that a throttle must leave.
const answerTime = 10 * time.Second

// maxPaced is how many requests a user with a request quota has in flight. Each may be throttled for a second.
const maxPaced = 8

// Quota has the limits of a producer or a consumer on each broker. Zero is no limit.
type Quota struct{ byteRate, requestPercentage float64 }

// ProduceQuota returns a producer's present limits.
func (c *Cluster) ProduceQuota(user protocol.Principal) Quota {
	return c.quota(user, quota.ProducerBytes)
}

func (c *Client) fetchQuota() Quota { return c.cluster.quota(c.user.Principal, quota.ConsumerBytes) }

func (c *Cluster) quota(user protocol.Principal, bytes quota.Kind) (q Quota) {
	table := c.Image().Quotas()
	q.byteRate, _, _ = table.Client(bytes, user.Name, clientID)
	q.requestPercentage, _, _ = table.Client(quota.RequestPercentage, user.Name, clientID)
	return q
}

func throttledFor(wait time.Duration) error {
	return fmt.Errorf("%w, for another %v", ErrThrottled, max(wait, time.Second).Round(time.Second))
}

// lastThrottles has the time at which each broker has last throttled a Client.
type lastThrottles struct{ byBroker sync.Map }

func (l *lastThrottles) OnBrokerThrottle(broker kgo.BrokerMetadata, _ time.Duration, _ bool) {
	l.byBroker.Store(protocol.BrokerID(broker.NodeID), time.Now())
}

// lately tells a request quota, which delays each request by up to a second, from an outage.
func (l *lastThrottles) lately(broker protocol.BrokerID) bool {
	at, ok := l.byBroker.Load(broker)
	return ok && time.Since(at.(time.Time)) < 2*time.Second
}

// throttles holds back the users who have a quota. A broker only mutes a connection, which would look like an outage,
// and which a new connection escapes.
type throttles struct {
	mu    sync.Mutex // also guards each throttle's times
	byKey *lru.Cache[throttleKey, *throttle]
}

type throttleKey struct {
	user   protocol.Principal
	broker protocol.BrokerID
	quota  Quota // so that a changed quota applies at once
}

type throttle struct {
	inFlight mem.Semaphore // one second of the quota, or one larger batch
	until    time.Time
	reserved time.Time     // when the quota has covered the requests that reserve has admitted
	pending  time.Duration // the demand of those that have not ended
}

func (all *throttles) get(key throttleKey) *throttle {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byKey == nil {
		all.byKey = lru.New[throttleKey, *throttle](4 << 20)
	}
	t, ok := all.byKey.Get(key)
	if !ok {
		window := min(cmp.Or(key.quota.byteRate, math.MaxInt32), math.MaxInt32)
		t = &throttle{inFlight: mem.Semaphore{Max: max(int64(window), maxPaced), Fixed: true}}
		all.byKey.Put(key, t, 256)
	}
	return t
}

// extend makes a throttle last for at least pause.
func (all *throttles) extend(t *throttle, pause time.Duration) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if pause > max(0, time.Until(t.until)) {
		t.until = time.Now().Add(pause)
	}
}

// demand is how much of a quota's time a request takes at one leader.
type demand struct{ all, beforeLast time.Duration }

// timeFor is at most a day, so that a tiny quota causes no overflow.
func (q Quota) timeFor(bytes int) time.Duration {
	return time.Duration(min(float64(bytes)/q.byteRate, 24*60*60) * float64(time.Second))
}

// reserve admits a request at all its leaders or at none, so that concurrent requests do not count on the same time.
// An idle user is ahead by up to burst.
func (all *throttles) reserve(demands map[*throttle]demand, burst, patience time.Duration) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	now := time.Now()
	wait := func(t *throttle) time.Duration {
		throttled := t.until.Sub(now)
		atMost := max(throttled, 0) + t.pending // or the errors of the estimates would add up
		return max(throttled, min(t.reserved.Sub(now), atMost), -burst)
	}
	for t, d := range demands {
		needed := d.beforeLast
		if t.pending > 0 { // the others' later batches can come after all of this request
			needed = d.all
		}
		if excess := wait(t) + needed - patience; excess > 0 {
			return throttledFor(max(wait(t), excess))
		}
	}
	for t, d := range demands {
		t.reserved = now.Add(wait(t) + d.all)
		t.pending += d.all
	}
	return nil
}

// limit ends a request after timeout. One that can be written in part gets three times as long if a throttle has slowed
// it: its wait was only estimated, and other nodes and clients use the same quota.
func limit(ctx context.Context, timeout time.Duration, hasParts bool) (context.Context, context.CancelFunc) {
	if !hasParts {
		return context.WithTimeout(ctx, timeout)
	}
	slowed := new(atomic.Bool)
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, slowedKey{}, slowed), 3*timeout)
	check := time.AfterFunc(timeout, func() {
		if !slowed.Load() {
			cancel()
		}
	})
	return ctx, func() {
		check.Stop()
		cancel()
	}
}

type slowedKey struct{}

// noteSlowed tells limit that a request waits for a throttle.
func noteSlowed(ctx context.Context) {
	if slowed, ok := ctx.Value(slowedKey{}).(*atomic.Bool); ok {
		slowed.Store(true)
	}
}

// release ends a request that reserve has admitted.
func (all *throttles) release(demands map[*throttle]demand) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for t, d := range demands {
		t.pending -= d.all
	}
}

// left is negative after the throttle's end.
func (all *throttles) left(t *throttle) time.Duration {
	all.mu.Lock()
	defer all.mu.Unlock()
	return time.Until(t.until)
}

// pace calls send when the user's throttle has ended. send returns the next one. ctx must have a deadline.
func (c *Client) pace(ctx context.Context, to protocol.BrokerID, bytes int, send func() (time.Duration, error)) error {
	all, q := &c.cluster.throttles, c.cluster.ProduceQuota(c.user.Principal)
	if q == (Quota{}) {
		_, err := send()
		return err
	}
	t, share := all.get(throttleKey{c.user.Principal, to, q}), int64(bytes)
	if q.requestPercentage > 0 {
		share = max(share, t.inFlight.Max/maxPaced)
	}
	deadline, _ := ctx.Deadline()
	waiting, cancel := context.WithDeadline(ctx, deadline.Add(-answerTime))
	defer cancel()
	isAdmitted := t.inFlight.TryAcquire(share)
	if !isAdmitted && all.left(t) > -answerTime { // it queues behind throttled requests
		noteSlowed(ctx)
	}
	if !isAdmitted && !t.inFlight.Acquire(waiting, share) {
		if all.left(t) < -answerTime && to != protocol.NoBroker { // no throttle explains the wait
			return silenceError{broker: to, notSent: true}
		}
		return fmt.Errorf("%w, or its earlier requests are not answered", ErrThrottled)
	}
	defer t.inFlight.Release(share)
	if wait := all.left(t); wait > 0 {
		noteSlowed(ctx)
		if wait+answerTime > time.Until(deadline) || !retry.Sleep(ctx, wait) {
			return throttledFor(wait)
		}
	}
	pause, err := send()
	all.extend(t, pause)
	if pause > 0 {
		noteSlowed(ctx)
	}
	return err
}
