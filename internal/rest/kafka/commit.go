package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

func (c *Consumer) autoCommit(ctx context.Context) error {
	if !c.config.AutoCommit || len(c.polled) > 0 {
		return nil
	}
	return c.commitPositions(ctx, false)
}

// CommitPositions commits all that was polled.
func (c *Consumer) CommitPositions(ctx context.Context) error {
	c.assumeDelivery()
	return c.commitPositions(ctx, true)
}

func (c *Consumer) commitPositions(ctx context.Context, alsoUnchanged bool) error {
	offsets := map[Partition]Committed{}
	for p, offset := range c.reader.Positions() {
		_, err := c.client.leaderOf(p)
		if !errors.Is(err, ErrDeleted) && (alsoUnchanged || offset != c.owned[p]) {
			offsets[p] = Committed{Offset: offset}
		}
	}
	return c.Commit(ctx, offsets)
}

// Commit stores offsets for the group.
func (c *Consumer) Commit(ctx context.Context, offsets map[Partition]Committed) error {
	if len(offsets) == 0 {
		return nil
	}
	err := retrying(ctx, func() error {
		err := c.commit(ctx, offsets)
		if errors.Is(err, kerr.StaleMemberEpoch) && c.heartbeat(ctx, c.owned) == nil { // a response was lost
			return c.commit(ctx, offsets)
		}
		return err
	})
	if c.epoch == notMember && errors.Is(err, kerr.UnknownMemberID) {
		err = fmt.Errorf("%w: the group has members, and the instance is not one of them; subscribe, use another "+
			"group, or read with auto.commit.enable=false", ErrIllegalState)
	}
	if err != nil {
		return fmt.Errorf("cannot commit the offsets of group %s: %w", c.group, err)
	}
	for p, committed := range offsets {
		c.confirm(p, committed.Offset)
	}
	return nil
}

// confirm notes that the client has committed the records before an offset.
func (c *Consumer) confirm(p Partition, offset int64) {
	if position := c.reader.position(p); c.config.Redeliver && position >= 0 && position < offset {
		c.reader.SetPosition(p, offset) // a late repetition of the poll has returned fewer records
	}
	if before, owned := c.owned[p]; owned && (before < 0 || offset == c.reader.position(p)) {
		c.owned[p] = offset
	}
	s, polled := c.polled[p]
	s.first = max(s.first, offset)
	if polled && s.first <= s.last {
		c.polled[p] = s
	} else {
		delete(c.polled, p)
	}
}
