package feature

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/controller/authz"
	"ottla/controller/image"
	"ottla/controller/membership"
	"ottla/internal/base/limits"
	"ottla/internal/base/usage"
	"ottla/internal/httpserver"
	"ottla/internal/ingest"
	"ottla/log"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
	"ottla/protocol/listener"
	"ottla/protocol/server"
	"ottla/replica"
)

// Host is what a node offers its features. The node fills it in while it starts, and then leaves it unchanged.
type Host struct {
	Lifecycle
	Setup
	Core
	HTTP HTTP
}

// Setup is the part of a Host that exists before the node has found its cluster.
type Setup struct {
	IsBroker, IsController bool
	// Drill says that the node rehearses a restore, and must have no effect outside its data directory.
	Drill bool

	Dirs       []string // the log directories
	FS         vfs.FS   // not wrapped by the log store
	Addresses  listener.Plan
	Logger     *slog.Logger
	Metrics    *prometheus.Registry
	Usage      *usage.Table // for a gateway that is not a Kafka client
	Audit      *audit.Log
	Authorizer *authz.Authorizer    // nil without ACLs
	Static     func() config.Values // the node's properties
	Settings   func() config.Values // the broker configs in force
	SettingsIn func(*image.Image) config.Values
	// OutOfContact is how long the node has reached no leader of the metadata quorum.
	OutOfContact func() time.Duration
	// CheckWrite applies the rules for a client's write to one that does not come as a Kafka request. It returns
	// ErrReplaced, ErrWritesHeld, ErrSecondCluster or nil.
	CheckWrite func() error
}

// The refusals of Setup.CheckWrite.
var (
	ErrReplaced      = errors.New("a recovered cluster has replaced this one")
	ErrWritesHeld    = errors.New("the node takes no writes yet")
	ErrSecondCluster = errors.New("this is a second cluster, which refuses writes; see `ottla cluster health`")
)

// ErrDrill refuses what Setup.Drill rules out.
var ErrDrill = errors.New("this node is a drill, which contacts no other system")

// NoQuorumReason explains a refusal while Setup.OutOfContact is positive.
const NoQuorumReason = "the node waits for the metadata quorum: a majority of the voters is down or unreachable"

// Core is the part of a Host that exists when the features are opened.
type Core struct {
	ID         protocol.BrokerID
	ClusterID  string
	Secret     string
	Budgets    limits.Budgets
	Self       *membership.Self
	Member     *membership.Member
	Metadata   Metadata
	Logs       *log.Store
	MinFree    *atomic.Int64    // ottla.disk.free.min.bytes
	Replicas   *replica.Manager // nil on a controller-only node
	Ingest     ingest.Local     // set after the features are opened, because they provide its routes
	Server     *server.Server
	Handlers   func() *handlers.Handlers
	Relays     map[int16]func(protocol.BrokerID, []byte) error // handlers.Nodes.Relays
	PeerLogger *slog.Logger                                    // for the absence of other nodes
}

// HTTP is the node's HTTP server.
type HTTP struct {
	Addr   net.Addr // nil if there is none
	Server *httpserver.Server
	Hosts  *httpserver.Hosts // for a gateway with a port of its own
	// Listen opens a port for HTTP.
	Listen func(ctx context.Context, network, address string) (net.Listener, error)
	// Policy decides who may use a gateway that is not turned off. notChosen is the refusal of a node without
	// security that waits for the operator's choice. If it is "", the node does not wait.
	Policy func(chosen bool, notChosen string) httpserver.Policy
}
