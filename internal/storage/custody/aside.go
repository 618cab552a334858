package custody

// This file deletes the segments that logs have set aside, once the store is known to have their records.

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"ottla/internal/storage/status"
	"ottla/log"
	"ottla/protocol"
)

// asideDoubt is why a log.Aside stays.
type asideDoubt struct {
	err     error
	since   time.Time
	reached protocol.Offset // the check has stopped here
}

var errUnchecked = errors.New("segments were set aside, and their objects have not been read yet")

// runAsides checks one directory at a time until ctx ends. No replica waits for that.
func (c *Custodian) runAsides(ctx context.Context) {
	for ticks := time.Tick(retryPause); ; {
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		}
		for _, a := range c.o.Asides() {
			if ctx.Err() == nil {
				c.checkAside(ctx, a)
			}
		}
	}
}

func (c *Custodian) checkAside(ctx context.Context, a log.Aside) {
	c.mu.Lock()
	before := c.asides[a]
	c.mu.Unlock()
	reached, err := c.surveyAside(ctx, a, max(a.From, before.reached))
	if lost, ok := errors.AsType[*lostObject](err); ok {
		c.suspect(ctx, a.Partition, lost.Range)
		if !isLost(before.err) {
			c.o.Logger.Warn("keeping segments that were set aside, because their object is missing or corrupt",
				slog.String("directory", a.Path), slog.Any("error", err))
		}
	}
	if err == nil {
		a.Remove()
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		delete(c.asides, a)
	case before.err == nil:
		c.asides[a] = asideDoubt{err, time.Now(), reached}
	default:
		c.asides[a] = asideDoubt{err, before.since, reached}
	}
}

// surveyAside begins where the previous check has stopped, so that a lasting doubt costs one request each time.
func (c *Custodian) surveyAside(ctx context.Context, a log.Aside, from protocol.Offset) (protocol.Offset, error) {
	if _, tiered := c.o.Topic(a.Partition.ID); !tiered || !a.Exists() {
		return a.Next, nil
	}
	reached, err := c.run(ctx, survey{partition: a.Partition, from: from, toIfListed: a.Next})
	if err != nil {
		return reached, err
	}
	return c.run(ctx, survey{partition: a.Partition, from: a.From, toIfListed: from, readBack: from})
}

// asideStatus is a part of Status.
func (c *Custodian) asideStatus() (kept []status.Kept) {
	for _, a := range c.o.Asides() {
		c.mu.Lock()
		doubt, known := c.asides[a]
		c.mu.Unlock()
		if !known { // a trim must know of it at once
			doubt = asideDoubt{errUnchecked, time.Now(), a.From}
		}
		if topic, tiered := c.o.Topic(a.Partition.ID); tiered {
			kept = append(kept, status.Kept{
				Topic: topic, Partition: a.Partition.Partition, Offset: int64(doubt.reached), Directory: a.Path,
				Lost: isLost(doubt.err), Error: doubt.err.Error(), FailingMs: time.Since(doubt.since).Milliseconds(),
			})
		}
	}
	return kept
}
