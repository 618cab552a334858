package feature

import (
	"log/slog"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/replica"
)

// ShardFollower tells a coordinator which partitions (shards) of its internal topic this broker leads.
type ShardFollower struct {
	Host   *Host
	Topic  string
	Lead   func(shard int32, epoch protocol.LeaderEpoch, l *replica.LeaderLog)
	Resign func(shard int32, epoch protocol.LeaderEpoch)
}

// Apply is a metadata subscriber. It must be subscribed after the replica manager.
func (f *ShardFollower) Apply(_ *image.Image, d *image.Delta) {
	for _, c := range d.Topics {
		switch {
		case c.New == nil && c.Old.Name == f.Topic:
			for i := range c.Old.Partitions {
				f.Resign(int32(i), protocol.NoLeaderEpoch)
			}
		case c.New != nil && c.New.Name == f.Topic:
			for i := range c.New.Partitions {
				f.applyShard(c.New, int32(i))
			}
		}
	}
}

func (f *ShardFollower) applyShard(t *image.Topic, shard int32) {
	state := &t.Partitions[shard]
	if state.Leader != f.Host.ID {
		f.Resign(shard, state.LeaderEpoch)
		return
	}
	l, err := f.Host.Replicas.LeaderLog(t.ID, shard, state.LeaderEpoch)
	if err != nil {
		f.Host.Logger.Error("cannot load the coordinator: the log of its partition is unavailable",
			slog.String("topic", t.Name), slog.Int("shard", int(shard)), slog.Any("error", err))
		return
	}
	f.Lead(shard, state.LeaderEpoch, l)
}
