package node

import (
	"context"
	"runtime"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/base/relay"
	"ottla/internal/iceberg"
	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/export"
	"ottla/internal/iceberg/external"
	"ottla/internal/meta/iceberg/state"
	mirrorstate "ottla/internal/meta/mirror/state"
	"ottla/internal/registry/api"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

// openTables opens the Iceberg tables. It is a part of openStorage, once the store is open.
func (n *Node) openTables() (*iceberg.Service, error) {
	metadata, replicas, store := n.metadata, n.replicas, n.storage.store
	askRegistry := export.FailFast(func(ctx context.Context, r api.Request) (api.Response, error) {
		return n.registry.client(ctx, r) // which opens later
	})
	files, room := n.tableBucket()
	var calls *relay.Relay
	o := iceberg.Options{
		Options: export.Options{
			Bucket: files, Room: room, Owner: store,
			Schemas: columns.NewSchemas(askRegistry, int(n.static().Int("ottla.registry.cache.bytes")), n.authorizer != nil),
			Leader: func(id protocol.TopicID, partition int32) (export.Log, error) {
				return replicas.TableLeader(id, partition)
			},
		},
		Broker: n.id, StoreURL: n.storage.bucket.String(), Settings: n.configs.valuesIn, Logger: n.Logger,
		Refresh: func(ctx context.Context) error { return catchUpWithController(ctx, metadata) },
		Submit: func(ctx context.Context, c state.Change) error {
			return awaitDecision(ctx, metadata, decide.TableRequest(c))
		},
		Call: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			return calls.Call(ctx, to, request)
		},
	}
	if c := external.ConfigOf(n.static()); c.Wanted() {
		c.Dial = n.storage.bucket.Dial
		catalog, err := external.New(c)
		if err != nil {
			return nil, err
		}
		o.External = catalog
		n.onClose(func(context.Context) error {
			catalog.Close()
			return nil
		})
	}
	o.Jobs, o.FileBytes = tableBudget(runtime.GOMAXPROCS(0), n.budgets.Memory.Limit)
	service := iceberg.New(o)
	calls = n.openRelay("tables", relay.Options{
		Key: peer.KeyTables, Handle: service.Serve, CallTime: iceberg.ExportTimeout,
	})
	metadata.Subscribe(service.Apply)
	n.metrics.registry.MustRegister(iceberg.NewMetrics(service))
	n.addCoordinator(func(context.Context) error {
		service.Close()
		return nil
	})
	return service, nil
}

// mirroredTablesWait ends before the command that deletes a mirror does.
const mirroredTablesWait = 15 * time.Second

// saveMirroredTables commits the tables of the topics that a change deletes with their mirror. The copiers need
// not stop, because the source has every record that arrives later.
func (n *Node) saveMirroredTables(ctx context.Context, img *image.Image, c mirrorstate.Change) error {
	if c.Delete == nil || !c.Delete.Topics {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, mirroredTablesWait)
	defer cancel()
	for _, t := range img.MirrorTopics(c.Mirror) {
		if !t.Mirrored() {
			continue
		}
		if _, err := n.storage.service.SaveTable(ctx, t.ID); err != nil {
			return protocol.Errorf(kerr.PolicyViolation, "Nothing was deleted, because the Iceberg table of topic %s "+
				"lacks records: %v. To give them up, set the topic's %s to disabled.", t.Name, err, config.IcebergMode)
		}
	}
	return nil
}

// tableBudget lets the writing of data files take half of the processors, and a sixteenth of a memory limit.
func tableBudget(processors int, memoryLimit int64) (jobs int, fileBytes int64) {
	jobs, fileBytes = min(processors/2, 8), 64<<20
	if share := memoryLimit / 16; share > 0 {
		jobs, fileBytes = min(jobs, int(share/fileBytes)), min(fileBytes, share)
	}
	return max(jobs, 1), fileBytes
}
