package server

import (
	"context"
	"maps"
	"net"
	"net/netip"
)

// Limits bound the connections of clients. Connections of the cluster's nodes have their own slots.
type Limits struct {
	// Connections is the limit for all clients together (max.connections).
	Connections int
	// PerIP is the limit for each address (max.connections.per.ip). Zero admits only the hosts in PerHost.
	PerIP int
	// PerHost replaces PerIP for some hosts (max.connections.per.ip.overrides). A key is an IP address
	// or a host name. The server keeps the map.
	PerHost map[string]int
	// PerListener has additional limits for some listeners, by name (listener.name.X.max.connections).
	// The server keeps the map.
	PerListener map[string]int
	// Descriptors is the limit for all clients and the callers of BorrowDescriptor together. Zero: none.
	Descriptors int
}

// SetLimits replaces the limits of Options for connections accepted from here on. As in Apache
// Kafka, connections that are open stay open. It does not block: limits for IP addresses hold when
// it returns, and limits for host names once they are resolved in the background.
func (s *Server) SetLimits(l Limits) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns.max, s.conns.maxPerIP, s.conns.maxPerListener = l.Connections, l.PerIP, l.PerListener
	s.conns.descriptors = l.Descriptors
	if s.stopped || maps.Equal(l.PerHost, s.conns.hosts) {
		return
	}
	overrides := map[netip.Addr]int{}
	s.conns.hosts, s.conns.overrides = l.PerHost, overrides
	for host, limit := range l.PerHost {
		if ip, err := netip.ParseAddr(host); err == nil {
			overrides[ip.Unmap()] = limit
			continue
		}
		s.running.Go(func() { s.resolveHost(host, limit, overrides) })
	}
}

// resolveHost adds the addresses of a host name to overrides, which s.mu guards. An address that is
// listed itself keeps its own limit.
func (s *Server) resolveHost(host string, limit int, overrides map[netip.Addr]int) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s.running.Go(func() {
		select {
		case <-s.stop:
			cancel()
		case <-ctx.Done():
		}
	})
	lookup := s.o.LookupHost
	if lookup == nil {
		lookup = net.DefaultResolver.LookupNetIP
	}
	ips, err := lookup(ctx, "ip", host)
	if err != nil && ctx.Err() == nil {
		s.log.Warn("an entry of max.connections.per.ip.overrides has no effect: the host name was not resolved",
			"host", host, "error", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ip := range ips {
		if _, listed := overrides[ip.Unmap()]; !listed {
			overrides[ip.Unmap()] = limit
		}
	}
}

// listenerFull reports whether a listener has as many client connections as its own limit allows.
func (cs *connections) listenerFull(listener string) bool {
	limit, ok := cs.maxPerListener[listener]
	return ok && cs.perListener[listener] >= limit
}

// limitFor is how many connections clients at one address may have.
func (cs *connections) limitFor(ip netip.Addr) int {
	if limit, ok := cs.overrides[ip]; ok {
		return limit
	}
	return cs.maxPerIP
}
