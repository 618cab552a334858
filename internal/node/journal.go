package node

import (
	"time"

	"ottla/controller/image"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/restore"
	"ottla/internal/storage/safeguard"
	"ottla/protocol"
	"ottla/replica"
)

// journalOptions returns the options that come from the node. The caller adds the store, the interval and
// the metrics. The replicas must be open.
func (n *Node) journalOptions() journal.Options {
	return journal.Options{
		Broker: journalBroker{n.replicas, n.metadata}, BrokerID: n.id, Incarnation: n.self.Incarnation(),
		Secret: n.Secret, Security: n.journalSecurity(), Logger: n.Logger,
		Settings: safeguard.WithFingerprints(n.safeguards(), n.Secret),
	}
}

func (n *Node) journalSecurity() journal.Security {
	return journal.Security{Authorizer: n.aclSettings().Enabled, Listeners: n.addresses.Secured()}
}

// checkRestored refuses a directory that a restore has not finished, and settings that do not fit it.
func (n *Node) checkRestored() error {
	return restore.CheckStart(n.FS, n.dirs[0], n.static().String(storageURLKey), n.journalSecurity(), n.safeguards())
}

// journalBroker implements journal.Broker.
type journalBroker struct {
	replicas *replica.Manager
	images   imageSource
}

// Image takes the newer of two. Subscribers such as the replicas see an image before it is published, but
// see none in which only ACLs, users, quotas or producer ids have changed.
func (b journalBroker) Image() *image.Image {
	img := b.images.Image()
	if applied := b.replicas.Newest(); applied != nil && applied.Offset() > img.Offset() {
		return applied
	}
	return img
}

func (b journalBroker) Leadership(p protocol.TopicIDPartition, epoch protocol.LeaderEpoch) (journal.Log, error) {
	l, err := b.replicas.Leadership(p.ID, p.Partition, epoch)
	if err != nil {
		return nil, err
	}
	return l, nil
}

func (b journalBroker) DeleteRetention(p protocol.TopicIDPartition) (time.Duration, error) {
	l, _, err := b.replicas.ReplicaLog(p.ID, p.Partition)
	if err != nil {
		return 0, err
	}
	return time.Duration(min(l.Config().DeleteRetentionMs, (24*time.Hour).Milliseconds())) * time.Millisecond, nil
}
