package node

import (
	"context"

	"ottla/controller/image"
	"ottla/group/runtime"
	"ottla/group/share/deadletter"
	"ottla/group/share/state"
	"ottla/internal/feature"
	"ottla/protocol"
	"ottla/replica"
)

// shareState holds the components that make the progress of share groups durable.
type shareState struct {
	coordinator *state.Coordinator
	client      *state.Client
	deadLetters *deadletter.Writer
}

// openShareState opens the share coordinator, which follows the leaderships of __share_group_state,
// its client, and the writer of dead letters. It must run before the metadata does.
func (n *Node) openShareState() {
	cluster, topics, configs := shareStateCluster{n.metadata}, groupTopics{n.host}, n.configs
	n.metrics.shareState = runtime.NewMetrics(n.metrics.registry, state.Topic)
	coordinator := state.NewCoordinator(state.CoordinatorOptions{
		Cluster: cluster, WriteTimeout: configs.values().Millis("share.coordinator.write.timeout.ms"),
		RunFlush: n.store.RunFlush, Logger: n.Logger, Metrics: n.metrics.shareState,
		Prune: func(shard int32, before protocol.Offset) error {
			p, err := topics.leader(protocol.TopicPartition{Topic: state.Topic, Partition: shard})
			if err == nil {
				_, err = p.DeleteRecords(before)
			}
			return err
		},
	})
	client := state.NewClient(state.ClientOptions{
		Broker: n.id, Cluster: cluster, Local: coordinator, Logger: n.Logger,
		Remote:      n.host.OpenPool("share-state"),
		CreateTopic: n.host.TopicCreator(state.Topic),
	})
	codec := configs.values().Int("share.coordinator.state.topic.compression.codec")
	shards := &feature.ShardFollower{
		Host: n.host, Topic: state.Topic, Resign: coordinator.Resign,
		Lead: func(shard int32, _ protocol.LeaderEpoch, l *replica.LeaderLog) {
			coordinator.Lead(shard, l.FirstEpoch(), compressedWith(codec, l))
		},
	}
	n.metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		shards.Apply(img, d)
		var deleted []protocol.TopicID
		for _, c := range d.Topics {
			if c.New == nil {
				deleted = append(deleted, c.Old.ID)
			}
		}
		coordinator.TopicsDeleted(deleted)
	})
	deadLetters := n.openDeadLetters()
	n.host.OnStop(func(ctx context.Context) error {
		deadLetters.Close()
		client.Close()
		return coordinator.Close(ctx)
	})
	n.shareState = shareState{coordinator: coordinator, client: client, deadLetters: deadLetters}
}

// shareStateCluster implements state.Cluster.
type shareStateCluster struct{ images feature.Images }

func (c shareStateCluster) Enabled() bool {
	return c.images.Image().Feature(protocol.ShareFeature) >= protocol.ShareGroupsLevel
}

func (c shareStateCluster) HasPartition(id protocol.TopicID, partition int32) bool {
	return c.images.Image().WithTrash().Partition(id, partition) != nil
}

func (c shareStateCluster) Locate(key state.Key) (shard int32, leader protocol.BrokerID, exists bool) {
	t := c.images.Image().Topic(state.Topic)
	if t == nil {
		return 0, protocol.NoBroker, false
	}
	shard = protocol.Shard(key.String(), len(t.Partitions))
	return shard, t.Partitions[shard].Leader, true
}

func (c shareStateCluster) ShardLeader(shard int32) (leader protocol.BrokerID, exists bool) {
	return leaderOf(c.images.Image(), protocol.TopicPartition{Topic: state.Topic, Partition: shard})
}

func (c shareStateCluster) LeaderEpoch(id protocol.TopicID, partition int32) protocol.LeaderEpoch {
	if p := c.images.Image().WithTrash().Partition(id, partition); p != nil {
		return p.LeaderEpoch
	}
	return protocol.NoLeaderEpoch
}
