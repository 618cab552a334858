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
	// answers has what the leaders have said. It is nil except during the second check, so that an
	// old answer is never used.
	answers lagPartitions
}

// bounds is Topics.Bounds for a partition that this broker does not lead.
func (r *remoteExpiry) bounds(
	tp protocol.TopicPartition, id protocol.TopicID,
) (start, end protocol.Offset, known bool) {
	if r.answers != nil {
		p := r.answers[tp]
		if p == nil || p.topicID != id {
			return 0, 0, false
		}
		return p.start, p.end, true
	}
	if r.unknown == nil {
		r.unknown = map[protocol.TopicPartition]bool{}
	}
	r.unknown[tp] = true
	return 0, 0, false
}

// checked is called at the end of a complete check.
func (r *remoteExpiry) checked() {
	partitions := slices.Collect(maps.Keys(r.unknown))
	r.unknown, r.answers = nil, nil
	if len(partitions) > 0 && r.ask != nil {
		r.ask(partitions)
	}
}

// knownBounds asks the leaders, and leaves out the partitions for which they give no answer.
func (c *Coordinator) knownBounds(ctx context.Context, partitions []protocol.TopicPartition) lagPartitions {
	all := lagPartitions{}
	for _, tp := range partitions {
		c.lagPartition(all, tp)
	}
	c.findBounds(ctx, all)
	maps.DeleteFunc(all, func(_ protocol.TopicPartition, p *lagPartition) bool { return p.start < 0 || p.end < 0 })
	return all
}

// findDrained asks the leaders how far their partitions are drained, and starts the shard's second check.
func (c *Coordinator) findDrained(ctx context.Context, shard int32, partitions []protocol.TopicPartition) {
	all := c.knownBounds(ctx, partitions)
	if len(all) == 0 {
		return
	}
	c.shards.Write(shard, func(s *Shard, now time.Time) runtime.Effects {
		s.remote.answers, s.nextCheck = all, now
		return runtime.Effects{}
	}, func(err error) {
		c.Logger.Debug("offset expiry is left to the next check", slog.Int("partition", int(shard)), slog.Any("error", err))
	})
}
