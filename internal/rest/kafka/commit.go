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
	if c.config.Redeliver {
		if err := c.checkReturned(offsets); err != nil {
			return err
		}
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

// checkReturned refuses a commit that would skip records, or that comes late and would undo a newer one.
func (c *Consumer) checkReturned(offsets map[Partition]Committed) error {
	for p, committed := range offsets {
		at, cause := c.reader.cursors[p], ""
		switch {
		case at == nil:
			cause = "the instance does not read that partition now"
		case committed.Offset < at.floor:
			cause = fmt.Sprintf("a commit or a seek has moved on to offset %d", at.floor)
		case committed.Offset > max(at.next, at.furthest):
			cause = "no poll has returned that record since the last assignment or seek"
		default:
			continue
		}
		return fmt.Errorf("%w: cannot commit offset %d of partition %s, because %s; nothing is committed",
			ErrIllegalState, committed.Offset-1, p, cause)
	}
	return nil
}

// confirm notes that the client has committed the records before an offset.
func (c *Consumer) confirm(p Partition, offset int64) {
	if c.config.Redeliver {
		at := c.reader.cursors[p]
		at.floor, at.next = offset, max(at.next, offset) // a late repetition of the poll may have returned fewer records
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
