package membership

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/quorum"
	"ottla/controller/raftnet"
	"ottla/internal/base/async"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/listener"
	"ottla/protocol/peer"
)

// forwardTimeout is how long a forwarded request looks for an active controller. It is longer than
// clients wait.
const forwardTimeout = 30 * time.Second

// Peers connects a node with the metadata quorum, in both directions. A single node opens no
// connection. The methods are safe for concurrent use once the Member is attached.
type Peers struct {
	self      *Self
	id        protocol.BrokerID
	clusterID string
	book      *addressBook
	logger    *slog.Logger
	transport *raftnet.Transport
	forwarder *raftnet.Forwarder
	exits     *exitDetector
	joining   *joiningNodes
	split     *splitState
	reset     *resetControllers
	hinted    signal // a controller has announced a new address

	// Set once, by Member.AttachQuorum or Member.AttachObserver.
	metadata Metadata
	quorum   Quorum // nil on a broker-only node

	needed   chan struct{} // closed once there are other nodes
	needOnce sync.Once

	oldReleases sync.Map // the nodes that logOldRelease has logged
}

func newPeers(d *Discovery) *Peers {
	p := &Peers{
		self: d.self, id: d.id, clusterID: d.clusterID, book: d.book, logger: d.o.Logger,
		exits: newExitDetector(), joining: &d.joining, hinted: newSignal(), needed: make(chan struct{}),
		split: &splitState{changed: newSignal()},
		reset: &resetControllers{changed: newSignal(), at: map[protocol.BrokerID]time.Time{}},
	}
	p.transport = raftnet.New(raftnet.Options{
		Connection: p.self.Connection(), Locate: p.locate, Receive: p.receive, Reset: p.memberReset, Logger: p.logger,
		Unreachable:  func(id uint64) { p.quorum.Unreachable(id) },
		SnapshotSent: func(id uint64, sent bool) { p.quorum.SnapshotSent(id, sent) },
	})
	p.forwarder = raftnet.NewForwarder(raftnet.ForwarderOptions{
		Connection: p.self.Connection(), Leader: p.leaderOrGuess, Logger: p.logger,
	})
	return p
}

// Connect lets Member.RunConnections open connections before the image shows other nodes.
func (p *Peers) Connect() { p.needOnce.Do(func() { close(p.needed) }) }

// run keeps the connections, and runs the extra loops, from the time that there are other nodes.
func (p *Peers) run(ctx context.Context, extra ...func(context.Context) error) error {
	defer p.exits.stop() // the server and the connections have stopped, so no check can start
	select {
	case <-p.needed:
	case <-ctx.Done():
		return nil
	}
	loops := append(extra, p.forwarder.Run)
	if p.quorum != nil {
		loops = append(loops, p.transport.Run)
	}
	errs := async.Map(loops, func(run func(context.Context) error) error { return run(ctx) })
	return errors.Join(errs...)
}

// Apply is a metadata subscriber. It closes the connections to nodes that have left the quorum.
func (p *Peers) Apply(img *image.Image, d *image.Delta) {
	p.joining.update(img)
	if p.showsOthers(img) {
		p.Connect()
	}
	if d.Controller && img.ControllerID() == p.id {
		p.recheckExited(img)
	}
	if len(d.Controllers) > 0 {
		var ids []uint64
		for _, c := range img.Controllers() {
			ids = append(ids, c.RaftID)
		}
		p.transport.Keep(ids)
	}
}

// HasOthers reports whether the newest metadata that the node has shows another node.
func (p *Peers) HasOthers() bool { return p.showsOthers(p.localImage()) }

func (p *Peers) showsOthers(img *image.Image) bool {
	brokers := img.Brokers()
	return len(brokers) > 1 || len(brokers) == 1 && brokers[0].ID != p.id || len(img.Controllers()) > 1
}

// leads reports whether this node is the active controller.
func (p *Peers) leads() bool { return p.quorum != nil && p.quorum.Leads() }

// localImage is the newest metadata that the node has, even if it has not caught up.
func (p *Peers) localImage() *image.Image {
	if p.quorum != nil {
		return p.quorum.Applied()
	}
	return p.metadata.Image()
}

// locate finds a quorum member by what the local log holds, which may be from before a restart.
func (p *Peers) locate(raftID uint64) (client.Target, bool) {
	return p.book.member(p.quorum.Applied(), raftID)
}

// Controllers locates the controllers that a broker-only node can fetch metadata from.
func (p *Peers) Controllers(img *image.Image) []client.Target {
	return p.book.controllers(img, p.metadata.Image().Offset() == protocol.NoOffset)
}

// leader locates the active controller, if it is known and is another node.
func (p *Peers) leader() (client.Target, bool) {
	if p.quorum == nil {
		img := p.metadata.Image()
		for _, c := range p.Controllers(img) {
			if c.Node == img.ControllerID() {
				return c, true
			}
		}
		return client.Target{}, false
	}
	if id := p.quorum.Leader(); id != 0 && id != p.quorum.RaftID() {
		return p.locate(id)
	}
	return client.Target{}, false
}

// leaderOrGuess is leader, except that a node that has just started tries each controller in turn.
func (p *Peers) leaderOrGuess() (client.Target, bool) {
	if p.metadata.Image().Offset() != protocol.NoOffset || p.quorum != nil && p.quorum.Leader() != 0 {
		return p.leader()
	}
	return p.book.next(p.localImage(), client.Target{Node: p.id, Address: hostPort(p.self.Address())})
}

// leaderChanged redirects forwarded requests to the new active controller.
func (p *Peers) leaderChanged() {
	leader := protocol.NoBroker
	if to, known := p.leader(); known {
		leader = to.Node
	}
	p.forwarder.LeaderChanged(leader)
	if p.leads() {
		p.forwarder.Recall()
	}
}

// SendRaft sends raft messages to other members. It never blocks, and may drop them.
func (p *Peers) SendRaft(messages []*quorum.Message) { p.transport.Send(messages) }

// DeliverRaft takes the body of a Raft request from another node. Only controllers may call it.
func (p *Peers) DeliverRaft(from protocol.Node, body []byte) error {
	p.self.noteContact(&p.self.inbound, from)
	return p.transport.Deliver(from, body)
}

func (p *Peers) receive(from protocol.Node, m *quorum.Message) {
	if c := p.quorum.Image().Controller(from.ID); c == nil || c.RaftID != m.GetFrom() {
		p.book.learnSender(m.GetFrom(), from.ID)
	}
	p.quorum.Receive(m)
}

// Submit sends req to the active controller on another node; see raftnet.Forwarder.Submit.
func (p *Peers) Submit(by protocol.Caller, req kmsg.Request, done func(kmsg.Response, error)) {
	if by.Principal.Groups != "" && !p.metadata.Image().KnowsGroups() {
		by.Principal = by.Principal.WithoutGroups() // of a login before the node had metadata; 1.0 cannot read them
	}
	p.forwarder.Submit(by, req, time.Now().Add(forwardTimeout), done)
}

// Forward decides a request that another node has forwarded (handlers.Forwarder).
func (p *Peers) Forward(by protocol.Caller, req kmsg.Request, done func(kmsg.Response, protocol.Offset, error)) {
	if r, ok := req.(*kmsg.ControllerRegistrationRequest); ok && len(r.Listeners) > 0 && !p.leads() {
		if p.hint(protocol.BrokerID(r.ControllerID), p.self.announcedAddress(r)) {
			p.hinted.raise()
		}
	}
	if p.quorum == nil {
		done(nil, protocol.NoOffset, kerr.NotController)
		return
	}
	if id, isOld := decide.FromOldRelease(req, p.quorum.Applied()); isOld {
		p.logOldRelease(slog.Int("node", int(id)))
		done(nil, protocol.NoOffset, peer.ErrOldRelease)
		return
	}
	p.quorum.Decide(by, req, func(resp kmsg.Response, err error) {
		wait := p.quorum.Image().Offset()
		if r, ok := resp.(*kmsg.BrokerRegistrationResponse); ok && r.ErrorCode != 0 {
			wait = protocol.NoOffset // a second process of a node would wait for that offset forever
		}
		done(resp, wait, err)
	})
}

// Join assigns a node its id and tells it where the controllers are (handlers.Joiner).
func (p *Peers) Join(n protocol.Node, at net.Addr, done func(peer.Joined, error)) {
	p.self.learnHost(at)
	if _, known := p.metadata.Image().AssignedTo(n.Directory); !known && p.split.refusing.Load() {
		done(peer.Joined{ClusterID: p.clusterID}, kerr.NotController) // a second cluster must not grow
		return
	}
	if p.quorum == nil {
		done(peer.Joined{ClusterID: p.clusterID, Nodes: p.endpoints(at)}, kerr.NotController)
		return
	}
	p.quorum.Decide(protocol.Itself, &decide.JoinRequest{Node: n}, func(resp kmsg.Response, err error) {
		joined := peer.Joined{ClusterID: p.clusterID, Nodes: p.endpoints(at)}
		if err == nil {
			r := resp.(*decide.JoinResponse)
			joined.ID, err = r.ID, r.Err
		}
		if err == nil {
			p.joining.add(n.Directory, joined.ID, n.Roles)
			p.joining.update(p.metadata.Image()) // a broker-only node asks again at every start
		}
		done(joined, err)
	})
}

// endpoints lists the registered controllers, as a node that has dialed the local address at can reach
// them. This node appears at that address, unless its certificate needs the advertised name.
func (p *Peers) endpoints(at net.Addr) (out []peer.Endpoint) {
	route := p.self.routes.Quorum.Route
	dialed, found := p.self.listenerAt(at)
	isDialed := func(e image.Endpoint) bool { return e.Listener == dialed.Listener }
	if found = found && slices.ContainsFunc(p.self.controllerEndpoints(), isDialed); found {
		route = listener.Route{Name: dialed.Listener, Protocol: listener.Protocol(dialed.SecurityProtocol)}
	}
	for _, c := range p.metadata.Image().Controllers() {
		if len(c.Endpoints) == 0 {
			continue
		}
		registered := pickControllerEndpoint(c.Endpoints, route)
		e := peer.Endpoint{
			Node: protocol.Node{ID: c.ID, Directory: c.Directory, Roles: protocol.RoleController},
			Host: registered.Host, Port: uint16(registered.Port),
		}
		if host, port, err := SplitAddress(at.String()); c.ID == p.id && err == nil && found && !route.Protocol.TLS() {
			e.Host, e.Port = host, port
		}
		out = append(out, e)
	}
	return out
}

// logOldRelease logs once for each node.
func (p *Peers) logOldRelease(node slog.Attr) {
	if _, logged := p.oldReleases.LoadOrStore(node.String(), true); !logged {
		p.logger.Error("refusing another node", node, "error", peer.ErrOldRelease)
	}
}
