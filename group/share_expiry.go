package group

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ottla/group/runtime"
	"ottla/group/share"
	"ottla/group/share/state"
	"ottla/protocol"
)

// shareUpkeep schedules what a shard does for its share groups without a request.
type shareUpkeep struct {
	due      time.Time             // of share.Groups.Upkeep; zero if there is nothing to do
	expire   func(groups []string) // starts expireShareGroups; nil without a Coordinator
	expiring atomic.Bool           // expireShareGroups is queued or running
}

func (s *Shard) scheduleShareUpkeep(now time.Time) {
	for range s.shares.IDs() {
		s.shareUpkeep.due = now
		return
	}
}

// keepSharesUp stays due until a call finds nothing to write, so a failed write is repeated.
func (s *Shard) keepSharesUp(now time.Time) runtime.Effects {
	e := s.shares.Upkeep(now)
	if len(e.Records) == 0 {
		s.shareUpkeep.due = time.Time{}
	}
	return e
}

// checkIdleShares is the share groups' part of the periodic check for expired offsets.
func (s *Shard) checkIdleShares(now time.Time) {
	s.scheduleShareUpkeep(now)
	if s.shareUpkeep.expire == nil || s.shareUpkeep.expiring.Load() || s.inFirstRetention(s.shares.Cluster(), now) {
		return
	}
	var idle []string
	for id := range s.shares.IDs() {
		if _, ok := s.shares.Idle(id, now.Add(-s.settings.Retention)); ok {
			idle = append(idle, id)
		}
	}
	if len(idle) > 0 {
		s.shareUpkeep.expiring.Store(true)
		s.shareUpkeep.expire(idle)
	}
}

// expireShareGroups deletes those of a shard's idle groups that have no unfinished record. After a
// failure, the rest is left to the next check.
func (c *Coordinator) expireShareGroups(ctx context.Context, s *Shard, groups []string) {
	defer s.shareUpkeep.expiring.Store(false)
	for _, group := range groups {
		if err := c.operate(ctx, group, (*shareOperation).expire); err != nil {
			c.Logger.Debug("the expiry of share groups is left to the next check",
				slog.String("group", protocol.Printable(group)), slog.Any("error", err))
			c.syncShareState(group) // it finishes a deletion of state that has begun
			return
		}
	}
}

func (o *shareOperation) expire() error {
	var topics []share.Topic
	var since time.Time
	idle := false
	err := o.decide(func(gs *share.Groups, now time.Time) (runtime.Effects, error) {
		since = now.Add(-o.c.Settings.Retention)
		topics, idle = gs.Idle(o.group, since)
		return runtime.Effects{}, nil
	})
	if err != nil || !idle || o.mayHaveBacklog(topics) {
		return err
	}
	err = o.decide(func(gs *share.Groups, _ time.Time) (runtime.Effects, error) {
		if _, idle = gs.Idle(o.group, since); !idle { // a member has joined, or the group has become a queue
			return runtime.Effects{}, nil
		}
		return gs.BeginDeletion(o.group)
	})
	if err != nil || !idle {
		return err
	}
	o.c.Logger.Info("deleting a share group that has no unfinished record and no config, and has had no member for "+
		"offsets.retention.minutes", slog.String("group", protocol.Printable(o.group)))
	return o.finishDeletion()
}

// mayHaveBacklog reports whether a member that joins could get a record that is already written. It is
// true if a partition's leader or the share coordinator has not answered.
func (o *shareOperation) mayHaveBacklog(topics []share.Topic) bool {
	var keys []state.Key
	var stored, added []*lagPartition
	cluster, all := o.c.Cluster(), lagPartitions{}
	for _, t := range topics {
		current, _ := cluster.TopicByID(t.ID)
		for index := range current.Partitions {
			p := o.c.lagPartition(all, protocol.TopicPartition{Topic: t.Name, Partition: index})
			if _, initialized := slices.BinarySearch(t.Partitions, index); initialized {
				keys, stored = append(keys, state.Key{Group: o.group, TopicID: t.ID, Partition: index}), append(stored, p)
			} else {
				added = append(added, p)
			}
		}
	}
	if len(keys) == 0 {
		return false
	}
	summaries := o.c.ShareState.Summarize(o.ctx, keys)
	o.c.findBounds(o.ctx, all)
	for n, s := range summaries {
		switch p := stored[n]; {
		case s.Err != nil:
			return true
		case s.StartOffset == protocol.NoOffset: // without a config, the first fetch starts at the end
		case p.lag(0) == Unknown:
			return true
		case p.lag(0) > 0 && int64(p.end-s.StartOffset) != max(s.Finished, 0):
			return true // also if the state reaches beyond the log, which has then lost records and got new ones
		}
	}
	return slices.ContainsFunc(added, func(p *lagPartition) bool { return p.lag(0) != 0 })
}
