package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ottla/log/batch"
)

// linger is how long a Poll that has enough records waits for the leaders that have not answered yet.
const linger = 100 * time.Millisecond

// Poll visits records until visit refuses one, until it has caught up with at least minBytes, or for wait. An error
// leaves the visited records read. undo makes them unread, for a response that has not reached the client.
func (c *Consumer) Poll(ctx context.Context, wait time.Duration, minBytes int, visit Visit) (undo func(), _ error) {
	firsts := map[Partition]int64{}
	undo = func() {
		for p, offset := range firsts {
			if c.reader.cursors[p] != nil {
				c.reader.SetPosition(p, offset)
			}
		}
	}
	if c.subscription.IsZero() && len(c.chosen) == 0 {
		return undo, fmt.Errorf("%w: the instance has neither a subscription nor assignments", ErrIllegalState)
	}
	c.processing = false
	if err := retrying(ctx, func() error { return c.Maintain(ctx) }); err != nil {
		return undo, err
	}
	if err := c.autoCommit(ctx); err != nil {
		return undo, err
	}

	full, bytes, lastRecord := false, 0, time.Time{}
	take := func(p Partition, r *batch.Record) bool {
		full = !visit(p, r)
		if full {
			return false
		}
		if _, begun := firsts[p]; !begun {
			firsts[p] = int64(r.Offset)
		}
		bytes += len(r.Key) + len(r.Value)
		c.processing, lastRecord = true, time.Now()
		return true
	}
	c.reader.Refresh()
	for deadline := time.Now().Add(wait); ; {
		if err := c.read(ctx, take); err != nil {
			return undo, err
		}
		enough := c.processing && bytes >= minBytes
		if full || (enough && (c.reader.CaughtUp() || time.Since(lastRecord) >= linger)) {
			return undo, nil
		}
		if time.Now().After(deadline) {
			return undo, c.reader.Stalled()
		}
	}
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

// findPositions gives the reader the partitions that it lacks.
func (c *Consumer) findPositions(ctx context.Context) error {
	for p := range c.owned {
		if c.reader.cursors[p] != nil {
			continue
		}
		committed, err := c.Committed(ctx, p)
		if err != nil {
			return err
		}
		if committed.Offset >= 0 {
			c.owned[p] = committed.Offset
			c.reader.SetPosition(p, committed.Offset)
		} else if err := c.reset(ctx, p); err != nil {
			return err
		}
	}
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
