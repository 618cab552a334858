package node

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group/share/delivery"
	"ottla/group/share/queue"
	"ottla/protocol"
)

// A loaded share partition takes far more memory than a partition of a fetch session. Its limits are
// derived from that of the sessions, which follows the node's memory.
const (
	sessionPartitionsPerSharePartition = 50
	minSharePartitions                 = 1000
)

func checkLeaseLevel(level int16) error {
	if level >= record.LevelOfLeases {
		return nil
	}
	return protocol.Errorf(kerr.UnsupportedVersion,
		"The SQS API and push need level %d of %s, and the cluster is at level %d. Finalize the upgrade first.",
		record.LevelOfLeases, record.Feature, level)
}

// openShares opens the delivery of records to share groups. It must run after openReplicas and
// openShareState, and before the metadata does.
func (n *Node) openShares() {
	configs, replicas := n.configs, n.replicas
	cluster, sessionPartitions := newGroupMetadata(n.host), n.budgets.Memory.SessionPartitions
	var authorizeFilter func(group, topic, filter string) error
	if n.host.Authorizer != nil {
		authorizeFilter = n.host.Authorizer.CheckFilter
	}
	shares := delivery.New(delivery.Options{
		Leader: func(id protocol.TopicIDPartition) (delivery.Log, error) {
			if _, _, trashed := cluster.current.Load().Locate(id.ID); trashed {
				return nil, kerr.UnknownTopicID
			}
			p, err := replicas.Leader(id.ID, id.Partition)
			if err != nil {
				return nil, err // not p: an interface that holds a nil pointer is not nil
			}
			return p, nil
		},
		Cluster: cluster.snapshot, States: n.shareState.client, DeadLetters: n.shareState.deadLetters,
		AuthorizeFilter:      authorizeFilter,
		CheckLeases:          func() error { return checkLeaseLevel(cluster.snapshot().Feature(record.Feature)) },
		Led:                  n.queues.Lead,
		MaxSessions:          int(configs.values().Int("group.share.max.share.sessions")),
		MaxSessionPartitions: sessionPartitions,
		MaxPartitions:        max(sessionPartitions/sessionPartitionsPerSharePartition, minSharePartitions),
		MaxEntries:           min(sessionPartitions, queue.DefaultBudget),
		MaxSeries:            func() int { return int(configs.values().Int("ottla.metrics.lag.max.series")) },
		Logger:               n.Logger,
		Claim: func(ctx context.Context, group string, topic protocol.TopicID) error {
			return n.mirrors.Service.ClaimQueue(ctx, group, topic)
		},
	})
	n.metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		cluster.apply(img, d)
		if !d.OnlyTables() {
			shares.MetadataChanged()
		}
	})
	n.shares = shares
	n.host.OnStop(shares.Close)
	n.metrics.registry.MustRegister(shares)
}
