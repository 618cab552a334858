package node

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/async"
	"ottla/internal/base/tagged"
	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/internal/storage"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/diskless/write"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/remote"
	"ottla/internal/storage/status"
	"ottla/internal/storage/tier"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
	"ottla/replica"
)

const (
	storageURLKey = "ottla.storage.url"
	// scratchDirectory, in the first log directory, holds the objects that compaction works on.
	scratchDirectory = "ottla.scratch"
)

// tieredStorage holds a broker's components of tiered storage. None has a goroutine until the cluster
// uses a store.
type tieredStorage struct {
	bucket  bucket.Config
	store   *storage.Store
	objects bucket.Bucket // the store for all that deletes there: it asks the custodian
	custody custodyParts
	shared  *shared.Cache
	writer  *write.Writer
	tier    *tier.Manager
	catalog objectCatalog
	zones   zoneParts
	service *storage.Service

	uploads  *optionalTask // the uploader and the cache
	journal  *optionalTask
	adoption *optionalTask
}

// isStoragePluginSetting reports whether a property is for the plugins of Kafka's tiered storage.
func isStoragePluginSetting(name string) bool {
	prefixes := []string{"remote.log.storage.manager.", "remote.log.metadata.manager.", "rsm.config.", "rlmm.config."}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// storagePluginCause says where records go instead of a plugin's store.
func (s *settings) storagePluginCause() string {
	const cause = "ottla loads no storage plugin, and keeps tiered topics in "
	if s.static().String(storageURLKey) != "" {
		return cause + "the store that ottla.storage.url names"
	}
	return cause + "the directory " + storage.DefaultDirectory + " of the first log directory, on the local disk; " +
		"for a bucket, set ottla.storage.url=s3://BUCKET/PREFIX"
}

// checkStorage refuses settings of the store that cannot work. It does no I/O. It must run before
// openStore wraps the file system for the log directories.
func (n *Node) checkStorage(context.Context) (err error) {
	if !n.has(protocol.RoleBroker) {
		return nil
	}
	c := storage.BucketConfig(n.static())
	if c.URL == "" {
		if c.URL, err = storage.DefaultURL(n.dirs[0]); err != nil {
			return err
		}
	}
	c.FS, c.Metrics = n.FS, bucket.NewMetrics(n.metrics.registry)
	if n.lookupHost == nil { // the caller has its own DialFunc
		c.Dial = n.DialFunc
	}
	n.storage = &tieredStorage{bucket: c}
	_, err = bucket.Open(c)
	return err
}

// openStorage opens tiered storage. It must run after openReplicas, and before the metadata does.
func (n *Node) openStorage() (err error) {
	t, configs, registry := n.storage, n.configs, n.metrics.registry
	journalOptions := n.journalOptions()
	newestImage := journalOptions.Broker.Image
	cluster := storageCluster{n.metadata, n.openPool("storage", n.self.BrokerConnection())}
	t.store, err = storage.OpenStore(storage.StoreOptions{
		Config: t.bucket, Default: n.static().String(storageURLKey) == "", LogDir: n.dirs[0], ClusterID: n.clusterID,
		Incarnation: n.self.Incarnation(), Controller: n.has(protocol.RoleController),
		Image: newestImage, CatchUp: cluster.catchUp, Ask: cluster.Ask, Logger: n.Logger,
	})
	if err != nil {
		return err
	}
	n.openCustody()
	journalOptions.Bucket, journalOptions.Owner = t.objects, t.store
	journalOptions.BeforeUpload = t.store.RecordProgress
	journalOptions.Metrics = journal.NewMetrics(registry)
	journalOptions.Interval = func() time.Duration { return configs.values().Millis("ottla.storage.journal.interval.ms") }
	j := journal.New(journalOptions)
	n.metadata.Subscribe(j.Follow)
	t.catalog = n.openCatalog(catalog.CollectorOptions{
		Bucket: t.objects, Owner: t.store,
		Journaled: func(shard int32) protocol.Offset { return j.Journaled(catalog.Topic, shard) },
	})
	n.metrics.catalog = t.catalog.metrics
	cacheBytes := n.static().Int("ottla.storage.cache.bytes")
	cache := remote.NewCache(remote.Options{
		Bucket: t.store.Bucket, Bytes: cacheBytes, Metrics: remote.NewMetrics(registry),
	})
	t.shared = n.openSharedCache(cache, cacheBytes)
	t.writer = n.openWriter()
	t.tier = tier.New(tier.Options{
		Bucket: t.store.Bucket, Owner: t.store, Catalog: t.catalog.client, Cache: cache, Shared: t.shared.Copy,
		Journal:    func(ctx context.Context) (*journal.View, error) { return journal.Open(ctx, t.store.Bucket) },
		Losses:     storage.NewLosses(t.store),
		Settings:   func() tier.Settings { return storage.TierSettings(configs.values()) },
		Activation: func(id protocol.TopicID) (int32, protocol.Offset) { return storage.Activation(newestImage(), id) },
		FS:         t.bucket.FS, ScratchDir: path.Join(n.dirs[0], scratchDirectory),
		Logger: n.Logger, Metrics: tier.NewMetrics(registry), FirstSequence: rand.Int64N(1e9) * 1e6,
		OtherBrokers: t.custody.repairs.OtherBrokers, MayRestart: t.custody.MayRestartLeader,
		Distrust:      t.custody.Distrust,
		MayNoteDamage: func() bool { return newestImage().MetadataLevel() >= record.LevelOfCustody },
	})
	t.custody.repairs.Tier = t.tier
	n.openZones(cache)
	tables, err := n.openTables()
	if err != nil {
		return err
	}
	t.service = storage.NewService(storage.Options{
		Broker: n.id, Cluster: cluster, Tables: tables, Shared: t.shared, Writer: t.writer,
		Sweeper: n.openSweeper(j), Appended: n.replicas.Appended, Custodian: t.custody.Custodian,
		Store: t.store, Tier: t.tier, Journal: j, Collector: t.catalog.collector, Settings: configs.values,
		Logger: n.Logger, ReplicaLog: n.replicas.ReplicaLog,
	})
	t.journal = newOptionalTask("journal", n.failure, n.journalAndWatch(j, cluster))
	t.uploads = newOptionalTask("tiered storage", n.failure, func(ctx context.Context) error {
		var background sync.WaitGroup
		defer background.Wait()
		background.Go(func() { cache.Run(ctx) })
		background.Go(func() { t.shared.Run(ctx) })
		background.Go(func() { t.custody.Run(ctx) })
		background.Go(func() { t.tier.RunScrubber(ctx) })
		return t.tier.Run(ctx)
	})
	t.uploads.allow()
	if len(n.store.Asides()) > 0 { // the custodian deletes them, even if the cluster has given its store up
		t.uploads.want()
	}
	t.adoption = newOptionalTask("store adoption", n.failure, t.service.AdoptConfigured)
	follow := func(img *image.Image, _ *image.Delta) {
		t.store.Follow(img.StorageID())
		if img.StorageID() != "" {
			cache.SetLimits(cacheBytes, configs.valuesIn(img).Int("remote.log.manager.fetch.max.bytes.per.second"))
			t.uploads.want()
			t.journal.want()
		} else if configs.valuesIn(img).Bool(config.NewTopicsDiskless) {
			t.adoption.want()
		}
	}
	broker, namesStore := n.id, n.static().String(storageURLKey) != ""
	n.addFeature(feature.Feature{
		Follow: follow, Start: n.startJournal,
		Serve: func(o *handlers.Options) {
			o.Storage, o.Nodes.Catalog, o.AskLeader = t.service, t.catalog.coordinator, t.zones.leaders.Call
		},
		Report: func(to *report.Node, img *image.Image, _ describeCheck) {
			to.HasStore, to.CutOff = namesStore || img.StorageID() != "", img.CutOff(broker)
		},
	})
	return nil
}

// close stops what uses the replicas.
func (t *tieredStorage) close(context.Context) error {
	t.service.Close()
	return t.uploads.stop()
}

// lead implements replica.Options.Tier.
func (t *tieredStorage) lead(l *replica.TieredLeader) replica.Remote {
	return t.tier.Lead(tier.Leadership{
		Leader: l, Partition: l.Partition(), Epoch: l.Epoch(), MetadataOffset: l.MetadataOffset(), Held: l.Held(),
		LossEpoch: l.LossEpoch(),
	})
}

// checkStore implements membership.Options.CheckStore.
func (t *tieredStorage) checkStore(enabled bool) func(context.Context, string) error {
	return func(ctx context.Context, id string) error {
		if !enabled {
			return errors.New("remote.log.storage.system.enable is false, but the cluster has tiered topics or tables")
		}
		return t.store.CheckBeforeRegistering(ctx, id)
	}
}

// startJournal lets the journal run from now until just before the broker gives up its leaderships, and
// has the cluster adopt a store that the operator has named.
func (n *Node) startJournal(context.Context) error {
	t := n.storage
	t.journal.allow()
	n.onClose(func(context.Context) error { return t.journal.stop() })
	n.onClose(n.drainWriter)
	if n.static().String(storageURLKey) != "" {
		t.adoption.want()
		if _, recovered := protocol.ParseLineage(n.clusterID); recovered && !n.searchedForPointers() {
			n.run("search for diskless topics", n.recoverDiskless)
		}
	}
	t.adoption.allow()
	n.onClose(func(context.Context) error { return t.adoption.stop() })
	return nil
}

// storageCluster implements storage.Cluster.
type storageCluster struct {
	metadata metadataSource
	brokers  *client.Pool
}

func (c storageCluster) Image() *image.Image { return c.metadata.Image() }

func (c storageCluster) Ask(ctx context.Context, to protocol.BrokerID, r status.Request) (status.Response, error) {
	var answer status.Response
	body, err := json.Marshal(r)
	if err != nil {
		return answer, err
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(protocol.StorageCommandTag, body)
	raw, err := c.brokers.Call(ctx, to, req)
	if err != nil {
		return answer, err
	}
	resp := raw.(*kmsg.DescribeClusterResponse)
	if resp.ErrorCode != 0 && resp.ErrorMessage != nil {
		return answer, errors.New(*resp.ErrorMessage)
	}
	if err := responseError(resp.ErrorCode, nil); err != nil {
		return answer, err
	}
	err = errors.New("its version has no tiered storage")
	if value, found := tagged.Find(&resp.UnknownTags, protocol.StorageCommandTag); found {
		err = json.Unmarshal(value, &answer)
	}
	return answer, err
}

func (c storageCluster) SetStoreID(ctx context.Context, id string) error {
	change := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	change.Name, change.Value, change.Op = config.StorageID, &id, kmsg.IncrementalAlterConfigOpSet
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType = kmsg.ConfigResourceTypeBroker
	resource.Configs = append(resource.Configs, change)
	return c.alterConfigs(ctx, resource)
}

// catchUp implements storage.StoreOptions.CatchUp. The answer to a request that changes nothing waits
// for all earlier changes.
func (c storageCluster) catchUp(ctx context.Context) error { return c.alterConfigs(ctx) }

func (c storageCluster) alterConfigs(ctx context.Context, list ...kmsg.IncrementalAlterConfigsRequestResource) error {
	return c.alterConfigsAs(ctx, protocol.Itself, list...)
}

func (c storageCluster) alterConfigsAs(
	ctx context.Context, by protocol.Caller, list ...kmsg.IncrementalAlterConfigsRequestResource,
) error {
	return async.AwaitError(ctx, func(done func(error)) { submitConfigs(c.metadata, by, done, list...) })
}

// submitConfigs asks the controller to alter configs, and calls done with the outcome for the last resource.
func submitConfigs(
	metadata metadataSource, by protocol.Caller, done func(error), list ...kmsg.IncrementalAlterConfigsRequestResource,
) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version, req.Resources = req.MaxVersion(), list
	metadata.Submit(by, req, func(resp kmsg.Response, err error) {
		if err == nil {
			for _, r := range resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
				err = responseError(r.ErrorCode, r.ErrorMessage)
			}
		}
		done(err)
	})
}
