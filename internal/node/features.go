package node

import (
	"context"
	"slices"

	"ottla/group/txn"
	"ottla/internal/feature"
	"ottla/internal/iceberg"
	"ottla/internal/ingest"
	"ottla/internal/mirror"
	"ottla/internal/node/purger"
	"ottla/internal/node/teams"
	"ottla/internal/node/vitals"
	"ottla/internal/queue"
	"ottla/internal/registry"
	"ottla/internal/registry/validation"
	"ottla/internal/rest"
	"ottla/internal/storage"
	"ottla/internal/storage/backup/restorer"
	"ottla/internal/swap"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// featureSet holds the features. They exist before they are opened, because HTTP and the core are given their calls.
type featureSet struct {
	storage  *storage.Parts // nil on a controller-only node
	tables   iceberg.Parts
	queues   queue.Queues
	mirrors  mirror.Parts
	registry registry.Parts
	rest     rest.Gateway
	features []feature.Feature // the opened ones
}

func (n *Node) checkStorage(context.Context) (err error) {
	if n.host.Drill, err = storage.CheckDrill(n.host, len(n.Join) > 0); err != nil {
		return err
	}
	if !n.has(protocol.RoleBroker) {
		return nil
	}
	dial := n.DialFunc
	if n.lookupHost != nil { // the caller has no DialFunc of its own
		dial = nil
	}
	n.storage, err = storage.Prepare(n.host, dial)
	return err
}

// openBroker opens the broker's core and its features, in the order in which they follow the metadata.
func (n *Node) openBroker() error {
	n.openReplicas()
	n.transactions = new(txn.Router) // the group coordinator calls it only once the metadata runs
	n.openShareState()
	n.openShares()
	n.openGroups()
	q := &n.queues
	q.Groups, q.States, q.Shares, q.DeadLetters = n.groups, n.shareState.client, n.shares, n.shareState.deadLetters
	cluster := consoleCluster{n.host, n.listeners}
	q.Dial, q.DialAsNode = cluster.dialAfterChange, cluster.dialAsNode
	q.OpenRetention()
	n.openTransactions(n.transactions)

	n.tables.Registry = n.registry.AsNode
	tiered, err := n.storage.Open(&n.tables, n.transactions)
	if err != nil {
		return err
	}
	n.addFeature(tiered)
	n.addFeature(restorer.Open(n.host, n.storage.Store.Bucket, n.storage.Writer.Store,
		restorer.Peers{Groups: n.groups, Shares: n.shareState.client, Schemas: n.registry.RestoreSchemas}))
	n.addFeature(swap.Open(n.host, n.groups, n.shareState.client))
	n.addFeature(n.tables.Feature())
	n.addFeature(q.Open())
	n.mirrors.Dial, n.mirrors.Upload = n.DialFunc, n.storage.Writer.Store
	n.mirrors.SaveTable = func(ctx context.Context, id protocol.TopicID) error {
		_, err := n.storage.Service.SaveTable(ctx, id)
		return err
	}
	n.addFeature(n.mirrors.Open())
	n.addFeature(n.registry.Open())
	n.addFeature(n.rest.Open(cluster.Seeds, cluster.dialAs))
	n.addFeature(purger.Open(n.host, n.transactions.Local.AwaitedInTrash))
	n.addFeature(teams.Open(n.host))
	n.openIngest()
	n.openVitals()
	return nil
}

func (n *Node) openVitals() {
	g, s := n.gate, n.server
	n.vitals = vitals.Open(n.host, func(isStale bool) { g.setStale(s, isStale) })
	n.addFeature(feature.Feature{Obstacle: func() string {
		if g.stale.Load() {
			return vitals.StaleReason
		}
		return ""
	}})
}

// addFeature must run before the metadata does. openHandlers calls Serve, and the reporter Findings and Report.
func (n *Node) addFeature(f feature.Feature) {
	n.features = append(n.features, f)
	if f.Follow != nil {
		n.metadata.Subscribe(f.Follow)
	}
	if f.Stop != nil {
		n.host.OnStop(f.Stop)
	}
}

func (n *Node) startFeatures(ctx context.Context) error {
	for _, f := range slices.Backward(n.features) { // Close runs backwards
		if f.Drain != nil {
			n.host.OnClose(f.Drain)
		}
	}
	for _, f := range n.features {
		if f.Start == nil {
			continue
		}
		if err := f.Start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// openIngest gives the write path its routes. It must run after the features are opened, and before the metadata runs.
func (n *Node) openIngest() {
	cacheBytes, replicas := int(n.static().Int("ottla.registry.cache.bytes")), n.replicas
	validator := validation.New(n.registry.AsNode, cacheBytes, n.Logger, validation.NewMetrics(n.metrics.registry))
	n.host.OnClose(feature.Closing(validator.Close))
	n.host.Ingest = ingest.Local{
		Router: ingest.Router{
			Image: n.metadata.Image, Storage: n.storage.Service, Mirror: n.mirrors.Service.Produce,
			Diskless: n.storage.Writer, NewCheck: func() ingest.Check { return validator.NewCheck() },
		},
		Leader: func(id protocol.TopicIDPartition) (ingest.Leader, error) { return replicas.Leader(id.ID, id.Partition) },
		Upload: n.storage.Writer.Store, Waits: purgatory.New(),
	}
}
