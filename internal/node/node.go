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
	"ottla/internal/feature"
	"ottla/internal/ingest"
	"ottla/internal/mirror"
	"ottla/internal/mirror/groups"
	"ottla/internal/queue"
	"ottla/internal/queue/retention"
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
	configs *liveConfigs
	budgets limits.Budgets
	metrics *metrics
	http    *httpServer // nil without Config.HTTP

	listeners []boundListener
	security  *security
	server    *server.Server
	gate      *gate

	self      *membership.Self
	discovery *membership.Discovery
	member    *membership.Member

	store      *log.Store
	sealer     *image.Sealer
	metadata   metadataSource
	controller *controller.Controller // the same as metadata; nil on a broker-only node
	registry   schemaRegistry
	sqs        sqsGateway
	brokerRole
	accessControl
}

// brokerRole holds the components that a controller-only node lacks.
type brokerRole struct {
	replicas     *replica.Manager
	groups       *group.Coordinator
	mirrorGroups *groups.Coordinator
	transactions *txn.Router
	producerIDs  *controller.ProducerIDs
	shareState   shareState
	shares       *delivery.Manager
	features     []feature.Feature
	queues       queue.Queues
	trimmer      *retention.Trimmer
	storage      *tieredStorage
	mirrors      *mirror.Service
	ingest       ingest.Local
	relays       relayTable
}

// lifecycle records what has been started, so that it can be stopped.
type lifecycle struct {
	failure *failure
	closers []closer // run in reverse order
	// coordinators are closed before the server drains, so that parked requests get their responses.
	coordinators []closer

	serving     []*task // the accept loops; nil until they run
	stopServing closer

	stopping  atomic.Bool
	closeOnce sync.Once
	closeErr  error
}

// Start starts a node and returns when it serves clients; see ottla.Start.
func Start(ctx context.Context, c Config) (*Node, error) {
	s, err := c.resolve()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	n := &Node{settings: *s, configs: &liveConfigs{static: s.Properties}, metrics: newMetrics(), gate: &gate{}}
	n.failure = newFailure()
	for _, step := range []func(context.Context) error{
		n.checkStorage, n.openAuthorizer, n.openHTTP, n.identify, n.guardRecovery, n.deriveSettings, n.openSecurity,
		n.admitHTTPUsers, n.watchKeyStores, n.listen, n.discover, n.openStore, n.openComponents, n.openHandlers,
		n.lookForRecovery, n.register, n.warnAboutACLs, n.awaitSuccessors, n.admitClients, n.startFeatures,
		n.admitRegistryClients, n.admitSQSClients, n.admitIcebergClients, n.openConsole,
	} {
		err := ctx.Err()
		if err == nil {
			err = step(ctx)
		}
		if err != nil {
			return nil, n.references.Conceal(errors.Join(err, n.close(ctx)))
		}
	}
	n.Logger.Info("ready", "node", n.id, "cluster", n.clusterID, "listen", n.Addr().String(),
		"took", time.Since(began).Round(time.Millisecond))
	return n, nil
}

// HTTPAddr is the address of the HTTP server, or nil if there is none.
func (n *Node) HTTPAddr() net.Addr {
	if n.http == nil {
		return nil
	}
	return n.http.listener.Addr()
}

// ClusterID is the id of the node's cluster.
func (n *Node) ClusterID() string { return n.clusterID }

// ID is the node's id in its cluster.
func (n *Node) ID() protocol.BrokerID { return n.id }

// Done is closed when a component has failed permanently.
func (n *Node) Done() <-chan struct{} { return n.failure.Done() }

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
	for _, c := range slices.Backward(n.closers) {
		errs = append(errs, c(ctx))
	}
	return errors.Join(append(errs, n.failure.Err())...)
}

// closer stops one component. ctx bounds how long it may wait for pending work.
type closer func(context.Context) error

// once returns a closer that calls c the first time and does nothing after that.
func once(c closer) closer {
	var o sync.Once
	return func(ctx context.Context) (err error) {
		o.Do(func() { err = c(ctx) })
		return err
	}
}

func (l *lifecycle) onClose(c closer) { l.closers = append(l.closers, c) }

// run starts a component's goroutine, which Close stops in its turn.
func (l *lifecycle) run(name string, f func(context.Context) error) {
	t := startTask(name, l.failure, f)
	l.onClose(func(context.Context) error { return t.stop() })
}

// addCoordinator registers the Close of a group or transaction coordinator.
func (l *lifecycle) addCoordinator(c closer) {
	c = once(c)
	l.coordinators = append(l.coordinators, c)
	l.onClose(c)
}
