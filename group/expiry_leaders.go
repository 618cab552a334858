package group

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"ottla/group/runtime"
	"ottla/protocol"
)

// remoteExpiry lets offsets expire whose partitions other brokers lead. A check for expired offsets
// notes those partitions and keeps their offsets. The coordinator then asks the leaders, outside the
// shard's turn, and the check runs once more with their answers.
type remoteExpiry struct {
	ask     func([]protocol.TopicPartition) // nil if other brokers cannot be reached
	unknown map[protocol.TopicPartition]bool
	// drained has the partitions without records, with their topic ids. It is nil except during the
	// second check, so that an old answer is never used.
	drained map[protocol.TopicPartition]protocol.TopicID
}

// hasRecords is the cautious answer about a partition that this broker does not lead.
func (r *remoteExpiry) hasRecords(tp protocol.TopicPartition, id protocol.TopicID) bool {
	if r.drained != nil {
		drainedID, drained := r.drained[tp]
		return !drained || drainedID != id
	}
	if r.unknown == nil {
		r.unknown = map[protocol.TopicPartition]bool{}
	}
	r.unknown[tp] = true
	return true
}

// checked is called at the end of a complete check.
func (r *remoteExpiry) checked() {
	partitions := slices.Collect(maps.Keys(r.unknown))
	r.unknown, r.drained = nil, nil
	if len(partitions) > 0 && r.ask != nil {
		r.ask(partitions)
	}
}

// findDrained asks the leaders which partitions have no records, and starts the shard's second check.
func (c *Coordinator) findDrained(ctx context.Context, shard int32, partitions []protocol.TopicPartition) {
	all := lagPartitions{}
	for _, tp := range partitions {
		c.lagPartition(all, tp)
	}
	c.findBounds(ctx, all)
	drained := map[protocol.TopicPartition]protocol.TopicID{}
	for tp, p := range all {
		if p.start >= 0 && p.start == p.end { // both are negative if the leader has not answered
			drained[tp] = p.topicID
		}
	}
	if len(drained) == 0 {
		return
	}
	c.shards.Write(shard, func(s *Shard, now time.Time) runtime.Effects {
		s.remote.drained, s.nextCheck = drained, now
		return runtime.Effects{}
	}, func(err error) {
		c.Logger.Debug("offset expiry is left to the next check", slog.Int("partition", int(shard)), slog.Any("error", err))
	})
}
