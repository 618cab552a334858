package membership

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

// A recovered cluster has another id than the one it replaces, so their nodes refuse each other's Hello
// before either has proved anything. They meet in an id exchange instead: a Hello without a cluster
// id, as a joining node says it, whose client id names the caller's cluster and address. Each side then
// knows the other's cluster id from a proved connection. See controller/recovery/DESIGN.md.

const (
	exchangePrefix = "ottla-id-exchange "
	// startCheckTimeout bounds what unreachable controllers add to a node's start.
	startCheckTimeout = 500 * time.Millisecond
	oldNodeInterval   = time.Second // between two looks for old nodes
	maxSightings      = 64          // old nodes that wait to be reported
)

// errOldNode replaces peer.ErrOtherCluster for a node that is out of date, and is no reason to stop.
var errOldNode = errors.New("the node belongs to the cluster from before the recovery")

// meetings holds what id exchanges have revealed.
type meetings struct {
	hooks        SuccessorHooks
	watched      atomic.Bool               // LookForRecovery has begun, so the node's metadata is open
	servingSince atomic.Pointer[time.Time] // nil until the node admits clients
	metSuccessor signal
	superseded   atomic.Bool // a successor has answered at a seed

	mu         sync.Mutex
	sightings  []protocol.NodeAddress // of old nodes, until WatchOldNodes takes them
	successors map[string]successor   // by cluster id
}

// exchangeIDs tells the node at address which cluster this one belongs to, and learns the same of it.
// old is true if that node runs a related cluster that does not replace this node's.
func (s *Self) exchangeIDs(ctx context.Context, o client.Options, address string) (old bool, err error) {
	own := s.Identity()
	o.ClientID = exchangePrefix + own.ClusterID + " " + hostPort(s.Address())
	o.Self = func() peer.Identity { return peer.Identity{Node: own.Node} }
	c, err := client.Dial(ctx, o, client.Target{Node: protocol.NoBroker, Address: address})
	if err != nil {
		return false, err
	}
	defer c.Close()
	return s.meet(c.Node(), address, true), nil
}

// NoteIDExchange must be called with the client id of each Hello by which a node has proved itself. ip is
// the remote address of its connection.
func (s *Self) NoteIDExchange(from protocol.Node, ip netip.Addr, clientID string) {
	s.noteContact(&s.inbound, from)
	s.noteAnnouncement(from.ID, ip, clientID)
	if cluster, address, ok := parseExchange(clientID, ip); ok {
		s.meet(peer.Identity{ClusterID: cluster, Node: from}, address, false)
	}
}

// parseExchange returns the caller's cluster id and address, if clientID is that of an id exchange.
func parseExchange(clientID string, ip netip.Addr) (cluster, address string, ok bool) {
	rest, found := strings.CutPrefix(clientID, exchangePrefix)
	fields := strings.Fields(rest)
	if !found || len(fields) != 2 {
		return "", "", false
	}
	address, ok = callerAddress(fields[1], ip)
	return fields[0], address, ok
}

func (s *Self) meet(who peer.Identity, address string, dialed bool) (old bool) {
	cluster, node := who.ClusterID, protocol.NodeAddress{ID: who.ID, Address: address}
	m := &s.meetings
	order, related := protocol.CompareClusters(cluster, s.Identity().ClusterID)
	if related && order > 0 {
		m.noteSuccessor(checkpoint.Successor{ClusterID: cluster, Address: address}, who.Directory, dialed)
	}
	if !related || order > 0 {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.sightings) < maxSightings && !slices.Contains(m.sightings, node) {
		m.sightings = append(m.sightings, node)
	}
	return true
}

func (m *meetings) takeSightings() []protocol.NodeAddress {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.sightings
	m.sightings = nil
	return taken
}

// explainRefusal follows a Hello that has failed over the cluster id with an id exchange.
func (s *Self) explainRefusal(ctx context.Context, o client.Options, address string, refusal error) error {
	if !errors.Is(refusal, peer.ErrOtherCluster) {
		return refusal
	}
	if old, err := s.exchangeIDs(ctx, o, address); err == nil && old {
		return fmt.Errorf("%s: %w", address, errOldNode)
	}
	return refusal // a failed exchange adds nothing to it
}

// LookForRecovery asks the other controllers whether one of them has been recovered. Old nodes that
// return together would otherwise serve clients until the recovered cluster finds them. It calls serve
// first if there is a controller to ask, so that nodes which start together answer each other.
func (m *Member) LookForRecovery(ctx context.Context, serve func()) {
	m.self.meetings.watched.Store(true)
	ctx, cancel := context.WithTimeout(ctx, startCheckTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, c := range m.otherControllers(m.Peers.localImage()) {
		serve()
		asking.Go(func() {
			// connect acts on a refusal, and a controller that is down is no reason to wait.
			if conn, _, err := m.self.connect(ctx, m.Peers.book.address(c)); err == nil {
				conn.Close()
			}
		})
	}
	asking.Wait()
}

// WatchOldNodes runs on the nodes of a recovered cluster until ctx ends. The active controller
// exchanges ids at the addresses of the lost nodes, which tells any that has come back. All nodes
// record the old nodes that they meet in the cluster's configs, where `ottla cluster health` finds them.
func (m *Member) WatchOldNodes(ctx context.Context) error {
	var unreported []protocol.NodeAddress
	for retry.Sleep(ctx, oldNodeInterval) {
		defaults := m.image().Config(config.Broker, "")
		running := protocol.ParseNodeAddresses(defaults[config.RunningOldNodes])
		leads := m.Peers.leads()
		if leads {
			m.exchangeWithAll(ctx, slices.Concat(running, protocol.ParseNodeAddresses(defaults[config.LostNodes])))
		}
		met := append(m.self.meetings.takeSightings(), unreported...)
		unreported = nil
		for _, n := range running {
			if leads && !slices.Contains(met, n) && ctx.Err() == nil {
				m.recordOldNode(ctx, n, config.RunningOldNodes, config.StoppedOldNodes) // else the next round does
			}
		}
		for _, n := range met {
			if slices.Contains(running, n) {
				continue
			}
			running = append(running, n)
			m.logger.Error("a node of the cluster from before the recovery has come back; it is refused, and stops "+
				"unless its quorum was serving clients, it runs an older version, or it was recovered too. "+
				"See `ottla cluster health`",
				"node", n.ID, "address", n.Address)
			if !m.recordOldNode(ctx, n, config.StoppedOldNodes, config.RunningOldNodes) && len(unreported) < maxSightings {
				unreported = append(unreported, n)
			}
		}
	}
	return nil
}

func (m *Member) exchangeWithAll(ctx context.Context, nodes []protocol.NodeAddress) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var asking sync.WaitGroup
	asked := map[string]bool{"": true, hostPort(m.self.Address()): true}
	for _, n := range nodes {
		if asked[n.Address] {
			continue
		}
		asked[n.Address] = true
		asking.Go(func() {
			_, err := m.self.exchangeIDs(ctx, m.self.Connection(), n.Address)
			if errors.Is(err, client.ErrSecurity) || client.Reset(err) { // it may be a broker's listener
				_, err = m.self.exchangeIDs(ctx, m.self.BrokerConnection(), n.Address)
			}
			if err != nil {
				m.logger.Debug("no node answers at the address of a lost one", "address", n.Address, "error", err)
			}
		})
	}
	asking.Wait()
}

// recordOldNode moves a node from one cluster-wide list to the other, and reports whether it has.
func (m *Member) recordOldNode(ctx context.Context, n protocol.NodeAddress, from, to string) bool {
	type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
	err := m.alterClusterConfigs(ctx,
		change{Name: from, Op: kmsg.IncrementalAlterConfigOpSubtract, Value: new(n.String())},
		change{Name: to, Op: kmsg.IncrementalAlterConfigOpAppend, Value: new(n.String())})
	if err != nil && ctx.Err() == nil {
		m.logger.Warn("cannot record an old node in the cluster's configs; retrying", "node", n.ID, "error", err)
	}
	return err == nil
}
