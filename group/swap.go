package group

// This file makes running consumers go back to their committed offsets when a restored topic takes a name. They keep
// their position by the name, and it may lie beyond records of the restored topic that they have not read.

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/internal/base/async"
	"ottla/internal/meta/mirror/position"
	"ottla/protocol"
)

// swapWatcher is an optional part of Topics.
type swapWatcher interface {
	// Swapping reports whether a topic has just taken another one's name, and serves no client yet.
	Swapping(id protocol.TopicID) bool
	// SwappedAt is when a topic last took another one's name. It is zero if the topic never has.
	SwappedAt(id protocol.TopicID) time.Time
}

// expeller is a kind.Groups whose members keep positions of their own.
type expeller interface {
	// Expel removes members of an existing group as if their sessions had expired. It ignores unknown ones.
	Expel(now time.Time, group string, members []string, reason string) runtime.Effects
}

// awaitsSwap reports whether a commit must wait, because its offsets are those of the name's previous topic.
func (s *Shard) awaitsSwap(topics []kmsg.OffsetCommitRequestTopic) bool {
	w, ok := s.topics.(swapWatcher)
	return ok && slices.ContainsFunc(topics, func(t kmsg.OffsetCommitRequestTopic) bool { return w.Swapping(t.TopicID) })
}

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
	members := map[string][]string{}
	var shareGroups []string
	err = async.AwaitError(ctx, func(done func(error)) {
		c.shards.ReadAll(func(shard int32, s *Shard, committed protocol.Offset, _ time.Time) {
			shards = append(shards, shard)
			s.findConsumers(committed, r, members)
			if len(r.Starts) > 0 {
				shareGroups = append(shareGroups, s.shares.ConsumersOf(r.Sources)...)
			}
		}, done)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list the groups: %w", err)
	}
	for group, ids := range members {
		if err := c.rewindGroup(ctx, group, ids, r); err != nil {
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

// findConsumers adds the groups that consume the name or have done so, with the members that must rejoin.
func (s *Shard) findConsumers(committed protocol.Offset, r Rewind, to map[string][]string) {
	for group := range s.groupIDs {
		t := s.typeOf(group)
		reads, err := t.Subscriptions(group) // fails for a group of other members than consumers
		if err != nil || !(reads(r.Name) || s.hasConsumed(group, r)) {
			continue
		}
		to[group] = memberIDs(t, committed, group)
	}
}

func (s *Shard) hasConsumed(group string, r Rewind) bool {
	return s.offsets.HasAnyOf(group, append(slices.Clone(r.Sources), r.ID))
}

func (c *Coordinator) rewindGroup(ctx context.Context, group string, members []string, r Rewind) (err error) {
	for more := len(r.Starts) > 0; more && err == nil; {
		more, err = await(ctx, c, group, func(s *Shard, now time.Time) (bool, []runtime.Record, error) {
			missing := s.missingOffsets(group, r)
			records, _ := s.offsets.Copy(now, group, missing)
			return len(records) < len(missing), records, nil
		})
	}
	if err != nil {
		return err
	}
	return c.expelAll(ctx, group, members, "topic "+r.Name+" was restored")
}

func (c *Coordinator) expelAll(ctx context.Context, group string, members []string, reason string) error {
	const mostAtOnce = 256
	for some := range slices.Chunk(members, mostAtOnce) {
		if err := c.expel(ctx, group, some, reason); err != nil {
			return err
		}
	}
	return nil
}

func (s *Shard) missingOffsets(group string, r Rewind) position.Set {
	missing := position.Set{}
	if !s.hasConsumed(group, r) {
		return missing
	}
	stored := s.offsets.Positions(group, s.topics.ID)
	for n, start := range r.Starts {
		tp := protocol.TopicPartition{Topic: r.Name, Partition: int32(n)}
		if _, has := stored[tp]; !has {
			missing[tp] = position.Position{TopicID: r.ID, Offset: start}
		}
	}
	return missing
}

func (c *Coordinator) expel(ctx context.Context, group string, members []string, reason string) error {
	return async.AwaitError(ctx, func(done func(error)) {
		c.write(group, func(s *Shard, now time.Time) runtime.Effects {
			e := s.expel(now, group, members, reason)
			e.Ordered = true
			return respond(e, error(nil), done, done)
		}, done)
	})
}

func (s *Shard) expel(now time.Time, group string, members []string, reason string) runtime.Effects {
	t := s.typeOf(group)
	expels, ok := t.(expeller)
	if !ok || !t.Has(group) {
		return runtime.Effects{}
	}
	var notes runtime.Effects
	for _, member := range members {
		notes = runtime.Join(notes, s.noteExpelled(now, groupMember{group, member}))
	}
	return runtime.Join(expels.Expel(now, group, members, reason), notes)
}
