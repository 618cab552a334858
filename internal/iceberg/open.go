package iceberg

import (
	"context"
	"net/http"
	"runtime"

	"ottla/controller/decide"
	"ottla/internal/base/relay"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/export"
	"ottla/internal/iceberg/external"
	"ottla/internal/iceberg/rest"
	"ottla/internal/iceberg/table"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/registry/client"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// Parts holds a node's components of tables.
type Parts struct {
	*feature.Host
	Registry client.Client

	objects Store
	gateway httpserver.Admission[rest.Catalog]

	registered chan struct{} // see Options.Registered
}

// Store is the cluster's object store.
type Store struct {
	Config  bucket.Config
	Bucket  bucket.Bucket
	Guarded bucket.Bucket // asks the custodian before it deletes
	Owner   prefix.Owner
}

// CheckSettings returns why Open would refuse the settings of the external catalog. It dials nothing.
func (p *Parts) CheckSettings(store bucket.Config) error {
	c := external.ConfigOf(p.Static(), store)
	if !c.Wanted() {
		return nil
	}
	catalog, err := external.New(c)
	if err != nil {
		return err
	}
	catalog.Close()
	return nil
}

// Open is called by tiered storage, once the store is open.
func (p *Parts) Open(store Store) (*Service, error) {
	p.objects, p.registered = store, make(chan struct{})
	askRegistry := export.FailFast(p.Registry)
	files, room, spare := p.tableBucket()
	var calls *relay.Relay
	o := Options{
		Options: export.Options{
			Bucket: files, Room: room, Owner: store.Owner,
			Schemas: columns.NewSchemas(askRegistry, int(p.Static().Int("ottla.registry.cache.bytes")), p.Authorizer != nil),
			Leader: func(id protocol.TopicID, partition int32) (export.Log, error) {
				return p.Replicas.TableLeader(id, partition)
			},
		},
		Broker: p.ID, StoreURL: store.Config.ReaderURL(), Settings: p.SettingsIn, Logger: p.Logger,
		Refresh: p.CatchUp, Registered: p.registered, Spare: spare,
		Submit: func(ctx context.Context, c state.Change) error {
			return p.Decide(ctx, decide.TableRequest(c))
		},
		Call: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			return calls.Call(ctx, to, request)
		},
	}
	if c := external.ConfigOf(p.Static(), store.Config); c.Wanted() && !p.Drill {
		c.Files = table.Store{Bucket: files, URL: o.StoreURL}
		catalog, err := external.New(c)
		if err != nil {
			return nil, err
		}
		o.External = catalog
		p.OnClose(feature.Closing(catalog.Close))
	}
	o.Jobs, o.FileBytes = tableBudget(runtime.GOMAXPROCS(0), p.Budgets.Memory.Limit)
	o.Downtime = p.Logs.Downtime()
	service := New(o)
	calls = p.OpenRelay("tables", relay.Options{
		Key: peer.KeyTables, Handle: service.Serve, CallTime: exportTimeout,
	})
	p.Metadata.Subscribe(service.Apply)
	p.Metrics.MustRegister(newMetrics(service))
	p.OnStop(feature.Closing(service.Close))
	return service, nil
}

// tableBudget lets the writing of data files take half of the processors, and a sixteenth of a memory limit.
func tableBudget(processors int, memoryLimit int64) (jobs int, fileBytes int64) {
	jobs, fileBytes = min(processors/2, 8), 64<<20
	if share := memoryLimit / 16; share > 0 {
		jobs, fileBytes = min(jobs, int(share/fileBytes)), min(fileBytes, share)
	}
	return max(jobs, 1), fileBytes
}

// Route serves the Iceberg catalog. The catalog changes nothing and is off until a topic has a table, so a node
// without security serves it on any address.
func (p *Parts) Route() feature.Route {
	if p.IsBroker {
		p.gateway.Policy = p.HTTP.Policy(!httpserver.IsLoopback(p.HTTP.Addr), "")
	} else {
		p.gateway.Off = "This node is only a controller. The brokers serve the Iceberg catalog."
	}
	return feature.Route{Serves: feature.Under(rest.Path), Handler: p.serveHTTP, Policy: p.gateway.Policy}
}

func (p *Parts) serveHTTP(w http.ResponseWriter, r *http.Request) {
	if catalog, status, cause := p.gateway.Service(); status != 0 {
		rest.Refuse(w, status, cause)
	} else {
		catalog.ServeHTTP(w, r)
	}
}

// Feature returns the calls that the broker makes.
func (p *Parts) Feature() feature.Feature { return feature.Feature{Start: p.admitClients} }

func (p *Parts) admitClients(context.Context) error {
	close(p.registered)
	if p.HTTP.Addr == nil {
		return nil
	}
	store := p.objects
	p.gateway.Open(rest.New(rest.Options{
		Image: p.LiveImage, CatchUp: p.CatchUp,
		Bucket: store.Bucket, Store: store.Config,
		CheckOwner: func(ctx context.Context) error {
			_, err := store.Owner.Generation(ctx)
			return err
		},
		LogIn: p.gateway.LogIn, Authorizer: p.Authorizer, Audit: p.Audit, Secret: p.Secret,
	}))
	return nil
}
