package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ottla/internal/base/retry"
	"ottla/protocol"
)

// ErrThrottled says that a user is too far over a quota to wait.
var ErrThrottled = errors.New("the user is over its quota for producing")

// answerTime is the part of a request's time that a throttle must leave.
const answerTime = 10 * time.Second

// throttles has the users whom a broker throttles at present. The broker only mutes a connection, which would look like
// an outage, and which a new connection escapes.
type throttles struct{ sync.Map } // from throttleKey to *throttle

type throttleKey struct {
	user   protocol.Principal
	broker protocol.BrokerID
}

type throttle struct {
	lock  chan struct{} // guards until, and lets one request go at a time
	until time.Time
}

// pace calls send when the user's throttle has ended. send returns the next one.
func (all *throttles) pace(ctx context.Context, key throttleKey, send func() (time.Duration, error)) error {
	found, throttled := all.Load(key)
	if !throttled {
		pause, err := send()
		if pause > 0 {
			all.Store(key, &throttle{make(chan struct{}, 1), time.Now().Add(pause)})
		}
		return err
	}
	t := found.(*throttle)
	select {
	case t.lock <- struct{}{}:
		defer func() { <-t.lock }()
	case <-ctx.Done():
		return ErrThrottled
	}
	if wait := time.Until(t.until); wait > 0 {
		deadline, _ := ctx.Deadline()
		if deadline.Sub(t.until) < answerTime || !retry.Sleep(ctx, wait) {
			return fmt.Errorf("%w, for another %v", ErrThrottled, wait.Round(time.Second))
		}
	}
	pause, err := send()
	t.until = time.Now().Add(pause)
	if pause > 0 {
		all.LoadOrStore(key, t)
	} else {
		all.CompareAndDelete(key, t)
	}
	return err
}
