package node

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/queue/retention"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

// openRetention opens the deletion of finished records. It must run after openGroups, and before the
// metadata does. No goroutine starts until a topic has ottla.retention=until-finished.
func (n *Node) openRetention() {
	metadata, replicas, pool := n.metadata, n.replicas, n.openPool("retention", n.self.BrokerConnection())
	authorizer := n.authorizer
	n.trimmer = retention.New(retention.Options{
		Broker: n.id, Image: metadata.Image, Logger: n.Logger,
		Groups: n.groups.ShareGroupsOf, Positions: n.shareState.client.Positions, List: n.shareState.client.List,
		MayFinish: func(img *image.Image, group, topic string) bool {
			return authorizer == nil || authorizer.MayFinish(img, group, topic)
		},
		HasConsumer: func(group, topic string) bool { return authorizer == nil || authorizer.HasConsumer(group, topic) },
		Refresh:     func(ctx context.Context) error { return catchUpWithController(ctx, metadata) },
		Leader: func(id protocol.TopicIDPartition) (retention.Log, error) {
			return replicas.Leader(id.ID, id.Partition)
		},
		Remote: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			return pool.CallOwn(ctx, to, peer.KeyShareGroups, 0, request)
		},
	})
	rounds := newOptionalTask("retention of queues", n.failure, n.trimmer.Run)
	rounds.allow()
	metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		for _, c := range d.Configs {
			if c.Scope == config.Topic && retention.Applies(img, c.Name) {
				rounds.want()
			}
		}
	})
	n.addCoordinator(func(context.Context) error { return rounds.stop() })
}

// catchUpWithController has the active controller decide a request that changes nothing. The answer comes
// once this node has the metadata on which it was decided.
func catchUpWithController(ctx context.Context, metadata metadataSource) error {
	return awaitDecision(ctx, metadata, kmsg.NewPtrIncrementalAlterConfigsRequest())
}
