package ottla

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"ottla/internal/limits"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
	"ottla/protocol/quota"
	"ottla/protocol/server"
	"ottla/protocol/session"
)

// The steps of Start, in their order. Each adds what ends it to n.closing, which Close runs backwards.

const clientName = "PLAINTEXT"

// openStore takes the folders, and prepares those that are new.
func (n *Node) openStore(context.Context) error {
	v := n.values()
	n.freeMin.Store(v.Int(freeMinName))
	store, err := log.OpenStore(log.StoreOptions{FS: n.FS, Dirs: n.dirs, Logger: n.Logger, Metrics: n.metrics.log,
		RetentionCheck: ms(v, "log.retention.check.interval.ms"), Checkpoint: checkpointInterval(v),
		MaxOpenFiles: n.budgets.Descriptors.Files, WriteBehindBytes: n.budgets.Memory.WriteBehind,
		Failed: n.broker.wake, Cordoned: n.cordoned,
		Scrub:      log.Scrub{BytesPerSecond: v.Int("ottla.scrub.bytes.per.second"), Period: ms(v, "ottla.scrub.period.ms")},
		Room:       log.RoomOptions{FreeMin: n.freeMin.Load, Changed: n.broker.wake, Ballast: v.Int("ottla.ballast.bytes")},
		CleanerOff: !v.Bool("log.cleaner.enable"), Cleaner: cleanerOptions(v)})
	if err != nil {
		return err
	}
	n.store, n.FS = store, store.FS()
	n.closing = append(n.closing, func(context.Context) error { return store.Close() })
	if err := errors.Join(n.checkFounding(), n.keepMembership(), store.Format(n.clusterID, n.id, n.directory)); err != nil {
		return err
	}
	n.run("log store", store.Run)
	n.describeSelf()
	return nil
}

// describeSelf puts what was resolved into the static configs, where DescribeConfigs finds it.
func (n *Node) describeSelf() {
	static := maps.Clone(n.Properties)
	if static == nil {
		static = map[string]string{}
	}
	static["node.id"] = strconv.Itoa(int(n.id))
	static["log.dirs"] = strings.Join(n.dirs, ",")
	static["listeners"] = clientName + "://" + n.Listen
	if n.Advertise != "" {
		static["advertised.listeners"] = clientName + "://" + n.Advertise
	}
	n.Properties = static
}

// openParts opens what follows the metadata, and runs it. With the role of a controller alone a node has neither partitions nor groups.
func (n *Node) openParts(context.Context) error {
	if err := n.openMetadata(); err != nil {
		return err
	}
	n.metrics.showPartitions(n.metadata.Image)
	if n.operators != nil {
		n.operators.mux.HandleFunc("GET /metadata", n.answerMetadata)
	}
	n.purgatory = purgatory.New()
	if n.has(protocol.RoleBroker) {
		n.openReplicas()
		n.openCoordinators()
		n.openTransactions()
	}
	n.metadata.Subscribe(n.followConfigs())
	n.metadata.Subscribe(n.peers.follow)
	n.run("peers", n.peers.run)
	if n.replicas != nil {
		n.run("replicas", n.replicas.Run)
		n.run("loads", n.broker.loads.run)
	}
	n.run("metadata", n.metadata.Run)
	return nil
}

// listen takes the port, and makes what other nodes need to find this one.
func (n *Node) listen(ctx context.Context) error {
	given := n.values()
	if err := n.reconcileProperties(); err != nil {
		return err
	}
	if err := n.deriveBudgets(); err != nil {
		return err
	}
	listener, err := n.ListenFunc(ctx, "tcp", n.Listen)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	n.listener = listener
	n.quotas = quota.NewKeeper(quota.Windows{Length: time.Duration(n.values().Int("quota.window.size.seconds")) * time.Second, Count: int(n.values().Int("quota.window.num"))})
	n.broker = newBroker(n)
	n.broker.timing.configure(given, n.values())
	n.peers = newPeers(n)
	n.doors.handlers.Store(handlers.New(handlers.Options{Nodes: &handlers.Nodes{Secret: n.secret, Identity: n.peers.identity}, Logger: n.Logger}))
	v := n.values()
	frame := int(v.Int("socket.request.max.bytes"))
	n.server = server.New(server.Options{
		Dispatcher: &n.doors, Settler: &n.doors, Patience: patience{n}, Logger: n.Logger, Metrics: n.metrics.server, MaxFrame: handlers.MaxFrame(frame), MaxPeerFrame: handlers.MaxPeerFrame(frame),
		MemoryBudget: v.Int("ottla.memory.budget.bytes"),
		MaxPeers:     n.budgets.Descriptors.Peers,
		Early:        n.doors.early, PeerEnded: n.peers.connectionEnded, IdleTimeout: idleTimeout(v),
	})
	n.closing = append(n.closing, n.stopServing)
	return n.limitConnections(v)
}

// deriveBudgets fits the node into the host's limits, or says why it cannot run there.
func (n *Node) deriveBudgets() (err error) {
	if n.budgets, err = limits.Derive(os.DirFS("/"), n.values(), len(n.dirs), n.Logger); err != nil {
		return err
	}
	n.Properties = n.budgets.Memory.Apply(n.Properties)
	return nil
}

// startServing answers connections from here on: those of nodes, and when the doors are open those of clients.
func (n *Node) startServing() {
	if n.serving == nil {
		n.serving = n.failed.start("server", func(ctx context.Context) error { return n.server.Serve(ctx, n.listener, clientName) })
	}
}

// stopServing takes no new connections, and waits for the replies under way. It is called before what they need ends; more than once does no harm.
func (n *Node) stopServing(ctx context.Context) (err error) {
	n.stopOnce.Do(func() {
		if n.serving != nil {
			err = n.serving.stop()
		}
		_ = n.listener.Close() // the server has closed it already, if it ever had it
		if n.endGroups != nil {
			err = errors.Join(err, n.endGroups(ctx), n.endTransactions(ctx))
		}
		err = errors.Join(err, n.server.Shutdown(ctx))
	})
	return err
}

// doors is the server's dispatcher: who may come in at this time of a node's life.
type doors struct {
	handlers atomic.Pointer[handlers.Handlers]
	settler  atomic.Pointer[log.Store]
	open     atomic.Bool
}

var errClosedDoors = errors.New("a call came before the node was ready for it")

// Dispatch answers Hello at any time, nodes once this one is of a cluster, and clients when the doors are open: those that come before that try again.
func (d *doors) Dispatch(c *server.Call) {
	_, node := c.Conn.Peer()
	if c.Key != peer.KeyHello && !(node && d.known()) && !d.open.Load() {
		c.Close(errClosedDoors)
		return
	}
	d.handlers.Load().Dispatch(c)
}

// early is the handlers' word on a new connection, once they know the metadata.
func (d *doors) early(ip netip.Addr) time.Duration {
	if !d.open.Load() {
		return 0
	}
	return d.handlers.Load().Early(ip)
}

// known tells whether this node is of a cluster, and has what it takes to answer its nodes.
func (d *doors) known() bool { return d.settler.Load() != nil }

// Unsettled and Settle are the store's, once there is one.
func (d *doors) Unsettled() bool { s := d.settler.Load(); return s != nil && s.Unsettled() }
func (d *doors) Settle()         { d.settler.Load().Settle() }

func (n *Node) openHandlers(context.Context) error {
	v := n.values()
	sessions := session.NewCache(session.Options{
		Slots:         int(v.Int("max.incremental.fetch.session.cache.slots")),
		MaxPartitions: n.budgets.Memory.SessionPartitions,
		MinEviction:   session.DefaultMinEviction,
	})
	o := handlers.Options{
		Broker: n.id, Roles: n.roles, Controller: n.metadata, Authorizer: handlers.AllowAll{}, LogDirs: logDirs{n}, Nodes: n.peers.nodes(),
		Purgatory: n.purgatory, Sessions: sessions, Settings: n.values, Quotas: n.quotas,
		AnswerLocalAddress: n.Advertise == "", Logger: n.Logger,
	}
	// Not in the list above: a nil pointer in an interface is not nil.
	if n.has(protocol.RoleBroker) {
		o.Partitions, o.Groups, o.Transactions, o.ProducerIDs = leaders{n.replicas}, n.groups, transactions{n}, n.producerIDs
	}
	if n.has(protocol.RoleController) {
		o.Metadata = n.controller
	}
	n.doors.handlers.Store(handlers.New(o))
	n.doors.settler.Store(n.store)
	n.closing = append(n.closing, n.stopServing)
	return nil
}

// enter registers this node, and waits until it is in service.
func (n *Node) enter(ctx context.Context) error {
	host, port, err := n.advertised()
	if err != nil {
		return err
	}
	n.broker.setAddress(host, port)
	alone := false
	if n.controller != nil {
		if alone, err = n.controller.Alone(ctx); err != nil {
			return fmt.Errorf("register: %w", n.ended(ctx, err))
		}
	}
	if n.mustJoin || !alone {
		n.peers.need()
		n.startServing() // the others have to be heard before this node can come into service
	}
	if n.mustJoin || !n.has(protocol.RoleBroker) {
		n.run("membership", n.broker.run) // a registration is answered when the cluster has made this node a member
	}
	if n.has(protocol.RoleBroker) {
		err = n.broker.register(ctx)
	} else {
		err = n.broker.awaitMembership(ctx)
	}
	switch {
	case err != nil:
		return err
	case n.mustJoin:
		return n.joined()
	case n.has(protocol.RoleBroker):
		n.run("membership", n.broker.run)
	}
	return nil
}

// advertised is the address of the registration: what was asked for, else that of the listener.
func (n *Node) advertised() (host string, port uint16, err error) {
	if n.Advertise != "" {
		return splitAddress(n.Advertise)
	}
	host, port, err = splitAddress(n.listener.Addr().String())
	if host == "" || host == "::" || host == "0.0.0.0" {
		// All addresses: answers carry the connection's own while the node is alone (handlers.Options.AnswerLocalAddress).
		if host = n.localHost; host == "" {
			host = "localhost"
		}
	}
	return host, port, err
}

// serve opens the doors.
func (n *Node) serve(context.Context) error {
	n.doors.open.Store(true)
	n.startServing()
	n.closing = append(n.closing, n.broker.leave)
	if n.operators != nil {
		stalled := n.store.Stalled
		n.operators.obstacle.Store(&stalled)
		n.operators.ready.Store(true)
	}
	return nil
}
