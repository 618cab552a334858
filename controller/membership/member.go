package membership

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/meta/fitness"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/config"
)

// Options are what a Member needs from the rest of the node. All but CheckStore are required.
type Options struct {
	Disks   Disks
	Epochs  Epochs
	Failure Failure
	// Settings returns the broker configs in force.
	Settings func() config.Values
	// CheckStore returns nil if this broker sees the object store with the given id. Without it, the
	// broker cannot register while a topic is tiered.
	CheckStore func(ctx context.Context, id string) error
	// Inherit returns a decide.InheritRequest from the object store with the given id. Without it, the broker
	// cannot be the first to register after the recovery of a cluster that has a store.
	Inherit func(ctx context.Context, id string) (kmsg.Request, error)
}

// Member keeps a node registered: as a broker, as a controller, or as both.
//
// The quorum or the observer needs the Member's callbacks when it is created, so the caller creates
// the Member first, and attaches one of the two before it runs either. From then on the methods are
// safe for concurrent use.
type Member struct {
	Peers *Peers

	o         Options
	self      *Self
	id        protocol.BrokerID
	discovery *Discovery
	logger    *slog.Logger
	observer  Observer // nil on a controller

	epoch      atomic.Int64              // the broker epoch; -1 until the node has registered
	heartbeats *client.Peer              // the connection to the active controller
	lastAcked  atomic.Pointer[time.Time] // when the last successful heartbeat was sent
	timing     heartbeatTiming
	loads      *loadReporter
	split      *splitState
	wasFull    atomic.Bool // whether a disk was full at the last local heartbeat
	cutOff     atomic.Bool // see SetCutOff
	wantFence  atomic.Bool
	fitness    atomic.Pointer[fitness.Report]
	fitnessDue atomic.Bool // the report has changed since the last local heartbeat

	maySearch     chan struct{} // closed by FindPeers
	maySearchOnce sync.Once

	stopping    atomic.Bool
	mayStop     chan struct{} // closed when the controller has allowed the shutdown
	mayStopOnce sync.Once
}

// NewMember returns the Member of a node whose Discovery has run.
func NewMember(d *Discovery, o Options) *Member {
	m := &Member{
		Peers: newPeers(d), o: o, self: d.self, id: d.id, discovery: d, logger: d.o.Logger,
		loads: newLoadReporter(), maySearch: make(chan struct{}), mayStop: make(chan struct{}),
	}
	m.split = m.Peers.split
	m.epoch.Store(-1)
	m.timing.configure(o.Settings())
	connection := m.self.Connection()
	connection.ClientID = "ottla-heartbeat"
	m.heartbeats = client.NewPeer(client.PeerOptions{
		Options: connection, Target: m.Peers.leaderOrGuess, Use: m.sendHeartbeats,
		Logger: m.logger.With("purpose", "heartbeat"),
	})
	return m
}

// AttachQuorum completes the Member of a node with the controller role.
func (m *Member) AttachQuorum(q Quorum) { m.Peers.metadata, m.Peers.quorum = q, q }

// AttachObserver completes the Member of a broker-only node.
func (m *Member) AttachObserver(o Observer) { m.Peers.metadata, m.observer = o, o }

// Epoch is the broker epoch, or -1 until the node has registered.
func (m *Member) Epoch() protocol.BrokerEpoch { return protocol.BrokerEpoch(m.epoch.Load()) }

// SessionTimeout is this node's broker.session.timeout.ms.
func (m *Member) SessionTimeout() time.Duration { return m.timing.own }

func (m *Member) image() *image.Image { return m.Peers.metadata.Image() }

// RunConnections keeps the connections for raft, forwarding and heartbeats until ctx ends, and
// looks for nodes that have changed their address or have bootstrapped a second cluster.
func (m *Member) RunConnections(ctx context.Context) error {
	loops := []func(context.Context) error{m.searchForever, m.watchMissing, m.announceIP, m.answerNewcomers}
	if m.self.has(protocol.RoleBroker) {
		loops = append(loops, m.heartbeats.Run)
	}
	return m.Peers.run(ctx, loops...)
}

// Published must be called after each change has become visible in Metadata.Image. A subscriber
// would be too early: the goroutines that Published wakes read the image.
func (m *Member) Published(img *image.Image, d *image.Delta) {
	m.split.published(img)
	m.Peers.forwarder.Published(img.Offset())
	if m.observer != nil && d.Controller {
		m.LeaderChanged() // a quorum member learns this from raft instead
	}
	if len(d.Brokers) > 0 || len(d.Controllers) > 0 || d.Features || d.Controller {
		m.self.Wake()
	}
}

// LeaderChanged must be called when the quorum's leader changes. It does not block.
func (m *Member) LeaderChanged() {
	m.Peers.leaderChanged()
	if to, known := m.Peers.leader(); known {
		m.heartbeats.Redirect(to.Node) // a dial to a silent predecessor would outlast the session
	} else {
		m.heartbeats.Wake()
	}
	m.self.Wake()
}
