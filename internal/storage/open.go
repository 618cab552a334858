package storage

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"net"
	"path"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group/txn"
	"ottla/internal/base/task"
	"ottla/internal/feature"
	"ottla/internal/iceberg"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/internal/storage/backup"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/diskless/write"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/remote"
	"ottla/internal/storage/safeguard"
	"ottla/internal/storage/tier"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/replica"
)

const (
	// URLKey is the setting that names the store.
	URLKey = "ottla.storage.url"
	// scratchDirectory, in the first log directory, holds the objects that compaction works on.
	scratchDirectory = "ottla.scratch"
)

// Parts holds a broker's components of tiered storage. None has a goroutine until the cluster
// uses a store.
type Parts struct {
	*feature.Host
	Store   *Store
	Catalog *catalog.Client
	Writer  *write.Writer
	Tier    *tier.Manager
	Service *Service

	bucket   bucket.Config
	objects  bucket.Bucket // the store for all that deletes there: it asks the custodian
	custody  custodyParts
	shared   *shared.Cache
	follower *tier.FollowerReader
	backup   *backup.Backup

	Uploads  *task.Optional // the uploader and the cache
	Journal  *task.Optional
	adoption *task.Optional
	backups  *task.Optional
}

// Prepare refuses settings of the store that cannot work. It does no I/O. dial is nil for the system's network.
func Prepare(h *feature.Host, dial func(context.Context, string, string) (net.Conn, error)) (s *Parts, err error) {
	s = &Parts{Host: h}
	if err := backup.CheckStatic(s.Static()); err != nil {
		return nil, err
	}
	c := BucketConfig(s.Static())
	if c.URL == "" {
		if c.URL, err = defaultURL(s.Dirs[0]); err != nil {
			return nil, err
		}
	}
	c.FS, c.Metrics = s.FS, bucket.NewMetrics(s.Metrics)
	c.Dial = dial
	s.bucket = c
	named, err := bucket.Open(c)
	if err == nil && s.Drill {
		err = s.useDrillStore(named)
	}
	return s, err
}

// Open opens tiered storage, diskless topics and the tables.
func (s *Parts) Open(tables *iceberg.Parts, transactions *txn.Router) (_ feature.Feature, err error) {
	journaled := journalBroker{s.Replicas, s.Metadata}
	newestImage := journaled.Image
	cluster := hostCluster{s.Host, s.OpenPool("storage")}
	s.Store, err = openStore(storeOptions{
		Config: s.bucket, Default: s.Static().String(URLKey) == "", LogDir: s.Dirs[0], ClusterID: s.ClusterID,
		Incarnation: s.Self.Incarnation(), Controller: s.IsController,
		Image: newestImage, CatchUp: s.CatchUp, Ask: cluster.Ask, Logger: s.Logger,
	})
	if err != nil {
		return feature.Feature{}, err
	}
	s.openCustody()
	j := journal.New(journal.Options{
		Bucket: s.objects, Owner: s.Store, BeforeUpload: s.Store.recordProgress, MinHeartbeat: s.bucket.WriteInterval(),
		Broker: journaled, BrokerID: s.ID, Incarnation: s.Self.Incarnation(),
		Secret: s.Secret, Security: journalSecurity(s.Host), Logger: s.Logger,
		Settings: safeguard.WithFingerprints(safeguards(s.Host), s.Secret),
		Interval: func() time.Duration { return s.Settings().Millis("ottla.storage.journal.interval.ms") },
	})
	j.RegisterMetrics(s.Metrics)
	s.Metadata.Subscribe(j.Follow)
	objects := s.openCatalog(j)
	cacheBytes := s.Static().Int("ottla.storage.cache.bytes")
	cache := remote.NewCache(remote.Options{Bucket: s.Store.Bucket, Bytes: cacheBytes})
	cache.RegisterMetrics(s.Metrics)
	// The cache of shared objects borrows what it needs of that memory, up to three quarters.
	s.shared = shared.NewCache(shared.Options{
		Bucket: s.Store.Bucket, Bytes: cacheBytes / 4 * 3, Claim: cache.Lend, Logger: s.Logger,
	})
	s.shared.RegisterMetrics(s.Metrics)
	s.Writer = s.openWriter(transactions)
	s.Tier = tier.New(tier.Options{
		Bucket: s.Store.Bucket, Owner: s.Store, Catalog: s.Catalog, Cache: cache, Shared: s.shared.Copy,
		Journal:    func(ctx context.Context) (*journal.View, error) { return s.Store.ownJournal(ctx, math.MaxInt32) },
		Losses:     newLosses(s.Store),
		Settings:   func() tier.Settings { return tierSettings(s.Settings()) },
		Activation: func(id protocol.TopicID) (int32, protocol.Offset) { return Activation(newestImage(), id) },
		FS:         s.bucket.FS, ScratchDir: path.Join(s.Dirs[0], scratchDirectory),
		Logger: s.Logger, FirstSequence: rand.Int64N(1e9) * 1e6,
		OtherBrokers: s.custody.repairs.otherBrokers, MayRestart: s.custody.MayRestartLeader,
		Distrust:      s.custody.Distrust,
		MayNoteDamage: func() bool { return newestImage().MetadataLevel() >= record.LevelOfCustody },
	})
	s.Tier.RegisterMetrics(s.Metrics)
	s.custody.repairs.Tier = s.Tier
	s.openBackup(j, transactions)
	leaders := s.openZones(cache)
	tableService, err := tables.Open(iceberg.Store{
		Config: s.bucket, Bucket: s.Store.Bucket, Guarded: s.objects, Owner: s.Store,
	})
	if err != nil {
		return feature.Feature{}, err
	}
	s.Service = newService(Options{
		Broker: s.ID, Cluster: cluster, Tables: tableService, Shared: s.shared, Writer: s.Writer,
		Sweeper: s.openSweeper(j), Logger: s.Logger, Custodian: s.custody.Custodian, Backup: s.backup,
		Store: s.Store, Tier: s.Tier, Journal: j, Collector: objects.collector, Settings: s.Settings, Secret: s.Secret,
	})
	s.Journal = task.NewOptional("journal", s.Failure, s.journalAndWatch(j, cluster))
	s.Uploads = task.NewOptional("tiered storage", s.Failure, func(ctx context.Context) error {
		var background sync.WaitGroup
		defer background.Wait()
		background.Go(func() { cache.Run(ctx) })
		background.Go(func() { s.shared.Run(ctx) })
		background.Go(func() { s.custody.Run(ctx) })
		background.Go(func() { s.Tier.RunScrubber(ctx) })
		return s.Tier.Run(ctx)
	})
	s.Uploads.Allow()
	if len(s.Logs.Asides()) > 0 { // the custodian deletes them, even if the cluster has given its store up
		s.Uploads.Want()
	}
	s.adoption = task.NewOptional("store adoption", s.Failure, s.Service.AdoptConfigured)
	follow := func(img *image.Image, _ *image.Delta) {
		s.Store.Follow(img.StorageID())
		if img.StorageID() != "" {
			cache.SetLimits(cacheBytes, s.SettingsIn(img).Int("remote.log.manager.fetch.max.bytes.per.second"))
			s.Uploads.Want()
			s.Journal.Want()
			s.backups.Want()
			s.backup.Follow()
		} else if wantsStore(s.SettingsIn(img)) {
			s.adoption.Want()
		}
	}
	broker, namesStore := s.ID, s.Static().String(URLKey) != ""
	restored := &restoredPartitions{broker: broker, images: s.Host, status: s.Tier.Status}
	hasStore := func(img *image.Image) bool {
		return namesStore || img.StorageID() != "" || backup.Enabled(s.SettingsIn(img))
	}
	return feature.Feature{
		Follow: follow, Start: s.startJournal, Obstacle: restored.obstacle,
		Serve: func(o *handlers.Options) {
			o.Storage, o.Nodes.Catalog, o.AskLeader = s.Service, objects.coordinator, leaders.Call
		},
		Findings: func(ctx context.Context, forAll bool, _ feature.DescribeCheck) []finding.Raised {
			if !hasStore(s.Image()) {
				return nil
			}
			found := s.Service.findings(ctx, forAll)
			if s.Image().CutOff(broker) {
				found = append(found, finding.CutOff.At(int32(broker), "node %d cannot use the object store, or has "+
					"only just recovered, while other nodes can. So in-sync replicas on those lead its tiered and "+
					"diskless partitions, and serve its zone's clients", broker))
			}
			if s.Drill {
				found = append(found, finding.Drill.At(int32(broker), "this is a drill: node %d writes nothing to the "+
					"original cluster's store, has no backup, and neither pushes nor mirrors", broker))
			}
			return found
		},
		Report: func(to *report.Node, img *image.Image, _ feature.DescribeCheck) {
			to.HasStore = hasStore(img)
			feature.ReportLoadFailures(to, objects.metrics.LoadFailures())
		},
	}, nil
}

// Close stops what uses the replicas.
func (s *Parts) Close(context.Context) error {
	s.Service.Close()
	return s.Uploads.Stop()
}

// Attach gives the replicas, which are opened first, their calls to the store.
func (s *Parts) Attach(o *replica.Options) {
	o.Tier, o.Resolver, o.Custodian, o.ReadTiered = s.lead, s, &s.custody, s.readTiered
}

// lead implements replica.Options.Tier.
func (s *Parts) lead(l *replica.TieredLeader) replica.Remote {
	return s.Tier.Lead(tier.Leadership{
		Leader: l, Partition: l.Partition(), Epoch: l.Epoch(), MetadataOffset: l.MetadataOffset(), Held: l.Held(),
		LossEpoch: l.LossEpoch(),
	})
}

// CheckStore implements membership.Options.CheckStore.
func (s *Parts) CheckStore(ctx context.Context, id string) error {
	if !s.Static().Bool("remote.log.storage.system.enable") {
		return errors.New("remote.log.storage.system.enable is false, but the cluster has tiered topics or tables, " +
			"or a backup")
	}
	return s.Store.checkBeforeRegistering(ctx, id)
}

// startJournal lets the journal run from now until just before the broker gives up its leaderships, and
// has the cluster adopt a store that the operator has named.
func (s *Parts) startJournal(context.Context) error {
	s.Journal.Allow()
	s.OnClose(func(context.Context) error { return s.Journal.Stop() })
	s.backups.Allow()
	s.OnClose(s.stopBackup)
	s.OnClose(s.drainWriter)
	if s.Static().String(URLKey) != "" {
		s.adoption.Want()
		if _, recovered := protocol.ParseLineage(s.ClusterID); recovered && !s.searchedForPointers() {
			s.Run("search for diskless topics", s.recoverDiskless)
		}
	}
	s.adoption.Allow()
	s.OnClose(func(context.Context) error { return s.adoption.Stop() })
	return nil
}
