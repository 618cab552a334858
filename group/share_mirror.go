package group

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/group/share"
	"ottla/group/share/state"
	"ottla/internal/meta/mirror/position"
	"ottla/protocol"
)

func (p positionStore) Claim(ctx context.Context, group string) error {
	return p.c.operate(ctx, group, func(o *shareOperation) error {
		return o.decide(func(gs *share.Groups, now time.Time) (runtime.Effects, error) { return gs.Claim(now, group), nil })
	})
}

func (p positionStore) Rewind(ctx context.Context, group string) error {
	return p.c.operate(ctx, group, func(o *shareOperation) error {
		g, err := o.positions()
		if err != nil {
			return err
		}
		copied := position.Set{}
		for tp, stored := range g.Stored {
			copied[tp] = stored.Position
		}
		return o.resetToCopy(copied)
	})
}

// positions returns the start offsets of the group for a mirror. What a filter or retention has passed since they were
// copied does not count.
func (o *shareOperation) positions() (position.Group, error) {
	if o.c.Cluster().Feature(protocol.ShareFeature) < protocol.ShareGroupsLevel {
		return position.Group{}, protocol.Errorf(kerr.UnsupportedVersion, "share.version is not finalized.")
	}
	var g position.Group
	err := o.decide(func(gs *share.Groups, _ time.Time) (runtime.Effects, error) {
		g = gs.Copied(o.group)
		return runtime.Effects{}, nil
	})
	if err != nil {
		return position.Group{}, err
	}
	if g.Closed || len(g.Stored) == 0 {
		return g, nil
	}
	var partitions []protocol.TopicPartition
	var keys []state.Key
	for tp, stored := range g.Stored {
		partitions = append(partitions, tp)
		keys = append(keys, state.Key{Group: o.group, TopicID: stored.TopicID, Partition: tp.Partition})
	}
	for n, summary := range o.c.ShareState.Summarize(o.ctx, keys) {
		if summary.Err != nil {
			return position.Group{}, shareStateError(summary.Err)
		}
		stored := g.Stored[partitions[n]]
		stored.Offset = min(stored.Offset, summary.StartOffset)
		g.Stored[partitions[n]] = stored
	}
	return g, nil
}

// copy resets the group to those of a mirror's start offsets that it takes.
func (o *shareOperation) copy(positions position.Set) error {
	g, err := o.positions()
	if err != nil {
		return err
	}
	taken := maps.Clone(positions)
	maps.DeleteFunc(taken, func(tp protocol.TopicPartition, p position.Position) bool { return !g.Takes(tp, p, false) })
	return o.resetToCopy(taken)
}

func (o *shareOperation) resetToCopy(positions position.Set) error {
	var starts []state.Initial
	for tp, p := range positions {
		key := state.Key{Group: o.group, TopicID: p.TopicID, Partition: tp.Partition}
		starts = append(starts, state.Initial{Key: key, StartOffset: p.Offset})
	}
	err := o.decide(func(gs *share.Groups, now time.Time) (runtime.Effects, error) {
		if !gs.TakesCopies(o.group) {
			starts = nil
			return runtime.Effects{}, nil
		}
		return gs.BeginCopy(now, o.group, starts)
	})
	if err != nil || len(starts) == 0 {
		return err
	}
	var d share.Done
	failure := firstError(o.initialize(starts, &d))
	if err := o.finish(d, failure); err != nil {
		return err
	}
	return o.decide(func(gs *share.Groups, now time.Time) (runtime.Effects, error) {
		return gs.FinishCopy(now, o.group, starts), nil
	})
}

// shareHeartbeatRefreshed is shareHeartbeat. Before a group's first member joins, the mirrors copy it a last time.
func (c *Coordinator) shareHeartbeatRefreshed(
	client protocol.Client, req *kmsg.ShareGroupHeartbeatRequest, done func(kmsg.Response),
) {
	followed := func(topic string) bool { return c.Mirrors.Follows(req.GroupID, topic) }
	if req.MemberEpoch != 0 || c.Mirrors == nil || !slices.ContainsFunc(req.SubscribedTopicNames, followed) {
		c.shareHeartbeat(client, req, done)
		return
	}
	refuse := func(err error) {
		done(&kmsg.ShareGroupHeartbeatResponse{
			Version: req.Version, ErrorCode: protocol.ErrorCode(err), ErrorMessage: protocol.ErrorMessage(err),
		})
	}
	join := func(usable bool) {
		if usable {
			c.shareHeartbeat(client, req, done)
		} else {
			refuse(protocol.Errorf(kerr.CoordinatorLoadInProgress, "A mirror is still copying the group's offsets."))
		}
	}
	c.read(req.GroupID, func(s *Shard, _ protocol.Offset, _ time.Time) {
		if !s.shares.TakesCopies(req.GroupID) {
			join(true)
			return
		}
		id := position.ID{Name: req.GroupID, Share: true}
		c.Mirrors.Refresh(position.Request{ID: id, Asker: position.Consumer}, join)
	}, refuse)
}

// CopyDeleted deletes the share groups that have consumed nothing but a mirror's topics, now deleted. It must come
// before TopicDeleted.
func (c *Coordinator) CopyDeleted(topic protocol.TopicID) {
	for shard := range c.Topics.GroupPartitions() {
		c.shards.Write(shard, func(s *Shard, _ time.Time) runtime.Effects {
			return runtime.Effects{Records: s.shares.DeleteVacant(topic)}
		}, func(error) {}) // a group that stays is vacant, and expires
	}
}
