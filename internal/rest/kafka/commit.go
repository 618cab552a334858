package kafka

import (
	"cmp"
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
	if !c.config.Redeliver {
		return c.store(ctx, offsets)
	}
	safe, refusal := c.safeOffsets(offsets)
	return cmp.Or(c.store(ctx, safe), refusal)
}

func (c *Consumer) store(ctx context.Context, offsets map[Partition]Committed) error {
	if len(offsets) == 0 {
		return nil
	}
	err := retrying(ctx, func() error {
		if c.epoch == joining { // KeepAlive has left that to the client's next request
			if err := c.beat(ctx); err != nil {
				return err
			}
		}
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

// safeOffsets leaves out the offsets that would skip records, or undo a newer commit.
func (c *Consumer) safeOffsets(offsets map[Partition]Committed) (safe map[Partition]Committed, refusal error) {
	safe = map[Partition]Committed{}
	refuse := func(p Partition, cause string) {
		refusal = fmt.Errorf("%w: cannot commit offset %d of partition %s, because %s; this affects no other partition",
			ErrIllegalState, offsets[p].Offset-1, p, cause)
	}
	for p, committed := range offsets {
		switch at := c.reader.cursors[p]; {
		case at == nil:
			refuse(p, "the instance does not read that partition now")
		case committed.Offset > max(at.next, at.furthest):
			refuse(p, "no poll has returned a record with that offset since the last assignment or seek")
		case committed.Offset == c.owned[p] && committed.Offset <= at.floor: // a repeated request
		case committed.Offset < min(c.owned[p], at.floor): // a newer commit covers these records
		default:
			safe[p] = committed
		}
	}
	return safe, refusal
}

// confirm notes that the client has committed the records before an offset.
func (c *Consumer) confirm(p Partition, offset int64) {
	if c.config.Redeliver {
		at := c.reader.cursors[p]
		c.owned[p], at.floor = offset, offset
		at.next = max(at.next, offset) // a late repetition of the poll may have returned fewer records
	} else if before, owned := c.owned[p]; owned && (before < 0 || offset == c.reader.position(p)) {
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
