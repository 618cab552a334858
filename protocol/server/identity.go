package server

import (
	"net"
	"net/netip"
	"strings"
	"sync/atomic"

	"ottla/protocol"
)

// identity is what a connection has learned about its other end.
type identity struct {
	login     login
	principal atomic.Pointer[protocol.Principal]
	software  atomic.Pointer[software]
	metadata  atomic.Pointer[any]
	peer      atomic.Pointer[protocol.Node] // nil for a client
	user      atomic.Pointer[actedUser]     // nil until ActAs
}

type software struct{ name, version string }

// maxSoftware is how many bytes of a client's name and version are kept for the life of its connection.
const maxSoftware = 64

// Principal is who the connection speaks for. It is Anonymous until SetPrincipal.
func (i *identity) Principal() protocol.Principal {
	if u := i.user.Load(); u != nil {
		return u.principal
	}
	if p := i.principal.Load(); p != nil {
		return *p
	}
	return protocol.Anonymous
}

// SetPrincipal records an identity that the caller has verified.
func (i *identity) SetPrincipal(p protocol.Principal) { i.principal.Store(&p) }

// Peer returns the node at the other end, or false if SetPeer was not called.
func (i *identity) Peer() (protocol.Node, bool) {
	if n := i.peer.Load(); n != nil {
		return *n, true
	}
	return protocol.Node{ID: protocol.NoBroker}, false
}

func (i *identity) isNode() bool { return i.peer.Load() != nil }

// Software is what the client called itself in ApiVersions (KIP-511). It is empty until then.
func (i *identity) Software() (name, version string) {
	if s := i.software.Load(); s != nil {
		return s.name, s.version
	}
	return "", ""
}

// Metadata returns what SetMetadata stored, or nil.
func (i *identity) Metadata() any {
	if m := i.metadata.Load(); m != nil {
		return *m
	}
	return nil
}

// SetMetadata stores the state of an authentication that takes several requests.
func (i *identity) SetMetadata(m any) { i.metadata.Store(&m) }

// SetSoftware stores the client's name and version.
func (c *Conn) SetSoftware(name, version string) {
	keep := func(s string) string { return strings.Clone(s[:min(len(s), maxSoftware)]) }
	c.software.Store(&software{keep(name), keep(version)})
	c.Account().SetSoftware(c.Software())
}

// RemoteAddr is the client's address, or nil for the zero Conn.
func (c *Conn) RemoteAddr() net.Addr {
	if u := c.user.Load(); u != nil {
		return net.TCPAddrFromAddrPort(u.address)
	}
	if c.nc == nil {
		return nil
	}
	return c.peerAddr()
}

// peerAddr is the address that opened the connection, also through a load balancer. It ignores ActAs.
func (c *Conn) peerAddr() net.Addr {
	if c.proxied != nil {
		return c.proxied
	}
	return c.nc.RemoteAddr()
}

// IP is the client's address without the port. It is the zero Addr on a network without IP addresses.
func (c *Conn) IP() netip.Addr {
	if u := c.user.Load(); u != nil {
		return u.address.Addr()
	}
	return c.ip
}

// lastClientID returns the client id of the connection's last request.
func (c *Conn) lastClientID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.clientID
}
