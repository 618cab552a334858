package group

// This file makes running consumers go back to their committed offsets when a restored topic takes a name. They keep
// their position by the name, and it may lie beyond records of the restored topic that they have not read.

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ottla/group/offsets"
	"ottla/group/runtime"
	"ottla/internal/base/async"
	"ottla/protocol"
)

// Rewind describes a topic that has taken a name.
type Rewind struct {
	Name string
	ID   protocol.TopicID
	// Starts has the offset for each partition in which a group has none, if it has any in ID or one of Sources. Without
	// one, a consumer that resets to the latest offset would skip the merged records. It may be empty.
	Starts  []protocol.Offset
	Sources []protocol.TopicID
}

// Rewind removes the members that consume a name from their groups, so that they rejoin and fetch the committed
// offsets. It returns the shards that it has covered, which are those that this broker leads.
func (c *Coordinator) Rewind(ctx context.Context, r Rewind) (shards []int32, err error) {
	var groups, shareGroups []string
	err = async.AwaitError(ctx, func(done func(error)) {
		c.shards.ReadAll(func(shard int32, s *Shard, _ protocol.Offset, _ time.Time) {
			shards, groups = append(shards, shard), append(groups, s.consumersOf(r)...)
			if len(r.Starts) > 0 {
				shareGroups = append(shareGroups, s.shares.ConsumersOf(r.Sources)...)
			}
		}, done)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list the groups: %w", err)
	}
	for _, group := range groups {
		if err := c.rewindGroup(ctx, group, r); err != nil {
			return nil, fmt.Errorf("cannot rewind a group: %w", err)
		}
	}
	for _, group := range shareGroups {
		if err := c.RestoreShareGroup(ctx, group, r.ID); err != nil {
			return nil, fmt.Errorf("cannot give a share group its positions: %w", err)
		}
	}
	return shards, nil
}

// consumersOf returns the groups that consume the name or have done so.
func (s *Shard) consumersOf(r Rewind) (groups []string) {
	for group := range s.groupIDs {
		reads, err := s.typeOf(group).Subscriptions(group) // fails for a group of other members than consumers
		if err == nil && (reads(r.Name) || s.hasConsumed(group, r)) {
			groups = append(groups, group)
		}
	}
	return groups
}

func (s *Shard) hasConsumed(group string, r Rewind) bool {
	return s.offsets.HasAnyOf(group, append(slices.Clone(r.Sources), r.ID))
}

func (c *Coordinator) rewindGroup(ctx context.Context, group string, r Rewind) error {
	members, err := await(ctx, c, group, func(s *Shard, now time.Time) (_ []string, records []runtime.Record, _ error) {
		if s.hasConsumed(group, r) {
			starts := map[int32]offsets.Commit{}
			for n, start := range r.Starts {
				starts[int32(n)] = offsets.Commit{Offset: start}
			}
			records, _ = s.offsets.Restore(now, group, r.ID, r.Name, starts)
		}
		return s.memberIDs(group), records, nil
	})
	if err != nil {
		return err
	}
	return c.expel(ctx, group, members, "topic "+r.Name+" was restored")
}

func (c *Coordinator) expel(ctx context.Context, group string, members []string, reason string) error {
	const mostAtOnce = 256
	for some := range slices.Chunk(members, mostAtOnce) {
		err := async.AwaitError(ctx, func(done func(error)) {
			c.write(group, func(s *Shard, now time.Time) runtime.Effects {
				e := s.expel(now, group, some, reason)
				e.Ordered = true
				return respond(e, error(nil), done, done)
			}, done)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Shard) expel(now time.Time, group string, members []string, reason string) runtime.Effects {
	t := s.typeOf(group)
	if !t.Has(group) {
		return runtime.Effects{}
	}
	s.expelledAt = now
	return t.Expel(now, group, members, reason)
}
