package membership

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/client"
)

// An announcement is a Hello with the client id "ottla-ips SOURCE ENTRY...". SOURCE is the
// caller's end of the connection, as the caller sees it. An entry is HOST:PORT for a listener of the
// caller, which is at SOURCE, and HOST:PORT=IP for another node's. See "Stale DNS" in DESIGN.md.

const (
	announcePrefix   = "ottla-ips "
	maxAnnouncement  = 8 << 10                // bytes, after which no entry is added
	announceInterval = 200 * time.Millisecond // between two looks for nodes that have not been told
	maxNewcomers     = 64                     // nodes that have announced themselves and wait for an answer
	// rivalTimeout outlasts one lost SYN, and ends before the announcing node's probeTimeout.
	rivalTimeout = 1500 * time.Millisecond
)

// noteAnnouncement takes the client id of a Hello by which a node has proved itself from source.
func (s *Self) noteAnnouncement(from protocol.BrokerID, source netip.Addr, clientID string) {
	source = source.Unmap()
	// With another SOURCE there is a NAT or a proxy in between, and the addresses mean nothing here.
	entries, direct := strings.CutPrefix(clientID, announcePrefix+source.String()+" ")
	if !direct {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), rivalTimeout)
	defer cancel()
	var hasRival atomic.Bool // the caller may run on a copy of a data directory
	all := strings.Fields(entries)
	async.Each(all, func(_ int, entry string) {
		if address, ip, relayed := strings.Cut(entry, "="); relayed {
			s.noteRelayed(ctx, source, address, ip)
		} else if s.names.answersElsewhere(ctx, address, source) {
			hasRival.Store(true)
		}
	})
	own := slices.DeleteFunc(all, func(entry string) bool { return strings.Contains(entry, "=") })
	if len(own) > 0 && !hasRival.Load() {
		for _, address := range own {
			s.names.learn(address, source, true)
		}
		select {
		case s.newcomers <- from:
		default: // the other nodes answer it too
		}
	}
}

// noteRelayed takes what the node at source says about another node's address.
func (s *Self) noteRelayed(ctx context.Context, source netip.Addr, address, text string) {
	ip, err := netip.ParseAddr(text)
	if err == nil && ip.IsLoopback() == source.IsLoopback() && !s.names.answersElsewhere(ctx, address, ip) {
		s.names.learn(address, ip, false)
	}
}

// namedListeners returns the listeners for other nodes that advertise a DNS name and their own port.
func (s *Self) namedListeners() (named []ownEndpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.listeners {
		forNodes := e.Listener == s.routes.Quorum.Name || e.Listener == s.routes.InterBroker.Name
		if forNodes && isDNSName(e.Host) && e.Port == int32(e.boundPort) {
			named = append(named, e)
		}
	}
	return named
}

// ownEntries announces the listeners that accept connections at the IP address local.
func (s *Self) ownEntries(local string) (entries string) {
	for _, e := range s.namedListeners() {
		if e.boundHost == local || net.ParseIP(e.boundHost).IsUnspecified() {
			entries += " " + endpointAddress(e.Endpoint)
		}
	}
	return entries
}

// relayedEntries repeats what nodes other than the one at address have announced about themselves.
func (s *Self) relayedEntries(to string) (entries string) {
	ips, _ := s.names.announced()
	for address, a := range ips {
		if a.firstHand && address != to && len(entries) < maxAnnouncement {
			entries += fmt.Sprintf(" %s=%s", address, a.ip)
		}
	}
	return entries
}

// addressee is a node that takes announcements.
type addressee struct {
	client.Target
	brokerOnly bool
}

func (m *Member) addressees() (all []addressee) {
	img := m.Peers.localImage()
	for _, to := range m.Peers.Controllers(img) {
		all = append(all, addressee{Target: to})
	}
	for _, b := range img.Brokers() {
		if img.Controller(b.ID) == nil && len(b.Endpoints) > 0 && m.self.hasCredentialsFor(b) {
			all = append(all, addressee{client.Target{Node: b.ID, Address: m.self.BrokerAddress(b)}, true})
		}
	}
	return all
}

// hasCredentialsFor reports whether a broker's listener can be expected to admit this node. A
// controller-only node has only the protocol and the login of the controllers' listener.
func (s *Self) hasCredentialsFor(b *image.Broker) bool {
	if s.has(protocol.RoleBroker) {
		return true
	}
	own := s.routes.InterBroker.Route
	e := pickEndpoint(b.Endpoints, own)
	return e.SecurityProtocol == int16(own.Protocol) && (!own.Protocol.SASL() || e.Listener == own.Name)
}

// announceIP tells each other node this one's IP address once, in the first staleDNSTime of the process.
func (m *Member) announceIP(ctx context.Context) error {
	if len(m.self.namedListeners()) == 0 {
		return nil
	}
	select {
	case <-m.maySearch:
	case <-ctx.Done():
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, staleDNSTime)
	defer cancel()
	var telling sync.WaitGroup
	defer telling.Wait()
	for told := map[addressee]bool{}; ctx.Err() == nil; retry.Sleep(ctx, announceInterval) {
		for _, to := range m.addressees() {
			if told[to] || to.Node == m.id {
				continue
			}
			told[to] = true
			telling.Go(func() {
				for ctx.Err() == nil && !m.tell(ctx, to, m.self.ownEntries) {
					retry.Sleep(ctx, searchInterval)
				}
			})
		}
	}
	return nil
}

// answerNewcomers tells each node that announces itself about the others that have just done so. Two
// nodes that restart soon after each other cannot resolve each other's names.
func (m *Member) answerNewcomers(ctx context.Context) error {
	var telling sync.WaitGroup // each answer may take rivalTimeout
	defer telling.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case id := <-m.self.newcomers:
			for _, to := range m.addressees() {
				if to.Node != id {
					continue
				}
				if entries := m.self.relayedEntries(to.Address); entries != "" {
					telling.Go(func() { m.tell(ctx, to, func(string) string { return entries }) })
				}
			}
		}
	}
}

// tell makes one announcement, and reports whether it has arrived.
func (m *Member) tell(ctx context.Context, to addressee, entries func(local string) string) bool {
	err := m.self.sendAnnouncement(ctx, to, entries)
	if err != nil {
		m.logger.Debug("announcing IP addresses failed", "node", to.Node, "address", to.Address, "error", err)
	}
	return err == nil
}

func (s *Self) sendAnnouncement(ctx context.Context, to addressee, entries func(local string) string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	socket, err := s.dial(ctx, "tcp", to.Address)
	if err != nil {
		return err
	}
	defer socket.Close()
	local, _, err := SplitAddress(socket.LocalAddr().String())
	if err != nil {
		return err
	}
	o := s.Connection()
	if to.brokerOnly {
		o = s.BrokerConnection()
	}
	o.ClientID = announcePrefix + local + entries(local)
	used := false
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if used { // a handshake without the secret takes further connections
			return s.dial(ctx, network, address)
		}
		used = true
		return socket, nil
	}
	c, err := client.Dial(ctx, o, to.Target)
	if err == nil {
		c.Close()
	}
	return err
}
