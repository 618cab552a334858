package node

import (
	"log/slog"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/replica"
)

// shardFollower tells a coordinator which partitions (shards) of its internal topic this broker leads.
type shardFollower struct {
	topic    string
	broker   protocol.BrokerID
	replicas *replica.Manager
	logger   *slog.Logger
	lead     func(shard int32, epoch protocol.LeaderEpoch, l *replica.Leadership)
	resign   func(shard int32, epoch protocol.LeaderEpoch)
}

// apply is a metadata subscriber. It must be subscribed after the replica manager.
func (f *shardFollower) apply(_ *image.Image, d *image.Delta) {
	for _, c := range d.Topics {
		switch {
		case c.New == nil && c.Old.Name == f.topic:
			for i := range c.Old.Partitions {
				f.resign(int32(i), protocol.NoLeaderEpoch)
			}
		case c.New != nil && c.New.Name == f.topic:
			for i := range c.New.Partitions {
				f.applyShard(c.New, int32(i))
			}
		}
	}
}

func (f *shardFollower) applyShard(t *image.Topic, shard int32) {
	state := &t.Partitions[shard]
	if state.Leader != f.broker {
		f.resign(shard, state.LeaderEpoch)
		return
	}
	l, err := f.replicas.Leadership(t.ID, shard, state.LeaderEpoch)
	if err != nil {
		f.logger.Error("cannot load the coordinator: the log of its partition is unavailable",
			slog.String("topic", t.Name), slog.Int("shard", int(shard)), slog.Any("error", err))
		return
	}
	f.lead(shard, state.LeaderEpoch, l)
}
