package node

// This file keeps a node off the network until its operator opens it; see "Closed until it is opened" in DESIGN.md.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"

	"ottla/internal/httpserver"
	"ottla/protocol/listener"
)

// The addresses of a closed node. It registers closedName, under which clients find either socket.
const (
	closedIPv4 = "127.0.0.1:9092"
	closedIPv6 = "[::1]:9092"
	closedName = "localhost:9092"
)

// openingKeys are the properties that name an address, a listener or a cluster. Every file with which Kafka starts has
// process.roles or zookeeper.connect.
var openingKeys = []string{
	"listeners", "advertised.listeners", "listener.security.protocol.map", "inter.broker.listener.name",
	"controller.listener.names", votersKey, bootstrapKey, "process.roles", "zookeeper.connect",
}

// asksForNetwork reports whether the operator has said that others are to reach the node. It must be called before
// resolveAddresses fills in Listen and Advertise.
func (s *settings) asksForNetwork() bool {
	isSet := func(name string) bool { return strings.TrimSpace(s.Properties[name]) != "" }
	return s.Listen != "" || s.Advertise != "" || len(s.Join) > 0 || slices.ContainsFunc(openingKeys, isSet) ||
		s.static().Bool("ottla.listen.all.interfaces")
}

// listenOnIPv6 gives a closed node its second socket, unless the host has no IPv6.
func (n *Node) listenOnIPv6(ctx context.Context) error {
	socket, err := n.ListenFunc(ctx, "tcp", closedIPv6)
	switch {
	case errors.Is(err, syscall.EADDRINUSE): // some clients of localhost would reach the other program
		return fmt.Errorf("cannot open the Kafka listener: %w; choose another address with --listen", err)
	case err != nil:
		n.Logger.Debug("not listening on IPv6", "error", err)
	default:
		n.ipv6 = secondSocket{socket, n.listeners[0].socket}
	}
	return nil
}

// openForPeers moves a closed node to all interfaces if its metadata shows nodes that look for it there. It must run
// before a formatted node accepts connections.
func (n *Node) openForPeers(ctx context.Context) error {
	if !n.closed || !n.formatted {
		return nil
	}
	alone, err := n.controller.Alone(ctx) // waits until the stored metadata is replayed
	if err != nil {
		return fmt.Errorf("read the cluster's nodes: %w", n.host.Failure.Explain(ctx, err))
	}
	if !n.member.Peers.ExpectOnNetwork(!alone) {
		return nil
	}
	l := n.listeners[0]
	err = l.socket.Listener.Close()
	if n.ipv6 != nil {
		err = errors.Join(err, n.ipv6.Close())
	}
	n.closed, n.ipv6 = false, nil
	socket, listenErr := n.ListenFunc(ctx, "tcp", listener.DefaultAddress)
	if err := errors.Join(err, listenErr); err != nil {
		return fmt.Errorf("cannot open the Kafka listener to the cluster's other nodes: %w", err)
	}
	l.socket.Listener = socket
	n.Logger.Info("listening on all interfaces, because the data directory belongs to a cluster of several nodes")
	return n.self.AddListener(l.Listener, socket.Addr())
}

// guardDestinations tells the handlers how to find out whether the node is open to anyone.
func (n *Node) guardDestinations(context.Context) error {
	h, listeners, properties := n.http, n.listeners, n.Properties
	consoleIsOpen := h != nil && !h.onLoopback() && !n.secured() && h.console.Off == "" &&
		!n.static().Bool("ottla.console.read.only")
	ownNetwork, proxyPeers := n.ownNetwork, n.security.proxyPeers
	isOpen := func(l boundListener) bool {
		at, isTCP := l.socket.Addr().(*net.TCPAddr)
		reachable := isTCP && (at.IP.IsUnspecified() || !httpserver.IsLoopback(at) && !ownNetwork)
		behindBalancer := len(proxyPeers[l.Name]) > 0 // which brings the network to a loopback address too
		return (reachable || behindBalancer) && l.AdmitsAnonymous(properties)
	}
	n.gate.nodes.OpenToAnyone = func() bool { return consoleIsOpen || slices.ContainsFunc(listeners, isOpen) }
	return nil
}
