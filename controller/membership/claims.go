package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/bootstrap"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/peer"
)

// This file has the side of the cluster that misses a controller: it looks at that controller's address,
// and tells a node of another cluster there whose place it is in. See "Second clusters" in DESIGN.md.

const (
	// A claim is a Hello without a cluster id, whose client id is this prefix followed by the caller's
	// cluster id, the missing node's id, that node's address or noAddress, and the caller's address.
	claimPrefix = "ottla-claim "
	noAddress   = "-"
	// missingAfter is how long a member must be silent until the active controller looks at its address.
	missingAfter = 500 * time.Millisecond
)

// resetControllers holds the controllers whose connection was reset lately. Their addresses are watched
// at once, because an empty node can be there before they count as silent.
type resetControllers struct {
	changed signal
	mu      sync.Mutex
	at      map[protocol.BrokerID]time.Time
}

func (r *resetControllers) note(id protocol.BrokerID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.at[id] = time.Now()
	r.changed.raise()
}

func (r *resetControllers) has(id protocol.BrokerID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.at, func(_ protocol.BrokerID, at time.Time) bool { return time.Since(at) >= exitMemory })
	return !r.at[id].IsZero()
}

// claim makes a claim at address, and returns who has answered if that node has proved the secret.
// registered says that address is the missing node's, and not just a seed.
func (s *Self) claim(
	ctx context.Context, cluster string, missing protocol.BrokerID, address string, registered bool,
) (peer.Identity, error) {
	o, own, at := s.Connection(), s.Identity().Node, noAddress
	if registered {
		at = address
	}
	o.ClientID = fmt.Sprintf("%s%s %d %s %s", claimPrefix, cluster, missing, at, hostPort(s.Address()))
	o.Self = func() peer.Identity { return peer.Identity{Node: own} }
	return hello(ctx, o, address)
}

// hello returns the identity of the node at address.
func hello(ctx context.Context, o client.Options, address string) (peer.Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, err := client.Dial(ctx, o, client.Target{Node: protocol.NoBroker, Address: address})
	if err != nil {
		return peer.Identity{}, err
	}
	defer c.Close()
	return c.Node(), nil
}

// missingControllers returns the controllers that the active controller does not hear from or, on a node
// that has no active controller, all others.
func (m *Member) missingControllers(ctx context.Context) []*image.Controller {
	others := m.otherControllers(m.Peers.localImage())
	if !m.Peers.leads() {
		if m.inContact() {
			return nil
		}
		return others
	}
	status, err := m.Peers.quorum.Status(ctx)
	if err != nil {
		return nil // the node is stopping
	}
	silent := map[uint64]bool{}
	for _, member := range status.Members {
		silent[member.RaftID] = member.Silent >= missingAfter
	}
	return slices.DeleteFunc(others, func(c *image.Controller) bool { return !silent[c.RaftID] })
}

// watchMissing runs one watchAddress for each missing controller, until ctx ends.
func (m *Member) watchMissing(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	watches := map[protocol.BrokerID]context.CancelFunc{}
	ticker := time.NewTicker(missingAfter)
	defer ticker.Stop()
	for {
		missing := map[protocol.BrokerID]bool{}
		reset := slices.DeleteFunc(m.otherControllers(m.Peers.localImage()),
			func(c *image.Controller) bool { return !m.Peers.reset.has(c.ID) })
		for _, c := range append(m.missingControllers(ctx), reset...) {
			if missing[c.ID] = true; watches[c.ID] == nil {
				watching, cancel := context.WithCancel(ctx)
				watches[c.ID] = cancel
				running.Go(func() { m.watchAddress(watching, c.ID) })
			}
		}
		for id, cancel := range watches {
			if !missing[id] {
				cancel()
				delete(watches, id)
			}
		}
		select {
		case <-ticker.C:
		case <-m.Peers.reset.changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// watchAddress looks for a second cluster in the place of one controller, until ctx ends. A closed port
// is dialed often, because an empty node that opens it holds back its first writes only briefly.
func (m *Member) watchAddress(ctx context.Context, id protocol.BrokerID) {
	seedsAsked, explained := time.Now(), time.Now()
	for {
		pause, began := searchInterval, time.Now()
		if c := m.Peers.localImage().Controller(id); c != nil && len(c.Endpoints) > 0 {
			unknownDisk, err := m.claimAddress(ctx, c)
			if !unknownDisk {
				explained = time.Now()
			} else if time.Since(explained) > 2*replacementTimeout(m.timing.own) { // a returning disk takes less
				m.split.noteConflict(protocol.NodeAddress{ID: id, Address: m.Peers.book.address(c)})
			}
			if errors.Is(err, syscall.ECONNREFUSED) || client.Reset(err) && m.Peers.reset.has(id) {
				pause = bootstrap.ClaimInterval
			}
			if err != nil && time.Since(seedsAsked) >= slowSearchInterval {
				m.claimAtSeeds(ctx, c)
				seedsAsked = time.Now()
			}
		}
		if !retry.Sleep(ctx, max(pause-time.Since(began), bootstrap.ClaimInterval)) {
			return
		}
	}
}

// claimAddress makes a claim if another node than c answers at c's address. It fails if none answers.
// unknownDisk says that the active controller has found its own cluster id on a directory without a node id.
func (m *Member) claimAddress(ctx context.Context, c *image.Controller) (unknownDisk bool, err error) {
	address := m.Peers.book.address(c)
	node, err := hello(ctx, m.self.Connection(), address)
	otherCluster := errors.Is(err, peer.ErrOtherCluster)
	// With a configured cluster id, a second cluster differs from this one only by its directory.
	otherDisk := err == nil && node.ClusterID != "" && node.Directory != c.Directory
	empty := err == nil && node.ClusterID == "" // it may be about to bootstrap a cluster
	if !otherCluster && !otherDisk && !empty && !errors.Is(err, peer.ErrWrongSecret) {
		return false, err
	}
	_, assigned := m.image().AssignedTo(node.Directory)
	unknownDisk = otherDisk && node.ID == c.ID && !assigned && m.Peers.leads()
	node, _ = m.self.claim(ctx, m.Peers.clusterID, c.ID, address, true) // fails if that node has another secret
	if _, recovered := protocol.CompareClusters(node.ClusterID, m.Peers.clusterID); otherCluster && !recovered &&
		ctx.Err() == nil {
		m.split.noteConflict(protocol.NodeAddress{ID: c.ID, Address: address})
	}
	return unknownDisk, nil
}

// claimAtSeeds finds a node that has come back empty at another address, if a seed names that one.
func (m *Member) claimAtSeeds(ctx context.Context, c *image.Controller) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, address := range m.discovery.resolveSeeds(ctx) {
		asking.Go(func() {
			if _, err := hello(ctx, m.self.Connection(), address); !errors.Is(err, peer.ErrOtherCluster) {
				return
			}
			node, err := m.self.claim(ctx, m.Peers.clusterID, c.ID, address, false)
			if _, recovered := protocol.CompareClusters(node.ClusterID, m.Peers.clusterID); err == nil &&
				node.ID == c.ID && !recovered {
				m.split.noteConflict(protocol.NodeAddress{ID: c.ID, Address: address})
			}
		})
	}
}

// advertises reports whether address is one that the node registers.
func (s *Self) advertises(address string) bool {
	return s.hasEndpoint(address, func(e ownEndpoint, host string) bool { return !e.wildcard && e.Host == host })
}

// mayBeAt reports whether a caller that has reached the local address can have dialed address. The node
// may have had another host name before it lost its disk, and does not resolve one that a caller states.
func (s *Self) mayBeAt(address string, local net.Addr) bool {
	return local != nil && address == local.String() || s.hasEndpoint(address, func(e ownEndpoint, host string) bool {
		return e.wildcard || e.Host == host || net.ParseIP(host) == nil
	})
}

// hasEndpoint reports whether the node has an endpoint with the port of address that matches its host.
func (s *Self) hasEndpoint(address string, matches func(e ownEndpoint, host string) bool) bool {
	host, port, err := SplitAddress(address)
	s.mu.Lock()
	defer s.mu.Unlock()
	return err == nil && slices.ContainsFunc(s.listeners, func(e ownEndpoint) bool {
		return e.Port == int32(port) && matches(e, host)
	})
}

// callerAddress returns the address that a caller has stated, with the IP address of its connection for
// a host that the caller does not know yet.
func callerAddress(stated string, ip netip.Addr) (address string, ok bool) {
	host, port, err := SplitAddress(stated)
	if host == placeholderHost && ip.IsValid() {
		host = ip.String()
	}
	return hostPort(host, port), err == nil
}
