package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
)

// linger is how long a Poll that has enough records waits for the leaders that have not answered yet.
const linger = 100 * time.Millisecond

// placingTime is how long one step of the search for positions may hold up the partitions that have theirs.
const placingTime = 3 * time.Second

// Poll visits records until visit refuses one, until it has caught up with at least minBytes, or for wait. An error
// leaves the visited records read.
func (c *Consumer) Poll(ctx context.Context, wait time.Duration, minBytes int, visit Visit) error {
	if c.subscription.IsZero() && len(c.chosen) == 0 {
		return fmt.Errorf("%w: the instance has neither a subscription nor assignments", ErrIllegalState)
	}
	if c.config.Redeliver {
		c.Undo()
	}
	c.assumeDelivery()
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
		s, at := c.polled[p], c.reader.cursors[p]
		if s.cursor != at {
			s.first = int64(r.Offset)
		}
		c.polled[p] = span{s.first, int64(r.Offset), at}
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

// assumeDelivery calls OnSkipRisk if the last Poll has left a position after uncommitted records.
func (c *Consumer) assumeDelivery() {
	for p, s := range c.polled {
		if s.cursor == c.reader.cursors[p] {
			c.config.OnSkipRisk()
			return
		}
	}
}

// Undo makes the uncommitted records of the last Poll unread, except in a partition with a newer seek.
func (c *Consumer) Undo() {
	for _, s := range c.polled {
		s.cursor.furthest = max(s.cursor.furthest, s.cursor.next)
		s.cursor.next = s.first
	}
	clear(c.polled)
}

func (c *Consumer) read(ctx context.Context, visit Visit) error {
	if err := retrying(ctx, func() error { return c.Maintain(ctx) }); err != nil {
		return err
	}
	if c.config.Reset == NoReset { // Maintain has left the client time to seek
		if err := c.findPositions(ctx); err != nil {
			return err
		}
	}
	err := c.reader.Read(ctx, linger, visit)
	if lost, ok := errors.AsType[*OutOfRangeError](err); ok && c.config.Reset != NoReset {
		if err := c.reset(ctx, lost.Partition); err != nil {
			return err
		}
		return c.commitStart(ctx, lost.Partition)
	}
	return err
}

// findPositions gives the reader the partitions that it lacks. One that is unavailable does not hold up the others.
func (c *Consumer) findPositions(ctx context.Context) error {
	var failure error
	var lacking []Partition
	for p := range missing(maps.Keys(c.owned), c.reader.cursors) {
		if _, err := c.client.leaderOf(p); err != nil {
			failure = graver(failure, fmt.Errorf("cannot read partition %s: %w", p, err))
		} else {
			lacking = append(lacking, p)
		}
	}
	uncommitted, err := c.resume(ctx, lacking)
	failure = graver(failure, err)
	if len(uncommitted) > 0 {
		resetCtx, cancel := context.WithTimeout(ctx, placingTime)
		defer cancel()
		failure = graver(failure, c.reset(resetCtx, uncommitted...))
		failure = graver(failure, c.commitStart(ctx, uncommitted...))
	}
	c.reportUncommittedStart()
	if failure != nil && !kerr.IsRetriable(failure) {
		return failure
	}
	c.placing.note(failure)
	return nil
}

// commitStart commits the positions that reset has found at the end, because the next owner of such a partition would
// begin at a later end. If that fails, the partitions lose their positions, so no Poll reads them without a commit.
// Without auto-commit, the group's offsets are the client's alone.
func (c *Consumer) commitStart(ctx context.Context, partitions ...Partition) error {
	if c.config.Reset != End || !c.config.AutoCommit {
		return nil
	}
	offsets := map[Partition]Committed{}
	for _, p := range partitions {
		if offset := c.reader.position(p); offset >= 0 {
			offsets[p] = Committed{Offset: offset}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, placingTime)
	defer cancel()
	err := c.store(ctx, offsets)
	if err != nil {
		for p := range offsets {
			c.reader.Remove(p)
		}
	}
	return err
}

// reportUncommittedStart calls OnSkipRisk while the next owner of a partition would begin at its end.
func (c *Consumer) reportUncommittedStart() {
	if c.config.Reset != End {
		return
	}
	for p := range c.reader.cursors {
		if c.owned[p] < 0 {
			c.config.OnSkipRisk()
			return
		}
	}
}

// resume moves to the group's offsets, and returns the partitions that have none.
func (c *Consumer) resume(ctx context.Context, partitions []Partition) (uncommitted []Partition, _ error) {
	ctx, cancel := context.WithTimeout(ctx, placingTime)
	defer cancel()
	offsets, err := c.Committed(ctx, partitions)
	for p, committed := range offsets {
		if committed.Offset < 0 {
			uncommitted = append(uncommitted, p)
		} else {
			c.owned[p] = committed.Offset
			c.reader.SetPosition(p, committed.Offset)
		}
	}
	return uncommitted, err
}

func (c *Consumer) reset(ctx context.Context, partitions ...Partition) error {
	if c.config.Reset == NoReset {
		return fmt.Errorf("%w: the group has no offset in partition %s, and auto.offset.reset is none",
			ErrIllegalState, partitions[0])
	}
	offsets, err := c.client.ListOffsets(ctx, c.config.Reset, c.config.Isolation, partitions...)
	for p, offset := range offsets {
		c.reader.SetPosition(p, offset)
	}
	return err
}
