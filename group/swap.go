package group

// This file makes running consumers go back to their committed offsets when a restored topic takes a name. They keep
// their position by the name, and it may lie beyond records of the restored topic that they have not read.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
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
		c.write(group, func(s *Shard, now time.Time) (e runtime.Effects) {
			t := s.typeOf(group)
			if expels, ok := t.(expeller); ok && t.Has(group) {
				e = expels.Expel(now, group, members, reason)
				s.noteExpelled(now, group, members)
			}
			e.Ordered = true
			return respond(e, error(nil), done, done)
		}, done)
	})
}

type groupMember struct{ group, member string }

func (s *Shard) noteExpelled(now time.Time, group string, members []string) {
	if s.expelled == nil {
		s.expelled = map[groupMember]time.Time{}
	}
	for _, member := range members {
		s.expelled[groupMember{group, member}] = now
	}
}

// wasExpelled reports whether an OffsetFetch is from a member that may not know yet that it was removed. It gets its
// offsets, because the Java consumer throws UNKNOWN_MEMBER_ID from poll. Its next heartbeat makes it rejoin.
func (s *Shard) wasExpelled(g *kmsg.OffsetFetchRequestGroup) bool {
	if g.MemberID == nil {
		return false
	}
	_, found := s.expelled[groupMember{g.Group, *g.MemberID}]
	return found
}

// refusalFor has a removed member rejoin also if its empty group has since expired or become a classic one. Clients
// take GROUP_ID_NOT_FOUND for fatal.
func (s *Shard) refusalFor(m groupMember, epoch int32, err error) error {
	if _, found := s.expelled[m]; found && epoch > 0 && errors.Is(err, kerr.GroupIDNotFound) {
		return kerr.UnknownMemberID
	}
	return err
}

// forgetExpelled waits far longer than any heartbeat interval.
func (s *Shard) forgetExpelled(now time.Time) {
	maps.DeleteFunc(s.expelled, func(_ groupMember, at time.Time) bool { return now.Sub(at) > 5*time.Minute })
}
