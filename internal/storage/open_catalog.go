package storage

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group/runtime"
	"ottla/internal/feature"
	"ottla/internal/storage/backup"
	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/journal"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
	"ottla/replica"
)

// objectCatalog holds the components of the catalog of tiered storage.
type objectCatalog struct {
	coordinator *catalog.Coordinator // implements handlers.Catalog
	collector   *catalog.Collector
	metrics     *runtime.Metrics
}

// openCatalog opens the catalog, which follows the leaderships of __ottla_objects.
// No goroutine starts until the broker leads a shard.
func (s *Parts) openCatalog(j *journal.Journal) objectCatalog {
	cluster := catalogCluster{s.Host}
	c := objectCatalog{metrics: runtime.NewMetrics(s.Metrics, catalog.Topic)}
	c.coordinator = catalog.NewCoordinator(catalog.CoordinatorOptions{
		Cluster: cluster, RunFlush: s.Logs.RunFlush, Logger: s.Logger, Metrics: c.metrics,
	})
	s.Catalog = catalog.NewClient(catalog.ClientOptions{
		Broker: s.ID, Cluster: cluster, Local: c.coordinator,
		Remote:      s.OpenCalls("catalog", peer.KeyCatalog),
		CreateTopic: s.TopicCreator(catalog.Topic),
		MayDiscard:  func() bool { return s.Image().MetadataLevel() >= record.LevelOfCustody },
	})
	var keepUnlisted atomic.Bool // set before a shard is led, whereas Image() changes afterwards
	var loss atomic.Int64        // likewise
	c.collector = catalog.NewCollector(catalog.CollectorOptions{
		Host: collectedShards{c.coordinator, s.Host}, Bucket: s.collectedStore(), Owner: s.Store,
		KeepUnlisted: keepUnlisted.Load, Logger: s.Logger,
		Journaled: func(shard int32) protocol.Offset { return j.Journaled(catalog.Topic, shard) },
		Metadata:  func() catalog.Metadata { return catalogImage{s.Image()} },
		Delay:     func() time.Duration { return s.Settings().Millis("ottla.storage.delete.delay.ms") },
		Backup:    archive.NewKeeper(s.objects, func() bool { return backup.Enabled(s.Settings()) }),
		Loss:      func() protocol.Offset { return protocol.Offset(loss.Load()) },
	})
	c.collector.RegisterMetrics(s.Metrics)
	s.RunOnceUsed("catalog creation", s.ensureCatalog, isRewoundWithoutCatalog)

	lifetime, stop := context.WithCancel(context.Background())
	var start sync.Once
	var running sync.WaitGroup
	shards := &feature.ShardFollower{
		Host: s.Host, Topic: catalog.Topic, Resign: c.coordinator.Resign,
		Lead: func(shard int32, _ protocol.LeaderEpoch, l *replica.LeaderLog) {
			c.coordinator.Lead(shard, l.FirstEpoch(), l)
			start.Do(func() { running.Go(func() { c.collector.Run(lifetime) }) })
		},
	}
	s.Metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		if img.Catalog() != nil {
			v := s.SettingsIn(img)
			v.DynamicBroker = nil
			keepUnlisted.Store(v.Bool(config.KeepUnlisted))
			loss.Store(int64(img.CatalogLoss()))
			shards.Apply(img, d)
		}
	})
	s.OnStop(func(ctx context.Context) error {
		stop()
		start.Do(func() {}) // the collector must not start later
		running.Wait()
		return c.coordinator.Close(ctx)
	})
	return c
}

// collectedShards leaves the collector nothing to do while the cluster uses no store.
type collectedShards struct {
	*catalog.Coordinator
	images feature.Images
}

func (c collectedShards) Led() []int32 {
	if c.images.Image().StorageID() == "" {
		return nil
	}
	return c.Coordinator.Led()
}

// catalogCluster implements catalog.Cluster.
type catalogCluster struct{ images feature.Images }

func (c catalogCluster) Enabled() bool {
	return c.images.Image().MetadataLevel() >= record.LevelOfTiering
}

func (c catalogCluster) Locate(id protocol.TopicID) (shard int32, leader protocol.BrokerID, exists bool) {
	t := c.images.Image().Catalog()
	if t == nil {
		return 0, protocol.NoBroker, false
	}
	shard = catalog.ShardOf(id, len(t.Partitions))
	return shard, t.Partitions[shard].Leader, true
}

// catalogImage implements catalog.Metadata.
type catalogImage struct{ image *image.Image }

func (c catalogImage) Offset() protocol.Offset { return c.image.Offset() }

func (c catalogImage) Topic(id protocol.TopicID) (exists, tiered bool) {
	t := c.image.TopicByID(id)
	return t != nil, t != nil && config.Tiered(c.image.Config(config.Topic, t.Name))
}

func (c catalogImage) Shards() int {
	if t := c.image.Catalog(); t != nil {
		return len(t.Partitions)
	}
	return 0
}
