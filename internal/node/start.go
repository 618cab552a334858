package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"ottla/controller/membership"
	"ottla/controller/recovery"
	"ottla/internal/base/limits"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
	"ottla/protocol/quota"
	"ottla/protocol/server"
	"ottla/protocol/session"
)

// This file has the steps of Start, in order; identify is in identity.go. Each step registers what
// undoes it with OnClose.

func (n *Node) openHTTP(ctx context.Context) (err error) {
	hasHTTP := n.HTTP != ""
	err = cmp.Or(n.registry.CheckSettings(hasHTTP), n.queues.CheckSettings(hasHTTP), n.rest.CheckSettings(hasHTTP))
	if err != nil {
		return err
	}
	if hasHTTP {
		n.http, err = n.listenHTTP(ctx)
		if err != nil {
			return err
		}
		n.host.HTTP.Addr = n.http.listener.Addr()
	}
	schemas := n.registry.Route() // also decides about the registry's own port
	if h := n.http; h != nil {
		h.startingText = n.startingText
		h.gateways = []feature.Route{n.rest.Route(), n.tables.Route(), n.queues.Route(), schemas}
		server := httpserver.New(h, n.registry.MaxConnections)
		n.host.HTTP.Server = server
		n.guardHTTP()
		n.host.Run("http", func(ctx context.Context) error { return httpserver.Run(ctx, server, h.listener) })
	}
	return n.registry.Listen(ctx)
}

// deriveSettings checks the properties against each other and against the host's limits, and adds
// the values that follow from them.
func (n *Node) deriveSettings(context.Context) error {
	reconciled, notes, err := config.Reconcile(n.Properties)
	if err != nil {
		return err
	}
	if !n.has(protocol.RoleController) {
		notes = append(notes, config.BrokerOnlyCaveats(n.Properties)...)
	}
	for _, note := range notes {
		n.Logger.Warn(note)
	}
	n.budgets, err = limits.Derive(os.DirFS("/"), config.Values{Static: reconciled}, len(n.dirs), n.Logger)
	if err != nil {
		return err
	}
	n.setProperties(n.budgets.Memory.Apply(reconciled))
	return nil
}

// setProperties replaces the static configs. No other goroutine may be reading them.
func (n *Node) setProperties(properties map[string]string) {
	n.Properties, n.configs.static = properties, properties
}

// listen binds the ports and prepares a server that answers only Hello and the logins before it.
func (n *Node) listen(ctx context.Context) error {
	n.gate.self = n.self
	v := n.static()
	frame := int(v.Int("socket.request.max.bytes"))
	dispatcher, batching := n.dispatcher(ctx)
	n.server = server.New(server.Options{
		Dispatcher: dispatcher, Flusher: n.gate, ReadBatching: batching,
		ConnectDelay: n.gate.connectDelay, PeerEnded: n.gate.peerEnded,
		MaxFrame: handlers.MaxFrame(frame), MaxPeerFrame: handlers.MaxPeerFrame(frame), Oversized: n.gate.oversized,
		MemoryBudget: v.Int("ottla.memory.budget.bytes"), MaxPeers: n.budgets.Descriptors.Peers,
		IdleTimeout: idleTimeout(v), Logger: n.Logger, Metrics: n.metrics.server, Usage: n.metrics.usage,
	})
	n.stopServing = feature.Once(n.drain)
	n.host.OnClose(n.stopServing)
	if err := n.bindListeners(ctx); err != nil {
		return err
	}
	n.gate.nodes = handlers.Nodes{Secret: n.self.Secret(), Identity: n.self.Identity, Admit: n.admitFunc()}
	n.gate.nodes.Secured = n.secured()
	n.gate.privileged = n.privilegedFunc()
	n.gate.handlers.Store(handlers.New(handlers.Options{
		Nodes: &n.gate.nodes, Logins: n.security.logins, Logger: n.Logger,
	}))
	return limitConnections(n.server, n.listeners, v, n.Logger)
}

// discover finds the node's cluster, or bootstraps one.
func (n *Node) discover(ctx context.Context) (err error) {
	n.explainUnready(func() string { return joiningReason })
	defer n.explainUnready(n.startObstacle)
	if joins := !n.formatted && len(n.seeds.Addresses) > 0; joins && n.storage != nil {
		if err := n.storage.CheckSafeguardsBeforeJoining(ctx); err != nil {
			return err
		}
	}
	n.discovery = membership.NewDiscovery(n.self, membership.DiscoveryOptions{
		Dir: n.dirs[0], ClusterID: n.clusterID, NodeID: n.id, FixedID: n.nodeID != nil,
		Seeds: n.seeds, BootstrapExpect: n.BootstrapExpect, LookupHost: n.lookupHost, Logger: n.clusterLogger(),
		NewClusterID: n.newClusterID(), Expected: n.precaution.Listen > 0,
		GeneratedSecret: n.generatedSecret, SecretChanged: n.secretChanged,
		HasPeers:       sync.OnceValues(func() (bool, error) { return recovery.HasPeers(n.FS, n.dirs[0], n.id) }),
		SessionTimeout: n.static().Millis("broker.session.timeout.ms"),
	})
	if n.clusterID, n.id, err = n.discovery.Run(ctx, n.startServing); err != nil {
		return err
	}
	n.warnAboutClusterID()
	n.configs.broker = strconv.Itoa(int(n.id))
	n.setProperties(n.resolvedProperties())
	return nil
}

// resolvedProperties adds the node's id, directories and addresses to the static configs, where
// DescribeConfigs finds them.
func (n *Node) resolvedProperties() map[string]string {
	static := map[string]string{}
	maps.Copy(static, n.Properties)
	static["node.id"] = strconv.Itoa(int(n.id))
	static["log.dirs"] = strings.Join(n.dirs, ",")
	n.describeListeners(static)
	return static
}

// openStore locks the log directories and formats the new ones.
func (n *Node) openStore(context.Context) error {
	v := n.static()
	n.configs.minFree.Store(v.Int(minFreeKey))
	store, err := log.OpenStore(log.StoreOptions{
		FS: n.FS, Dirs: n.dirs, Logger: n.Logger, Metrics: n.metrics.log, SetAside: true,
		RetentionCheck: v.Millis("log.retention.check.interval.ms"), Checkpoint: checkpointInterval(v),
		RetentionDelay: retentionDelay(v), ProducerCheck: producerCheckInterval(v),
		MaxProducers: n.budgets.Memory.Producers,
		MaxOpenFiles: n.budgets.Descriptors.Files, WriteBehindBytes: n.budgets.Memory.WriteBehind,
		DirectBytes: n.budgets.Memory.Direct,
		Failed:      n.self.Wake, Cordoned: n.configs.cordoned,
		CleanerOff: !v.Bool("log.cleaner.enable"), Cleaner: cleanerOptions(v),
		Scrub: log.Scrub{
			BytesPerSecond: v.Int("ottla.scrub.bytes.per.second"), Period: v.Millis("ottla.scrub.period.ms"),
		},
		DiskSpace: log.DiskSpaceOptions{
			FreeMin: n.configs.minFree.Load, Changed: n.self.Wake, Ballast: v.Int("ottla.ballast.bytes"),
		},
	})
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("%w; stop that process, or choose another directory with --data", err)
	}
	if err != nil {
		return err
	}
	n.store, n.FS = store, store.FS()
	n.host.OnClose(func(context.Context) error { return store.Close() })
	if err := n.openSealer(); err != nil {
		return err
	}
	if err := n.checkPartitions(); err != nil { // once formatted, the directory would pass at the next start
		return err
	}
	if err := errors.Join(n.discovery.Save(n.FS, n.Secret), store.Format(n.clusterID, n.id, n.directory)); err != nil {
		return err
	}
	n.host.Run("log store", store.Run)
	return nil
}

// openComponents opens the metadata and everything that follows it, and runs them.
func (n *Node) openComponents(context.Context) error {
	n.member = membership.NewMember(n.discovery, membership.Options{
		Disks: n.store, Epochs: n.store, Failure: n.host.Failure, Settings: n.configs.values,
		CheckStore: n.storage.CheckStore, Inherit: n.storage.InheritAfterRecovery,
	})
	n.metrics.controller.Node = n.self
	if err := n.openMetadata(); err != nil {
		return err
	}
	n.configs.images = n.metadata
	n.host.Core = feature.Core{
		ID: n.id, ClusterID: n.clusterID, Secret: n.Secret, Budgets: n.budgets, Self: n.self, Member: n.member,
		Metadata: n.metadata, Logs: n.store, MinFree: &n.configs.minFree, Server: n.server,
		Handlers: n.gate.handlers.Load, PeerLogger: n.clusterLogger(),
	}
	n.metrics.showPartitions(n.metadata.Image)
	if n.http != nil {
		n.http.mux.Handle("GET /metadata", metadataHandler(n.id, n.metadata))
	}
	if !n.has(protocol.RoleBroker) {
		n.addFeature(n.registry.Open())
	} else if err := n.openBroker(); err != nil {
		return err
	}
	n.metadata.Subscribe(n.configs.subscriber(n.store, n.server, n.listeners, n.Logger))
	n.followKeyStores()
	n.metadata.Subscribe(n.member.Peers.Apply)
	n.metadata.Subscribe(logBrokerChanges(n.Logger))
	n.metadata.Subscribe(logLostPartitions(n.Logger))
	n.host.Run("peers", n.member.RunConnections)
	if n.has(protocol.RoleBroker) {
		n.host.Run("replicas", n.replicas.Run)
		n.host.OnClose(n.storage.Close)
		n.host.Run("loads", func(ctx context.Context) error { return n.member.SampleLoads(ctx, n.replicas.Sizes) })
	}
	n.host.Run("metadata", n.metadata.Run)
	n.runTokenSweep()
	return nil
}

// openHandlers admits other nodes.
func (n *Node) openHandlers(context.Context) error {
	v, peers := n.configs.values(), n.member.Peers
	var owners handlers.Owners
	if n.host.Authorizer != nil {
		owners = n.host.Authorizer
	}
	o := handlers.Options{
		Broker: n.id, Roles: n.roles, Controller: n.metadata, Authorizer: n.attachAuthorizer(), Audit: n.host.Audit,
		Settings: n.configs.values, Purgatory: purgatory.New(), Logger: n.Logger,
		Listeners: n.handlerListeners(), ControllerListeners: n.addresses.Controllers, Logins: n.security.logins,
		Concealed: n.references.Written, CheckStores: n.checkKeyStores, AcceptStores: n.security.keys.Accept,
		WithoutIgnoredStores: n.security.keys.WithoutIgnored, Owners: owners,

		LogDirs: &logDirs{store: n.store, replicas: n.replicas, loads: n.member.Loads, cordoned: n.configs.cordoned},
		Nodes:   new(n.gate.nodes),
		Sessions: session.NewCache(session.Options{
			Slots:         int(v.Int("max.incremental.fetch.session.cache.slots")),
			MaxPartitions: n.budgets.Memory.SessionPartitions,
			MinEviction:   session.DefaultMinEviction,
		}),
		Quotas: quota.NewKeeper(quota.Windows{
			Length: time.Duration(n.static().Int("quota.window.size.seconds")) * time.Second,
			Count:  int(n.static().Int("quota.window.num")),
		}),
	}
	o.Nodes.Forwarder, o.Nodes.Joiner = peers, peers
	n.openReporter(&o)
	o.OutOfContact = n.metrics.controller.OutOfContact
	// Set by role, because an interface that holds a nil pointer is not nil.
	if n.has(protocol.RoleBroker) {
		partitions, routes := leaders{n.replicas}, n.host.Ingest.Router
		o.Partitions, o.Nodes.Subscribe = partitions, partitions.subscribe
		o.Nodes.ShareCoordinator, o.Nodes.Relays = n.shareState.coordinator, n.host.Relays
		o.Groups, o.Transactions, o.ProducerIDs = n.groups, transactions{n.transactions}, n.producerIDs
		o.Explainer, o.Telemetry = explainer{n.groups}, n.metrics.showClientMetrics(v)
		o.ProduceMirrored, o.Diskless = routes.Mirror, routes.Diskless
		o.NewRecordCheck = func() handlers.RecordCheck { return routes.NewCheck() }
	}
	for _, f := range n.features {
		if f.Serve != nil {
			f.Serve(&o)
		}
	}
	if n.has(protocol.RoleController) {
		o.Metadata, o.Nodes.Raft = n.controller, peers.DeliverRaft
	}
	n.gate.admitNodes(o, &backend{store: n.store, metadata: n.metadata, peers: peers, member: n.member, groups: n.groups})
	n.host.OnClose(n.stopServing) // again, so that the server stops before what its handlers use
	return nil
}

// register waits until the cluster has registered the node and, if it is a broker, unfenced it.
func (n *Node) register(ctx context.Context) (err error) {
	mustJoin, broker, alone := n.discovery.MustJoin(), n.has(protocol.RoleBroker), false
	if n.controller != nil {
		if alone, err = n.controller.Alone(ctx); err != nil {
			return fmt.Errorf("register: %w", n.host.Failure.Explain(ctx, err))
		}
	}
	if mustJoin || !alone {
		n.member.Peers.Connect()
		n.startServing() // the node cannot catch up unless it hears from the others
		if err := n.member.CheckDuplicate(ctx); err != nil {
			return err
		}
	}
	n.member.FindPeers(ctx)
	if mustJoin || !broker {
		// A new node sees its broker registration only after the quorum has made it a member.
		n.host.Run("membership", n.member.Run)
	}
	if broker {
		err = n.member.RegisterBroker(ctx)
	} else {
		err = n.member.AwaitControllerRegistration(ctx)
	}
	switch {
	case err != nil:
		return err
	case mustJoin:
		if err := n.discovery.Joined(); err != nil {
			return err
		}
		// A node that is only a broker joins at a restart too.
		if first := !n.formatted || n.has(protocol.RoleController); first && broker {
			n.storage.AdoptRetentionAfterJoining(ctx)
		}
	case broker:
		n.host.Run("membership", n.member.Run)
	}
	return nil
}

func (n *Node) admitClients(context.Context) error {
	n.host.Run("uptime", n.store.NoteUptime()) // no sooner, because a refused start must change no file
	n.gate.holdFirstWrites(n.precaution.HoldWrites)
	n.gate.open.Store(true)
	n.startServing()
	n.host.OnClose(func(ctx context.Context) error {
		n.member.Leave(ctx)
		return nil
	})
	if n.http != nil {
		member, store, features := n.member, n.store, n.features
		n.http.obstacle.Store(new(func() obstacle {
			return servingObstacle(member.WriteRefusal(), store.Stalled(), features)
		}))
		n.http.catchUp = &catchUp{broker: n.id, images: n.metadata}
		n.http.ready.Store(true)
	}
	return nil
}
