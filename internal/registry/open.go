package registry

import (
	"context"
	"errors"
	"net"
	"sync/atomic"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group/runtime"
	"ottla/internal/base/async"
	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/internal/meta/team"
	"ottla/internal/registry/api"
	"ottla/internal/registry/store"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
	"ottla/replica"
)

// Parts holds a node's components of the schema registry.
type Parts struct {
	*feature.Host
	Gateway Gateway
	Addr    net.Addr // of the registry's own port; nil without AddressKey
	service *Registry
}

// AsNode is Registry.AsNode for the features that are opened earlier.
func (p *Parts) AsNode(ctx context.Context, r api.Request) (api.Response, error) {
	return p.service.AsNode(ctx, r)
}

// Open opens the schema registry, which follows the leadership of __ottla_schemas. No goroutine starts until the
// registry is used.
func (p *Parts) Open() feature.Feature {
	metrics := runtime.NewMetrics(p.Metrics, protocol.RegistryTopic)
	coordinator := store.NewCoordinator(store.Options{RunFlush: p.Logs.RunFlush, Logger: p.Logger, Metrics: metrics})
	cluster := &hostCluster{host: p.Host}
	o := Options{
		ClusterID: p.ClusterID, Version: report.Version,
		Node: p.ID, Cluster: cluster, Coordinator: coordinator, Forward: p.forwarder(),
		Off:        p.Static().String(modeKey) == "off",
		MaxBytes:   func() int64 { return p.Settings().Int("ottla.registry.max.bytes") },
		Teams:      func() *team.Directory { return p.Image().Teams() },
		CacheBytes: int(p.Static().Int("ottla.registry.cache.bytes")),
		Audit:      p.Audit, Logger: p.Logger, Metrics: newMetrics(p.Metrics, coordinator.Size),
	}
	if p.Authorizer != nil {
		o.Allowed = p.Authorizer.AllowedFrom
	}
	service := New(o)
	p.service = service
	p.OnStop(func(ctx context.Context) error {
		service.Close()
		return coordinator.Close(ctx)
	})
	if !p.IsBroker {
		return feature.Feature{Start: p.admitClients}
	}
	shards := &feature.ShardFollower{
		Host: p.Host, Topic: protocol.RegistryTopic,
		Lead:   func(_ int32, _ protocol.LeaderEpoch, l *replica.LeaderLog) { coordinator.Lead(l.FirstEpoch(), l) },
		Resign: func(_ int32, epoch protocol.LeaderEpoch) { coordinator.Resign(epoch) },
	}
	p.Metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		if img.Registry() != nil {
			cluster.losses.Store(img.RegistryLosses())
			shards.Apply(img, d)
		}
	})
	return feature.Feature{
		Serve: func(o *handlers.Options) { o.Registry = service },
		Start: p.admitClients,
		Report: func(to *report.Node, _ *image.Image, _ feature.DescribeCheck) {
			feature.ReportLoadFailures(to, metrics.LoadFailures())
		},
	}
}

// forwarder returns Options.Forward.
func (p *Parts) forwarder() func(context.Context, protocol.BrokerID, bool, []byte) ([]byte, error) {
	lookups, others := p.OpenCalls("registry-lookups", peer.KeyRegistry), p.OpenCalls("registry", peer.KeyRegistry)
	return func(ctx context.Context, to protocol.BrokerID, slow bool, request []byte) ([]byte, error) {
		if slow {
			return others(ctx, to, request)
		}
		return lookups(ctx, to, request)
	}
}

// hostCluster implements Cluster.
type hostCluster struct {
	host   *feature.Host
	losses atomic.Int32 // set before the partition is led, whereas Image() changes afterwards
}

func (c *hostCluster) Coordinator() (leader protocol.BrokerID, exists bool) {
	if t := c.host.Image().Registry(); t != nil {
		return t.Partitions[0].Leader, true
	}
	return protocol.NoBroker, false
}

func (c *hostCluster) CreateTopic(ctx context.Context) error {
	img := c.host.Image()
	if err := decide.RequireLevel(img, record.LevelOfRegistry, "The schema registry"); err != nil {
		return api.Errorf(api.NotPermitted, "%s", *protocol.ErrorMessage(err))
	}
	if img.Topic(protocol.RegistryTopic) != img.Registry() {
		return api.Errorf(api.NotPermitted, "The schema registry needs the name %s for an internal topic, but an "+
			"ordinary topic has it. Copy that topic's records to another topic, and delete it.", protocol.RegistryTopic)
	}
	return async.AwaitError(ctx, c.host.TopicCreator(protocol.RegistryTopic))
}

func (c *hostCluster) CatchUp(ctx context.Context) error {
	if c.host.OutOfContact() > 0 {
		return errors.New(feature.NoQuorumReason)
	}
	return c.host.CatchUp(ctx)
}

func (c *hostCluster) Losses() int32 {
	return max(c.losses.Load(), c.host.Image().RegistryLosses())
}

// CheckWrite applies the gate's rules for the writes of Kafka clients.
func (c *hostCluster) CheckWrite() error {
	switch c.host.CheckWrite() {
	case feature.ErrReplaced:
		return api.Errorf(api.NotPermitted, "A recovered cluster has replaced this one.")
	case feature.ErrWritesHeld:
		return api.Errorf(api.NoCoordinator, "its coordinator is still starting")
	case feature.ErrSecondCluster:
		return api.Errorf(api.NotPermitted, "%v", feature.ErrSecondCluster)
	}
	return nil
}
