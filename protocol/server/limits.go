package server

import (
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"
)

// connections counts the open connections, all and per address. The server's lock guards it.
type connections struct {
	max, maxPerIP int                // for clients
	hosts         map[string]int     // Limits.PerHost
	overrides     map[netip.Addr]int // hosts, resolved; these replace maxPerIP
	maxPeers      int                // slots for nodes, including those on probation
	open          map[*Conn]struct{}
	perIP         map[netip.Addr]int // clients
	clients       int
	peers         int
	onProbation   []*Conn // oldest first

	maxPerListener, perListener map[string]int // clients, by listener name

	descriptors, lent int // Limits.Descriptors, and how many of them are borrowed

	lastFull time.Time // see Server.LastFull
}

var (
	errTooManyConnections      = errors.New("too many connections (max.connections)")
	errTooManyConnectionsPerIP = errors.New("too many connections from one address (max.connections.per.ip)")
	errListenerFull            = errors.New("too many connections on this listener (listener.name.*.max.connections)")
	errTooEarly                = errors.New("too many new connections from one address (connection_creation_rate)")
)

// add gives c a slot. evicted, unless nil, has lost its own and is to be closed.
func (cs *connections) add(c *Conn) (evicted *Conn, err error) {
	if cs.open == nil {
		cs.open, cs.perIP, cs.perListener = map[*Conn]struct{}{}, map[netip.Addr]int{}, map[string]int{}
	}
	switch {
	case c.admission.delay > 0:
		evicted, err = cs.addOnProbation(c, errTooEarly)
	case cs.clients >= cs.max:
		cs.lastFull = time.Now()
		evicted, err = cs.addOnProbation(c, errTooManyConnections)
	case cs.outOfDescriptors(0):
		cs.lastFull = time.Now()
		evicted, err = cs.addOnProbation(c, errNoDescriptors)
	case cs.perIP[c.ip] >= cs.limitFor(c.ip):
		evicted, err = cs.addOnProbation(c, errTooManyConnectionsPerIP)
	case cs.listenerFull(c.listener):
		cs.lastFull = time.Now()
		evicted, err = cs.addOnProbation(c, errListenerFull)
	default:
		c.admission.reserves = cs.nextReserves(c.listener)
		cs.countClient(c)
	}
	if err == nil {
		cs.open[c] = struct{}{}
	}
	return evicted, err
}

// countClient gives c a client's slot.
func (cs *connections) countClient(c *Conn) {
	c.admission.slot = clientSlot
	cs.clients++
	cs.perListener[c.listener]++
	cs.perIP[c.ip]++
}

func (cs *connections) remove(c *Conn) {
	delete(cs.open, c)
	cs.freeSlot(c)
}

func (s *Server) openConns() []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns.open))
}

// Clients returns the open connections in any order, except those that nodes have made.
func (s *Server) Clients() []*Conn {
	return slices.DeleteFunc(s.openConns(), func(c *Conn) bool { return c.isNode() || c.ActsAsUser() })
}

// ipOf is the address without its port; addresses that are not of IP count as one.
func ipOf(a net.Addr) netip.Addr {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	if a == nil {
		return netip.Addr{}
	}
	ap, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return netip.Addr{}
	}
	return ap.Addr().Unmap()
}
