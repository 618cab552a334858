package group

import (
	"context"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/async"
	"ottla/internal/base/tagged"
	"ottla/internal/meta/mirror/position"
	"ottla/protocol"
)

// Positions returns the store through which mirrors copy the groups of another cluster.
func (c *Coordinator) Positions() position.Store { return positionStore{c} }

type positionStore struct{ c *Coordinator }

func (p positionStore) Group(ctx context.Context, id position.ID) (g position.Group, err error) {
	if id.Share {
		err = p.c.operate(ctx, id.Name, func(o *shareOperation) (err error) {
			g, err = o.positions()
			return err
		})
		return g, err
	}
	return await(ctx, p.c, id.Name, func(s *Shard, _ time.Time) (position.Group, []runtime.Record, error) {
		return s.positions(id.Name), nil, nil
	})
}

func (p positionStore) Copy(ctx context.Context, id position.ID, positions position.Set, starting bool) (err error) {
	if id.Share {
		return p.c.operate(ctx, id.Name, func(o *shareOperation) error { return o.copy(positions) })
	}
	for more := true; more && err == nil; {
		more, err = await(ctx, p.c, id.Name, func(s *Shard, now time.Time) (bool, []runtime.Record, error) {
			return s.copyOffsets(now, id.Name, positions, starting)
		})
	}
	return err
}

// await makes a decision, and returns its result once its records and all earlier ones are committed.
func await[T any](
	ctx context.Context, c *Coordinator, group string, decide func(*Shard, time.Time) (T, []runtime.Record, error),
) (T, error) {
	return async.AwaitResult(ctx, func(done func(T, error)) {
		fail := func(err error) { done(*new(T), err) }
		c.write(group, func(s *Shard, now time.Time) runtime.Effects {
			result, records, err := decide(s, now)
			if err != nil {
				fail(err)
				return runtime.Effects{}
			}
			committed := func() { done(result, nil) }
			return runtime.Effects{Records: records, Ordered: true, Committed: committed, Failed: fail}
		}, fail)
	})
}

func (s *Shard) hasMembers(group string) bool {
	t := s.typeOf(group)
	_, empty := t.EmptySince(group)
	return !empty && t != s.shares
}

func (s *Shard) positions(group string) position.Group {
	g := position.Group{
		Stored: s.offsets.Positions(group, s.topics.ID), Members: s.hasMembers(group),
		Committed: map[string]bool{}, Subscribed: map[string]bool{},
	}
	reads, unknown := s.typeOf(group).Subscriptions(group)
	for tp, stored := range g.Stored {
		if stored.Origin == position.Own {
			g.Committed[tp.Topic] = true
		}
		if g.Members && (unknown != nil || reads(tp.Topic)) {
			g.Subscribed[tp.Topic] = true
		}
	}
	return g
}

// copyOffsets decides which offsets the group takes. more says that they do not all go into one write.
func (s *Shard) copyOffsets(
	now time.Time, group string, positions position.Set, starting bool,
) (more bool, _ []runtime.Record, _ error) {
	if s.typeOf(group) == s.shares {
		return false, nil, kind.NotOfType(group, "consumer")
	}
	g, taken := s.positions(group), maps.Clone(positions)
	maps.DeleteFunc(taken, func(tp protocol.TopicPartition, p position.Position) bool {
		id, exists := s.topics.ID(tp.Topic)
		return !exists || id != p.TopicID || !g.Takes(tp, p, starting)
	})
	records, growth := s.offsets.Copy(now, group, taken)
	err := s.admit(now, group, usage{groupPool: growth}, kerr.InvalidCommitOffsetSize)
	return len(records) < len(taken), records, err
}

// fetchRefreshed is fetchGroup after the mirrors have brought the offsets up to date that are not the group's own.
func (c *Coordinator) fetchRefreshed(
	q fetchQuery, g kmsg.OffsetFetchRequestGroup, done func(kmsg.OffsetFetchResponseGroup),
) {
	stored := tagged.Has(&g.UnknownTags, position.StoredTag)
	if stored || c.Mirrors == nil || !c.Mirrors.Follows(g.Group, "") {
		c.fetchGroup(q, g, done)
		return
	}
	c.refreshOffsets(q, g, done) // apart, so that nothing escapes to the heap without mirrors
}

func (c *Coordinator) refreshOffsets(
	q fetchQuery, g kmsg.OffsetFetchRequestGroup, done func(kmsg.OffsetFetchResponseGroup),
) {
	refuse := func(err error) {
		done(kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: protocol.ErrorCode(err)})
	}
	answer := func(usable bool) {
		switch {
		case usable:
			c.fetchGroup(q, g, done)
		case q.stable && g.Topics != nil:
			done(unstableOffsets(g))
		default:
			refuse(kerr.CoordinatorLoadInProgress)
		}
	}
	c.read(g.Group, func(s *Shard, _ protocol.Offset, _ time.Time) {
		r := position.Request{ID: position.ID{Name: g.Group}, Partitions: s.notOwn(g)}
		switch {
		case g.Topics != nil && r.Partitions == nil, s.typeOf(g.Group) == s.shares:
			answer(true)
			return
		case q.stable, g.Topics != nil && s.hasMembers(g.Group):
			r.Asker = position.Consumer
		case g.Topics != nil:
			r.Asker = position.Anyone
		}
		c.Mirrors.Refresh(r, answer)
	}, refuse)
}

// notOwn returns the partitions of a request for which the group has not committed here.
func (s *Shard) notOwn(g kmsg.OffsetFetchRequestGroup) (partitions []protocol.TopicPartition) {
	for _, t := range g.Topics {
		id, _ := s.topics.ID(t.Topic)
		for _, p := range t.Partitions {
			if tp := (protocol.TopicPartition{Topic: t.Topic, Partition: p}); !s.offsets.IsOwn(g.Group, tp, id) {
				partitions = append(partitions, tp)
			}
		}
	}
	return partitions
}

// unstableOffsets is the refusal that clients retry without a limit, if they require stable offsets.
func unstableOffsets(g kmsg.OffsetFetchRequestGroup) kmsg.OffsetFetchResponseGroup {
	resp := kmsg.OffsetFetchResponseGroup{Group: g.Group}
	for _, t := range g.Topics {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
				Partition: p, Offset: -1, LeaderEpoch: -1, Metadata: new(""), ErrorCode: kerr.UnstableOffsetCommit.Code,
			})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}
