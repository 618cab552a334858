package node

import (
	"context"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/relay"
	"ottla/internal/storage"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/custody"
	"ottla/internal/storage/tier"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

// repairCallTime lets another broker build and upload one object.
const repairCallTime = 10 * time.Minute

// custodyParts are the owner of all deletions, and its calls to other brokers.
type custodyParts struct {
	*custody.Custodian // the replicas, which are opened earlier, call it through this struct
	repairs            *storage.Repairs
}

// openCustody is a part of openStorage, once the store is open. It sets tieredStorage.objects.
func (n *Node) openCustody() {
	t, replicas := n.storage, n.replicas
	images := journalBroker{replicas, n.metadata}
	repairs := &storage.Repairs{Broker: n.id, Image: images.Image}
	repairs.Call = n.openRelay("repairs", relay.Options{
		Key: peer.KeyRepair, Handle: repairs.Serve, CallTime: repairCallTime,
	}).Call
	repairs.Log = func(p protocol.TopicIDPartition) *log.Log {
		if l, _, err := replicas.ReplicaLog(p.ID, p.Partition); err == nil {
			return l
		}
		return t.custody.Retired(p)
	}
	t.custody = custodyParts{repairs: repairs, Custodian: custody.New(custody.Options{
		Bucket: t.store.Bucket, Owner: t.store, Logger: n.Logger,
		Suspect: repairs.Suspect, CheckRewritten: repairs.CheckRewritten, CanRebuild: tier.CanRebuild,
		Excerpt: func(ctx context.Context, p protocol.TopicIDPartition, from protocol.Offset) (catalog.Entry, error) {
			return t.catalog.client.Excerpt(ctx, p, from)
		},
		SweepGap: func() time.Duration {
			return min(n.configs.values().Millis("ottla.diskless.sweep.interval.ms")/2, 30*time.Second)
		},
		CatalogLoss: func() protocol.Offset { return images.Image().CatalogLoss() },
		Topic: func(id protocol.TopicID) (name string, tiered bool) {
			img := images.Image()
			if topic := img.TopicByID(id); topic != nil {
				return topic.Name, config.Tiered(img.Config(config.Topic, topic.Name))
			}
			return "", false
		},
		Activation: func(id protocol.TopicID) (int32, protocol.Offset) { return storage.Activation(images.Image(), id) },
		Asides: func() []log.Aside {
			if img := replicas.Newest(); img == nil || img.InheritedGeneration() == image.JournalUnread {
				return nil
			}
			return n.store.Asides()
		},
	})}
	t.custody.RegisterMetrics(n.metrics.registry)
	t.objects = t.custody.Bucket()
}
