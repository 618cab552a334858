package server

import (
	"net"
	"net/netip"

	"ottla/protocol"
)

// actedUser is the client for which a node's connection speaks after ActAs.
type actedUser struct {
	principal protocol.Principal
	address   netip.AddrPort
}

// ActAs turns a node's connection into that of a client with this principal and address, for good.
// The connection then takes a client's slot and memory; the error says that there is no free slot.
// Dispatch only.
func (c *Conn) ActAs(principal protocol.Principal, address netip.AddrPort) error {
	c.user.Store(&actedUser{principal, address})
	c.peer.Store(nil)
	s := c.server
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.admission.slot == clientSlot {
		return nil
	}
	if s.conns.clients >= s.conns.max {
		return errTooManyConnections
	}
	s.conns.freeSlot(c)
	s.conns.countClient(c)
	return nil
}

// ActsAsUser reports whether ActAs was called.
func (i *identity) ActsAsUser() bool { return i.user.Load() != nil }

// ServeLocal serves a connection that this process has made to itself, as if a node had completed
// its handshake on the named listener. It closes nc if the server has stopped or is full.
func (s *Server) ServeLocal(nc net.Conn, listener string) {
	c := newConn(s, nc, listener)
	if !s.admit(c) {
		return
	}
	if !c.SetPeer(protocol.Node{ID: protocol.NoBroker}) {
		c.Abort(errTooManyConnections)
	}
	go c.run(&ListenerOptions{Name: listener})
}
