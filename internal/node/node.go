package node

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller"
	"ottla/controller/image"
	"ottla/controller/membership"
	"ottla/group"
	"ottla/group/share/delivery"
	"ottla/group/txn"
	"ottla/internal/base/limits"
	"ottla/internal/base/task"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
	"ottla/internal/node/vitals"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/server"
	"ottla/replica"
)

// Node is a running node. Its fields are written only while Start runs, and no component or adapter
// holds a pointer to it.
type Node struct {
	settings
	identity
	lifecycle
	host    *feature.Host
	configs *liveConfigs
	budgets limits.Budgets
	metrics *metrics
	http    *httpServer // nil without Config.HTTP

	listeners []boundListener
	ipv6      net.Listener // the second socket of a closed node, or nil
	security  *security
	server    *server.Server
	gate      *gate

	self      *membership.Self
	discovery *membership.Discovery
	member    *membership.Member

	store      *log.Store
	sealer     *image.Sealer
	metadata   feature.Metadata
	controller *controller.Controller // the same as metadata; nil on a broker-only node
	featureSet
	brokerRole
	accessControl
}

// brokerRole holds the components that a controller-only node lacks.
type brokerRole struct {
	replicas     *replica.Manager
	groups       *group.Coordinator
	transactions *txn.Router
	producerIDs  *controller.ProducerIDs
	shareState   shareState
	shares       *delivery.Manager
	vitals       *vitals.Monitor
}

// lifecycle is the node's own state of starting and stopping. The host has the list of what to stop.
type lifecycle struct {
	serving     []*task.Task // the accept loops; nil until they run
	stopServing feature.Closer
	unapplied   atomic.Bool // the file of serve --apply is refused, or waits

	stopStatus stopStatus
	stopping   atomic.Bool
	closeOnce  sync.Once
	closeErr   error
}

// Start starts a node and returns when it serves clients; see ottla.Start.
func Start(ctx context.Context, c Config) (*Node, error) {
	s, err := c.resolve()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	n := newNode(s)
	steps := append(n.settingsSteps(),
		n.watchKeyStores, n.listen, n.guardDestinations, n.discover, n.openStore, n.openComponents, n.openHandlers,
		n.openForPeers, n.lookForRecovery, n.register, n.warnAboutACLs, n.awaitSuccessors, n.admitClients,
		n.startFeatures, n.openConsole)
	if err := n.runSteps(ctx, steps); err != nil {
		return nil, err
	}
	n.stopStatus.ready.Store(true)
	n.Logger.Info("ready", "node", n.id, "cluster", n.clusterID, "listen", n.Addr().String(),
		"took", time.Since(began).Round(time.Millisecond))
	return n, nil
}

// settingsSteps are the steps that Start shares with Check. Every refusal of a setting belongs in one of them.
func (n *Node) settingsSteps() []func(context.Context) error {
	return []func(context.Context) error{
		n.checkStorage, n.openAuthorizer, n.openHTTP, n.identify, n.guardRecovery, n.deriveSettings, n.openSecurity,
		n.admitHTTPUsers, n.checkComponents,
	}
}

// runSteps closes the node if a step fails.
func (n *Node) runSteps(ctx context.Context, steps []func(context.Context) error) error {
	for _, step := range steps {
		err := ctx.Err()
		if err == nil {
			err = step(ctx)
		}
		if err != nil {
			return n.references.Conceal(errors.Join(err, n.close(ctx)))
		}
	}
	return nil
}

func newNode(s *settings) *Node {
	n := &Node{settings: *s, configs: &liveConfigs{static: s.Properties}, metrics: newMetrics(), gate: &gate{}}
	n.host = &feature.Host{
		Lifecycle: feature.Lifecycle{Failure: task.NewFailure()},
		Setup: feature.Setup{
			IsBroker: n.has(protocol.RoleBroker), IsController: n.has(protocol.RoleController),
			Dirs: n.dirs, FS: n.FS, Addresses: n.addresses, Logger: n.Logger, Metrics: n.metrics.registry,
			Static: n.static, Settings: n.configs.values, SettingsIn: n.configs.valuesIn,
			OutOfContact: n.metrics.controller.OutOfContact, CheckWrite: n.gate.checkWrite, Usage: n.metrics.usage,
		},
		HTTP: feature.HTTP{Hosts: new(httpserver.Hosts), Policy: n.gatewayPolicy, Listen: new(net.ListenConfig).Listen},
	}
	n.registry.Host, n.tables.Host, n.queues.Host, n.mirrors.Host = n.host, n.host, n.host, n.host
	n.rest.Host = n.host
	return n
}

// HTTPAddr is the address of the HTTP server, or nil if there is none.
func (n *Node) HTTPAddr() net.Addr { return n.host.HTTP.Addr }

// RegistryAddr is the address of the schema registry's own port, or nil if it has none.
func (n *Node) RegistryAddr() net.Addr { return n.registry.Addr }

// ClusterID is the id of the node's cluster.
func (n *Node) ClusterID() string { return n.clusterID }

// ID is the node's id in its cluster.
func (n *Node) ID() protocol.BrokerID { return n.id }

// Done is closed when a component has failed permanently.
func (n *Node) Done() <-chan struct{} { return n.host.Failure.Done() }

// Close stops the node; see ottla.Node.Close.
func (n *Node) Close(ctx context.Context) error {
	n.closeOnce.Do(func() {
		began := time.Now()
		n.stopping.Store(true)
		n.Logger.Info("stopping", "node", n.id)
		n.closeErr = n.close(ctx)
		n.Logger.Info("stopped", "node", n.id, "took", time.Since(began).Round(time.Millisecond))
	})
	return n.closeErr
}

func (n *Node) close(ctx context.Context) error {
	n.explainUnready(func() string { return stoppingReason })
	if n.http != nil {
		n.http.ready.Store(false)
	}
	var errs []error
	for _, c := range slices.Backward(n.host.Closers) {
		errs = append(errs, c(ctx))
	}
	return errors.Join(append(errs, n.host.Failure.Err())...)
}
