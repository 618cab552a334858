package storage

import (
	"context"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/relay"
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
	repairs            *Repairs
}

// openCustody is a part of Open, once the store is open. It sets Parts.objects.
func (s *Parts) openCustody() {
	images := journalBroker{s.Replicas, s.Metadata}
	repairs := &Repairs{Broker: s.ID, Image: images.Image}
	repairs.Call = s.OpenRelay("repairs", relay.Options{
		Key: peer.KeyRepair, Handle: repairs.Serve, CallTime: repairCallTime,
	}).Call
	repairs.Log = func(p protocol.TopicIDPartition) *log.Log {
		if l, _, err := s.Replicas.ReplicaLog(p.ID, p.Partition); err == nil {
			return l
		}
		return s.custody.Retired(p)
	}
	s.custody = custodyParts{repairs: repairs, Custodian: custody.New(custody.Options{
		Bucket: s.Store.Bucket, Owner: s.Store, Logger: s.Logger,
		Suspect: repairs.suspect, CheckRewritten: repairs.checkRewritten, CanRebuild: tier.CanRebuild,
		Excerpt: func(ctx context.Context, p protocol.TopicIDPartition, from protocol.Offset) (catalog.Entry, error) {
			return s.Catalog.Excerpt(ctx, p, from)
		},
		SweepGap: func() time.Duration {
			return min(s.Settings().Millis("ottla.diskless.sweep.interval.ms")/2, 30*time.Second)
		},
		CatalogLoss: func() protocol.Offset { return images.Image().CatalogLoss() },
		Topic: func(id protocol.TopicID) (name string, tiered bool) {
			img := images.Image()
			if topic := img.TopicByID(id); topic != nil {
				return topic.Name, config.Tiered(img.Config(config.Topic, topic.Name))
			}
			return "", false
		},
		Activation: func(id protocol.TopicID) (int32, protocol.Offset) { return Activation(images.Image(), id) },
		Asides: func() []log.Aside {
			if img := s.Replicas.Newest(); img == nil || img.InheritedGeneration() == image.JournalUnread {
				return nil
			}
			return s.Logs.Asides()
		},
	})}
	s.custody.RegisterMetrics(s.Metrics)
	s.objects = s.custody.Bucket()
}
