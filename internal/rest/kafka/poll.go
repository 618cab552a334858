package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
)

// linger is how long a Poll that has enough records waits for the leaders that have not answered yet.
const linger = 100 * time.Millisecond

// Poll visits records until visit refuses one, until it has caught up with at least minBytes, or for wait. An error
// leaves the visited records read.
func (c *Consumer) Poll(ctx context.Context, wait time.Duration, minBytes int, visit Visit) error {
	if c.subscription.IsZero() && len(c.chosen) == 0 {
		return fmt.Errorf("%w: the instance has neither a subscription nor assignments", ErrIllegalState)
	}
	clear(c.polled)
	if err := retrying(ctx, func() error { return c.Maintain(ctx) }); err != nil {
		return err
	}
	if err := c.autoCommit(ctx); err != nil {
		return err
	}

	full, bytes, lastRecord := false, 0, time.Time{}
	take := func(p Partition, r *batch.Record) bool {
		full = !visit(p, r)
		if full {
			return false
		}
		s, begun := c.polled[p]
		if !begun {
			s.first = int64(r.Offset)
		}
		c.polled[p] = span{s.first, int64(r.Offset)}
		bytes += len(r.Key) + len(r.Value)
		lastRecord = time.Now()
		return true
	}
	c.reader.Refresh()
	for deadline := time.Now().Add(wait); ; {
		if err := c.read(ctx, take); err != nil {
			return err
		}
		enough := len(c.polled) > 0 && bytes >= minBytes
		if full || (enough && (c.reader.CaughtUp() || time.Since(lastRecord) >= linger)) {
			return nil
		}
		if time.Now().After(deadline) {
			return cmp.Or(c.placing.lasting(), c.reader.Stalled())
		}
	}
}

// Undo makes the records of the last Poll unread, because they have not reached the client.
func (c *Consumer) Undo() {
	for p, s := range c.polled {
		if c.reader.cursors[p] != nil {
			c.reader.SetPosition(p, s.first)
		}
	}
	clear(c.polled)
}

func (c *Consumer) read(ctx context.Context, visit Visit) error {
	if err := retrying(ctx, func() error { return c.Maintain(ctx) }); err != nil {
		return err
	}
	if err := c.findPositions(ctx); err != nil {
		return err
	}
	err := c.reader.Read(ctx, linger, visit)
	if lost, ok := errors.AsType[*OutOfRangeError](err); ok && c.config.Reset != NoReset {
		return c.reset(ctx, lost.Partition)
	}
	return err
}

// findPositions gives the reader the partitions that it lacks. One that is unavailable does not hold up the others.
func (c *Consumer) findPositions(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var unavailable error
	for p := range c.owned {
		if c.reader.cursors[p] != nil || ctx.Err() != nil {
			continue
		}
		err := c.findPosition(ctx, p)
		if err != nil && !kerr.IsRetriable(err) && ctx.Err() == nil {
			return err
		}
		unavailable = cmp.Or(unavailable, err)
	}
	c.placing.note(unavailable)
	return nil
}

func (c *Consumer) findPosition(ctx context.Context, p Partition) error {
	if _, err := c.client.leaderOf(p); err != nil {
		return fmt.Errorf("cannot read partition %s: %w", p, err)
	}
	committed, err := c.Committed(ctx, p)
	if err != nil {
		return err
	}
	if committed.Offset < 0 {
		return c.reset(ctx, p)
	}
	c.owned[p] = committed.Offset
	c.reader.SetPosition(p, committed.Offset)
	return nil
}

func (c *Consumer) reset(ctx context.Context, p Partition) error {
	if c.config.Reset == NoReset {
		return fmt.Errorf("%w: the group has no offset in partition %s, and auto.offset.reset is none", ErrIllegalState, p)
	}
	offset, err := c.client.ListOffset(ctx, p, c.config.Reset, c.config.Isolation)
	if err == nil {
		c.reader.SetPosition(p, offset)
	}
	return err
}
