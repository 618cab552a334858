// Package registry is a node's part of the schema registry. It takes requests over HTTP and over the Kafka
// protocol, brings them to the coordinator, and answers them if this node is the coordinator. See DESIGN.md.
package registry

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"

	"ottla/internal/base/lru"
	"ottla/internal/base/mem"
	"ottla/internal/httpserver"
	"ottla/internal/meta/team"
	"ottla/internal/registry/api"
	"ottla/internal/registry/rest"
	"ottla/internal/registry/store"
	"ottla/protocol"
	"ottla/protocol/audit"
)

// Cluster is the registry's view of the metadata.
type Cluster interface {
	// Coordinator returns the leader of protocol.RegistryTopic, or NoBroker. exists is false while there is
	// no such topic.
	Coordinator() (leader protocol.BrokerID, exists bool)
	// CreateTopic returns once the topic exists. An *api.Error says that repeating it will not help.
	CreateTopic(context.Context) error
	// CatchUp returns once this node has all metadata that was committed before the call.
	CatchUp(context.Context) error
	// Losses counts the events that may have lost acknowledged records of the topic.
	Losses() int32
	// CheckWrite fails if the cluster refuses the writes of clients.
	CheckWrite() error
}

// Options configure a Registry.
type Options struct {
	Node        protocol.BrokerID
	ClusterID   string
	Version     string // of ottla
	Cluster     Cluster
	Coordinator *store.Coordinator
	// Forward brings a request to another broker's StartForwarded. A connection answers in order, so slow
	// requests must not share one with the others.
	Forward func(ctx context.Context, to protocol.BrokerID, slow bool, request []byte) ([]byte, error)
	// Allowed checks the ACLs. With nil, every user may do everything.
	Allowed func(protocol.Principal, netip.Addr, protocol.Operation, protocol.Resource) bool
	// Teams returns the cluster's teams. With nil there are none.
	Teams func() *team.Directory
	// Off refuses this node's clients. The node still coordinates, and checks records.
	Off bool

	MaxBytes   func() int64 // ottla.registry.max.bytes
	CacheBytes int          // ottla.registry.cache.bytes

	Audit   *audit.Log
	Logger  *slog.Logger
	Metrics *Metrics
}

// Registry is safe for concurrent use, and runs no goroutine between requests.
type Registry struct {
	o       Options
	parser  *rest.Parser
	fetched *lru.Cache[string, []byte] // responses for ids, by target, for when the coordinator is away
	bodies  httpserver.Memory          // bytes of the large requests and responses in flight
	started mem.Semaphore              // requests that have a goroutine of the registry

	mu       sync.Mutex // orders running.Go and stop
	lifetime context.Context
	stop     context.CancelFunc
	running  sync.WaitGroup
}

const maxStarted = 4096

// New returns a registry. Close must follow.
func New(o Options) *Registry {
	r := &Registry{o: o, parser: rest.NewParser(o.CacheBytes / 4 * 3), fetched: lru.New[string, []byte](o.CacheBytes / 4)}
	r.bodies.Max = int64(max(2*o.CacheBytes, api.MaxResponseBytes))
	r.started.Max, r.started.Fixed = maxStarted, true
	r.lifetime, r.stop = context.WithCancel(context.Background())
	return r
}

// Close ends the requests that came over the Kafka protocol, and waits for them.
func (r *Registry) Close() {
	r.mu.Lock()
	r.stop()
	r.mu.Unlock()
	r.running.Wait()
}

// AsNode is a client.Client that may read every schema. It never answers from a cache.
func (r *Registry) AsNode(ctx context.Context, req api.Request) (api.Response, error) {
	return r.as(ctx, caller{Node: true}, req)
}

func (r *Registry) as(ctx context.Context, from caller, req api.Request) (api.Response, error) {
	call, err := rest.NewCall(req)
	if err != nil {
		return rest.ErrorResponse(err), nil
	}
	return r.route(ctx, request{req, call, from}, retryFor), nil
}

// caller is who has sent a request. It travels to the coordinator as JSON.
type caller struct {
	Node     bool            `json:"node,omitempty"` // a broker itself, which needs no permission
	Type     string          `json:"type,omitempty"`
	Name     []byte          `json:"name,omitempty"` // bytes, because JSON would alter a name that is not UTF-8
	Address  netip.AddrPort  `json:"address,omitzero"`
	Listener string          `json:"listener,omitempty"`
	Groups   protocol.Groups `json:"groups,omitempty"`
	// Restoring is rest.Environment.Restoring.
	Restoring bool `json:"restoring,omitempty"`
}

func callerOf(c audit.Client) caller {
	return caller{
		Type: c.Principal.Type, Name: []byte(c.Principal.Name), Groups: c.Principal.Groups,
		Address: c.Address, Listener: c.Listener,
	}
}

// request is a request whose route is known.
type request struct {
	api.Request
	call *rest.Call
	from caller
}

// access implements rest.Access.
type access struct {
	o      *Options
	req    request
	client audit.Client
}

func (r *Registry) accessOf(req request) *access {
	principal := protocol.Principal{Type: req.from.Type, Name: string(req.from.Name), Groups: req.from.Groups}
	return &access{&r.o, req, audit.Client{Principal: principal, Address: req.from.Address, Listener: req.from.Listener}}
}

func (a *access) Allowed(op protocol.Operation, on protocol.Resource) bool {
	return a.req.from.Node || a.o.Allowed == nil || a.o.Allowed(a.client.Principal, a.client.Address.Addr(), op, on)
}

func (a *access) Denied(op protocol.Operation, on protocol.Resource) {
	a.o.Audit.Denied(a.client, a.req.call.Route(), op, on)
}
