package node

import (
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/membership"
	"ottla/group"
	"ottla/internal/base/marker"
	"ottla/internal/base/tagged"
	"ottla/internal/feature"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// gate stands between the server and the rest of the node, because the server runs before the rest
// exists. It admits Hello and nodes' logins at any time, other nodes after admitNodes, and clients
// once open is set.
type gate struct {
	// Set before the server runs.
	self                *membership.Self
	nodes               handlers.Nodes // the part that answers Hello
	controllerListeners []string       // empty unless the node has listeners of both kinds
	// privileged reports whether a caller without the secret could stop all writes anyway.
	privileged func(*server.Conn) bool

	handlers atomic.Pointer[handlers.Handlers]
	backend  atomic.Pointer[backend] // nil until admitNodes
	open     atomic.Bool

	superseded atomic.Bool               // a recovered cluster has replaced the node's, so clients are refused again
	stale      atomic.Bool               // see fitness.Staleness
	writesFrom atomic.Pointer[time.Time] // see holdFirstWrites; nil afterwards
}

// backend is what the server's callbacks need besides the handlers.
type backend struct {
	store    *log.Store
	metadata feature.Images
	// asController answers the clients of controllerListeners.
	asController *handlers.Handlers
	peers        *membership.Peers
	member       *membership.Member
	groups       *group.Coordinator // nil on a controller-only node
}

func (g *gate) admitNodes(o handlers.Options, b *backend) {
	if len(g.controllerListeners) > 0 {
		b.asController = handlers.New(o.ForControllerListener())
	}
	g.handlers.Store(handlers.New(o))
	g.backend.Store(b)
}

func (g *gate) admitsNodes() bool { return g.backend.Load() != nil }

// Dispatch closes the connection of a caller that is not admitted yet; the caller will retry.
func (g *gate) Dispatch(c *server.Call) {
	if err := c.Conn.Recheck(); err != nil {
		c.Close(err)
		return
	}
	caller, isNode := c.Conn.Peer()
	open := g.open.Load() && !g.superseded.Load()
	switch {
	case c.Key == peer.KeyHello:
		g.self.NoteHello(c.ClientID)
		clientID := strings.Clone(c.ClientID)
		defer g.noteIDExchange(c.Conn, clientID)
		defer g.noteClaim(c.Conn, clientID)
	case !open && !(isNode && g.admitsNodes()) && !isLogin(c):
		c.Close(server.ErrStarting)
		return
	case g.stale.Load() && (!isNode || c.Conn.ActsAsUser()) && !isDiagnosis(c):
		c.Close(server.ErrStarting)
		return
	case isNode && g.admitsNodes() && g.backend.Load().member.Disowns(caller):
		c.Close(errSameClusterID)
		return
	case open && (!isNode || c.Conn.ActsAsUser()) && !g.admitWrite(c):
		return
	case open && !isNode && slices.Contains(g.controllerListeners, c.Conn.Listener()):
		g.backend.Load().asController.Dispatch(c)
		return
	}
	g.handlers.Load().Dispatch(c)
}

// isLogin reports whether c is part of the SASL login with which a node's connection may begin.
// A client must not get that far: old metadata could refuse its password, which clients take as final.
func isLogin(c *server.Call) bool {
	isSASL := c.Key == int16(kmsg.SASLHandshake) || c.Key == int16(kmsg.SASLAuthenticate)
	return isSASL && c.Conn.LoginRequired() && c.ClientID == marker.NodeClientID
}

// isDiagnosis reports whether a stale node answers c. The command line and the console may log in, read the node's
// report and learn the addresses of other brokers, but get no state that may be out of date. Nodes log in with the
// client id of the command line.
func isDiagnosis(c *server.Call) bool {
	if c.ClientID != marker.NodeClientID && c.ClientID != marker.ConsoleClientID {
		return false
	}
	switch kmsg.Key(c.Key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate:
		return true
	case kmsg.Metadata:
		// In version 0 an empty list means all topics.
		req := kmsg.MetadataRequest{Version: c.Version}
		return c.Version > 0 && decodeSmall(c, &req) && req.Topics != nil && len(req.Topics) == 0
	case kmsg.DescribeCluster:
		req := kmsg.DescribeClusterRequest{Version: c.Version}
		return decodeSmall(c, &req) && tagged.Has(&req.UnknownTags, protocol.ReportTag)
	}
	return false
}

// decodeSmall bounds what a request can allocate before the handlers have checked it.
func decodeSmall(c *server.Call, req kmsg.Request) bool {
	const maxBytes = 64
	return len(c.Body) <= maxBytes && req.ReadFrom(c.Body) == nil
}

// setStale sends the clients of a stale node to the other brokers, by closing their connections.
func (g *gate) setStale(s *server.Server, isStale bool) {
	g.stale.Store(isStale)
	if !isStale {
		return
	}
	for _, c := range s.Clients() {
		c.Abort(server.ErrStarting)
	}
}

// connectDelay is server.Options.ConnectDelay. The handlers can answer it only once they have the metadata.
func (g *gate) connectDelay(ip netip.Addr) time.Duration {
	if !g.open.Load() {
		return 0
	}
	return g.handlers.Load().ConnectDelay(ip)
}

// peerEnded is server.Options.PeerEnded.
func (g *gate) peerEnded(c *server.Conn, cause error) {
	node, _ := c.Peer()
	g.self.NoteCaller(node)
	if b := g.backend.Load(); b != nil {
		b.peers.ConnectionEnded(node.ID, cause)
	}
}

// oversized implements server.Options.Oversized.
func (g *gate) oversized(c *server.Conn, size int, start []byte, cause error) {
	if h := g.handlers.Load(); h != nil {
		h.LogOversized(c, size, start, cause)
	}
}

// FlushIsDue and RunFlush pass the server's group commit on to the store.

func (g *gate) FlushIsDue() bool {
	b := g.backend.Load()
	return b != nil && b.store.FlushIsDue()
}

func (g *gate) RunFlush() { g.backend.Load().store.RunFlush() }

// Batchable, BatchingActive and BatchDispatched let the server batch the requests of group members while the
// group coordinator batches offset commits.

func (g *gate) Batchable(key int16) bool {
	return key == int16(kmsg.OffsetCommit) || key == int16(kmsg.Heartbeat) || key == int16(kmsg.ConsumerGroupHeartbeat) ||
		key == int16(kmsg.StreamsGroupHeartbeat)
}

func (g *gate) BatchingActive() bool {
	groups := g.groups()
	return groups != nil && groups.Lingers()
}

func (g *gate) BatchDispatched() {
	if groups := g.groups(); groups != nil {
		groups.Hasten()
	}
}

// groups is the group coordinator, or nil if there is none or clients are not admitted yet.
func (g *gate) groups() *group.Coordinator {
	if !g.open.Load() {
		return nil
	}
	return g.backend.Load().groups
}
