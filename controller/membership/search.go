package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/marker"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/peer"
)

// This file finds nodes that have restarted at a new address; see "Changed addresses" in DESIGN.md.

const (
	searchInterval = time.Second // between two checks whether a search is needed
	// After quickSearches searches in a row, the interval is slowSearchInterval.
	quickSearches      = 20
	slowSearchInterval = 5 * time.Second
	searchPause        = 100 * time.Millisecond // the least time between two searches
	probeTimeout       = 2 * time.Second        // for one address, and for resolving the seeds
	silentAfter        = 2 * time.Second        // until the leader looks for a member that does not answer
	isolationReminder  = 10 * time.Second       // between two warnings of a node without a controller
)

// search is one attempt to reach nodes.
type search struct {
	controllers []*image.Controller // the controllers to find
	addresses   []string            // other addresses to try
	brokers     []string            // broker-only nodes to tell this node's address
	seeds       bool                // try the seeds too
	// isolated: the node has no contact with an active controller, and asks every node that it
	// reaches where the controllers are.
	isolated bool
	// leading: the node is the active controller, which takes addresses only from registrations.
	leading bool
}

// probe is what was found at one address.
type probe struct {
	node peer.Identity
	err  error
}

func (p probe) is(c *image.Controller) bool {
	return p.err == nil && p.node.ID == c.ID && p.node.Directory == c.Directory
}

// FindPeers searches once if the node's address differs from its registered one. The caller should
// call it before it registers, so that a node on all interfaces knows which address to register.
// A search announces the node's address, so none runs before this call; CheckDuplicate comes first.
func (m *Member) FindPeers(ctx context.Context) {
	m.maySearchOnce.Do(func() { close(m.maySearch) })
	img := m.Peers.localImage()
	c := img.Controller(m.id)
	if c == nil || len(c.Endpoints) == 0 || m.Peers.book.registered(c) == hostPort(m.self.Address()) {
		return
	}
	s := m.planSearch(ctx)
	// Told now, the brokers may reach a sole controller again before their sessions expire.
	s.brokers = m.brokerOnlyAddresses(img, true)
	m.runSearch(ctx, s)
}

// brokerOnlyAddresses lists the addresses of all broker-only nodes, or of the fenced ones.
func (m *Member) brokerOnlyAddresses(img *image.Image, all bool) (addresses []string) {
	for _, b := range img.Brokers() {
		if (all || b.Fenced) && img.Controller(b.ID) == nil && len(b.Endpoints) > 0 {
			addresses = append(addresses, m.self.BrokerAddress(b))
		}
	}
	return addresses
}

// searchForever searches whenever nodes are out of contact, until ctx ends.
func (m *Member) searchForever(ctx context.Context) error {
	select {
	case <-m.maySearch:
	case <-ctx.Done():
		return nil
	}
	timer := time.NewTimer(searchInterval)
	defer timer.Stop()
	var warned time.Time
	for inARow := 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
		case <-m.Peers.hinted:
			retry.Sleep(ctx, searchPause)
		}
		s := m.planSearch(ctx)
		if inARow++; s.empty() {
			inARow = 0
		}
		began := time.Now()
		unreachable := m.runSearch(ctx, s)
		m.self.refusals.expectSince(began)
		m.failIfReplaced()
		// One search may coincide with an ordinary election.
		mayWarn := s.isolated && inARow > 1 && ctx.Err() == nil && time.Since(warned) >= isolationReminder
		if mayWarn && m.self.Unreached() {
			warned = time.Now()
			m.logger.Warn("this node reaches other nodes, but they do not reach it: check its advertised address, "+
				"DNS and firewalls", "address", hostPort(m.self.Address()))
		}
		if mayWarn && len(unreachable) > 0 {
			warned = time.Now()
			m.logger.WarnContext(marker.Absence, "no contact with the active controller: cannot reach other nodes; "+
				"check that they are running and, if their addresses have changed, that --join names a current one",
				"unreachable", unreachable, "join", m.discovery.seeds)
		}
		if inARow < quickSearches {
			timer.Reset(searchInterval)
		} else {
			timer.Reset(slowSearchInterval)
		}
	}
}

func (s search) empty() bool { return len(s.controllers)+len(s.addresses)+len(s.brokers) == 0 }

// planSearch decides whom to look for. In a healthy cluster the search is empty.
func (m *Member) planSearch(ctx context.Context) search {
	img, hints := m.Peers.localImage(), m.Peers.book.takeHints()
	if m.Peers.leads() {
		return m.planLeaderSearch(ctx, img)
	}
	s := search{isolated: !m.inContact()}
	// A node on all interfaces may regain contact before any probe has revealed its own address.
	all := s.isolated || m.self.addressIsPlaceholder()
	for _, c := range m.otherControllers(img) {
		if all || len(hints[c.ID]) > 0 {
			s.controllers, s.addresses = append(s.controllers, c), append(s.addresses, hints[c.ID]...)
		}
	}
	s.seeds = s.isolated
	return s
}

// planLeaderSearch looks for the nodes that do not answer the active controller, because they may not
// know its address. A leader that does not know its own address yet contacts all nodes.
func (m *Member) planLeaderSearch(ctx context.Context, img *image.Image) search {
	if img.Controller(m.id) == nil {
		return search{} // there is no registration to announce
	}
	status, err := m.Peers.quorum.Status(ctx)
	if err != nil {
		return search{} // the node is stopping
	}
	silent := map[uint64]bool{}
	for _, member := range status.Members {
		silent[member.RaftID] = member.Silent >= silentAfter
	}
	s, all := search{leading: true}, m.self.addressIsPlaceholder()
	for _, c := range m.otherControllers(img) {
		if all || silent[c.RaftID] {
			s.controllers, s.seeds = append(s.controllers, c), true
		}
	}
	s.brokers = m.brokerOnlyAddresses(img, all)
	return s
}

func (m *Member) otherControllers(img *image.Image) (others []*image.Controller) {
	for _, c := range img.Controllers() {
		if c.ID != m.id && len(c.Endpoints) > 0 {
			others = append(others, c)
		}
	}
	return others
}

// inContact reports whether the node and the active controller hear each other.
func (m *Member) inContact() bool {
	if q := m.Peers.quorum; q != nil && (q.Leader() == 0 || !m.controllerIsCurrent(m.image())) {
		return false
	}
	return !m.self.has(protocol.RoleBroker) || m.SessionValid()
}

// runSearch probes all addresses of s at once, and updates the address book. It returns a
// description of each controller that was not found.
func (m *Member) runSearch(ctx context.Context, s search) (unreachable []string) {
	if s.empty() {
		return nil
	}
	book, addresses := m.Peers.book, slices.Clone(s.addresses)
	for _, c := range s.controllers {
		addresses = append(addresses, book.registered(c), book.address(c))
	}
	if s.seeds {
		addresses = append(addresses, m.discovery.resolveSeeds(ctx)...)
	}
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	results := make([]probe, len(addresses))
	var probing sync.WaitGroup
	for i, address := range addresses {
		probing.Go(func() { results[i] = m.Peers.probe(ctx, m.self.Connection(), address, s.isolated) })
	}
	for _, address := range s.brokers {
		probing.Go(func() { m.Peers.probe(ctx, m.self.BrokerConnection(), address, s.isolated) })
	}
	probing.Wait()
	found := map[string]probe{}
	for i, address := range addresses {
		found[address] = results[i]
	}
	for _, c := range s.controllers {
		address, ok := choose(c, book.registered(c), book.address(c), found)
		switch {
		case !ok:
			unreachable = append(unreachable, describeFailure(c, book.registered(c), found))
		case s.leading && address != book.registered(c):
		case book.setAddress(c, address):
			m.logger.Info("found a controller at a new address", "node", c.ID, "address", address,
				"registered", book.registered(c))
			m.heartbeats.Wake()
		}
	}
	return unreachable
}

// choose returns an address at which c has answered. The registered one comes first, so that a second
// process on a copy of c's directory cannot displace a running c. The current one comes next.
func choose(c *image.Controller, registered, current string, found map[string]probe) (address string, ok bool) {
	for _, address := range append([]string{registered, current}, slices.Sorted(maps.Keys(found))...) {
		if p, probed := found[address]; probed && p.is(c) {
			return address, true
		}
	}
	return "", false
}

func describeFailure(c *image.Controller, address string, found map[string]probe) string {
	if err := found[address].err; err != nil {
		return fmt.Sprintf("node %d at %s: %v", c.ID, address, err)
	}
	return fmt.Sprintf("node %d at %s: another node has this address", c.ID, address)
}

const closedSeedAdvice = "a node that was started without an address listens only on loopback, so restart such a " +
	"node with --listen :9092"

// logFailure logs a failed attempt to join. That a seed is not running yet is usual. A handshake that
// fails over certificates or credentials needs the operator, and is logged once for each cause.
func (d *Discovery) logFailure(seed string, err error) {
	if (errors.Is(err, client.ErrSecurity) || errors.Is(err, peer.ErrNotANode)) && d.isNewFailure(seed, err) {
		d.o.Logger.Warn("cannot join: retrying", "address", seed, "error", err)
		return
	}
	if errors.Is(err, syscall.ECONNREFUSED) && d.o.BootstrapExpect == 0 && d.isNewFailure(seed, syscall.ECONNREFUSED) {
		d.o.Logger.Info("cannot join yet: the connection was refused; "+closedSeedAdvice, "address", seed)
		return
	}
	d.o.Logger.Debug("join attempt failed", "address", seed, "error", err)
}

// isNewFailure reports whether err differs from the last failure at a seed that it was asked about.
func (d *Discovery) isNewFailure(seed string, err error) bool {
	if d.failures == nil {
		d.failures = map[string]string{}
	}
	previous := d.failures[seed]
	d.failures[seed] = err.Error()
	return previous != err.Error()
}

// resolveSeeds returns the seeds, with each host name replaced by all of its current addresses. With
// TLS the names stay, because they are checked against the certificates.
func (d *Discovery) resolveSeeds(ctx context.Context) (addresses []string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for _, seed := range d.seeds {
		var ips []string
		host, port, err := SplitAddress(seed)
		if err == nil && d.o.LookupHost != nil && !d.book.route.Protocol.TLS() && net.ParseIP(host) == nil {
			ips, err = d.o.LookupHost(ctx, host)
		}
		if err != nil || len(ips) == 0 {
			addresses = append(addresses, seed) // the dial resolves it once more
			continue
		}
		for _, ip := range ips[:min(len(ips), maxSeeds)] {
			addresses = append(addresses, hostPort(ip, port))
		}
	}
	return addresses
}

// probe identifies the node at address and, if that is another node of the cluster, tells it where
// this one is. With ask, it also asks where the controllers are.
func (p *Peers) probe(ctx context.Context, o client.Options, address string, ask bool) probe {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, local, err := p.self.connectWith(ctx, o, address)
	if errors.Is(err, peer.ErrOldRelease) {
		p.logOldRelease(slog.String("address", address))
	}
	if err != nil {
		return probe{err: err}
	}
	defer c.Close()
	if node := c.Node(); node.ClusterID == p.clusterID && node.ID != p.id {
		p.self.learnHost(local)
		if err = p.announceAddress(ctx, c); err == nil && ask {
			err = p.askForControllers(ctx, c)
		}
		if err != nil { // the node may still be starting; the next search tries again
			p.logger.Debug("exchanging addresses failed", "node", node.ID, "address", address, "error", err)
		}
	}
	return probe{node: c.Node()}
}

// announceAddress forwards the registration of a registered controller to the node on c. The active
// controller decides it; any other node takes it as a hint. The response does not matter, because
// the search repeats until the node is in contact.
func (p *Peers) announceAddress(ctx context.Context, c *client.Conn) error {
	if p.quorum == nil {
		return nil
	}
	version, supported := c.Version(peer.KeyForward)
	if self := p.quorum.Applied().Controller(p.id); !supported || self == nil || self.RaftID != p.quorum.RaftID() {
		return nil
	}
	req := p.controllerRegistration()
	call := peer.Forward{
		Principal: protocol.Itself.Principal, ClientID: protocol.Itself.ClientID,
		Key: req.Key(), Version: req.GetVersion(), TimeLeft: probeTimeout, Body: req.AppendTo(nil),
	}
	_, err := c.Call(ctx, peer.KeyForward, version, call.Append(nil))
	return err
}

// askForControllers repeats the node's Join, which changes nothing for a node that has its id. Every
// node answers with the controllers' addresses as it knows them.
func (p *Peers) askForControllers(ctx context.Context, c *client.Conn) error {
	version, supported := c.Version(peer.KeyJoin)
	if !supported {
		return nil
	}
	req, sent := peer.Join{Node: p.self.Identity().Node}, time.Now()
	reply, err := c.Call(ctx, peer.KeyJoin, version, req.Append(nil))
	if err != nil {
		return err
	}
	answer, err := peer.ParseJoined(reply)
	if err != nil {
		return err
	}
	p.noteJoinResponse(refusal{err: answer.Err, sent: sent, controller: c.Node().ID})
	for _, e := range answer.Nodes {
		p.book.learn(e.ID, hostPort(e.Host, e.Port)) // for a member whose raft id the local log lacks
		p.hint(e.ID, hostPort(e.Host, e.Port))
	}
	return nil
}

// hint notes that a controller may be at address, for the next search to check. It returns false if
// that is no news.
func (p *Peers) hint(id protocol.BrokerID, address string) bool {
	c := p.localImage().Controller(id)
	if id == p.id || c == nil || len(c.Endpoints) == 0 || p.book.address(c) == address {
		return false
	}
	p.book.addHint(id, address)
	return true
}
