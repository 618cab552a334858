package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group/runtime"
	"ottla/internal/base/async"
	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/internal/registry"
	"ottla/internal/registry/api"
	registryclient "ottla/internal/registry/client"
	"ottla/internal/registry/store"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
	"ottla/replica"
)

// schemaRegistry holds a node's components of the schema registry.
type schemaRegistry struct {
	service *registry.Registry
	client  registryclient.Client // acts as the node itself
	http    *registryHTTP
}

// openRegistry opens the schema registry, which follows the leadership of __ottla_schemas. It must run after
// openReplicas, and before the metadata does. No goroutine starts until the registry is used.
func (n *Node) openRegistry() {
	n.metrics.schemas = runtime.NewMetrics(n.metrics.registry, protocol.RegistryTopic)
	coordinator := store.NewCoordinator(store.Options{Settle: n.store.Settle, Logger: n.Logger, Metrics: n.metrics.schemas})
	configs := n.configs
	cluster := &registryCluster{
		metadata: n.metadata, configs: configs, gate: n.gate, outOfContact: n.metrics.controller.OutOfContact,
	}
	o := registry.Options{
		ClusterID: n.clusterID, Version: report.Version,
		Node: n.id, Cluster: cluster, Coordinator: coordinator, Forward: n.registryForwarder(),
		Off:        n.static().String(registryKey) == "off",
		MaxBytes:   func() int64 { return configs.values().Int("ottla.registry.max.bytes") },
		CacheBytes: int(n.static().Int("ottla.registry.cache.bytes")),
		Audit:      n.audit, Logger: n.Logger, Metrics: registry.NewMetrics(n.metrics.registry, coordinator.Size),
	}
	if n.authorizer != nil {
		o.Allowed = n.authorizer.AllowedFrom
	}
	service := registry.New(o)
	n.registry.service, n.registry.client = service, service.AsNode
	n.addCoordinator(func(ctx context.Context) error {
		service.Close()
		return coordinator.Close(ctx)
	})
	if !n.has(protocol.RoleBroker) {
		return
	}
	n.addFeature(feature.Feature{Serve: func(o *handlers.Options) { o.Registry = service }})
	shards := &shardFollower{
		topic: protocol.RegistryTopic, broker: n.id, replicas: n.replicas, logger: n.Logger,
		lead:   func(_ int32, _ protocol.LeaderEpoch, l *replica.Leadership) { coordinator.Lead(l.Since(), l) },
		resign: func(_ int32, epoch protocol.LeaderEpoch) { coordinator.Resign(epoch) },
	}
	n.metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		if img.Registry() != nil {
			cluster.losses.Store(img.RegistryLosses())
			shards.apply(img, d)
		}
	})
}

// registryForwarder returns registry.Options.Forward.
func (n *Node) registryForwarder() func(context.Context, protocol.BrokerID, bool, []byte) ([]byte, error) {
	pools := map[bool]*client.Pool{
		false: n.openPool("registry-lookups", n.self.BrokerConnection()),
		true:  n.openPool("registry", n.self.BrokerConnection()),
	}
	return func(ctx context.Context, to protocol.BrokerID, slow bool, request []byte) ([]byte, error) {
		if err := pools[slow].Connect(ctx, to); err != nil {
			return nil, fmt.Errorf("%w: %w", registry.ErrNotSent, err)
		}
		response, err := pools[slow].CallOwn(ctx, to, peer.KeyRegistry, 0, request)
		if errors.Is(err, client.ErrBusy) {
			err = fmt.Errorf("%w: %w", registry.ErrNotSent, err)
		}
		return response, err
	}
}

// registryCluster implements registry.Cluster.
type registryCluster struct {
	metadata     metadataSource
	configs      *liveConfigs
	gate         *gate
	outOfContact func() time.Duration
	losses       atomic.Int32 // set before the partition is led, whereas metadata.Image() changes afterwards
}

func (c *registryCluster) Coordinator() (leader protocol.BrokerID, exists bool) {
	if t := c.metadata.Image().Registry(); t != nil {
		return t.Partitions[0].Leader, true
	}
	return protocol.NoBroker, false
}

func (c *registryCluster) CreateTopic(ctx context.Context) error {
	img := c.metadata.Image()
	if err := decide.RequireLevel(img, record.LevelOfRegistry, "The schema registry"); err != nil {
		return api.Errorf(api.NotPermitted, "%s", *protocol.ErrorMessage(err))
	}
	if img.Topic(protocol.RegistryTopic) != img.Registry() {
		return api.Errorf(api.NotPermitted, "The schema registry needs the name %s for an internal topic, but an "+
			"ordinary topic has it. Copy that topic's records to another topic, and delete it.", protocol.RegistryTopic)
	}
	topic := handlers.AutomaticTopic(protocol.RegistryTopic, c.configs.values())
	return async.AwaitError(ctx, func(done func(error)) { createOwnTopic(c.metadata, topic, done) })
}

func (c *registryCluster) CatchUp(ctx context.Context) error {
	if c.outOfContact() > 0 {
		return errors.New(noQuorumReason)
	}
	return storageCluster{metadata: c.metadata}.catchUp(ctx)
}

func (c *registryCluster) Losses() int32 {
	return max(c.losses.Load(), c.metadata.Image().RegistryLosses())
}

// CheckWrite applies the gate's rules for the writes of Kafka clients.
func (c *registryCluster) CheckWrite() error {
	switch c.gate.checkWrite() {
	case errReplaced:
		return api.Errorf(api.NotPermitted, "A recovered cluster has replaced this one.")
	case errWritesHeld:
		return api.Errorf(api.NoCoordinator, "its coordinator is still starting")
	case errSecondCluster:
		return api.Errorf(api.NotPermitted, "%v", errSecondCluster)
	}
	return nil
}
