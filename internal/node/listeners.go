package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"ottla/internal/base/task"
	"ottla/protocol/handlers"
	"ottla/protocol/listener"
)

// boundListener is an open listener. Its Advertise is complete.
type boundListener struct {
	listener.Listener
	socket *pacedListener
}

// bindListeners opens every listener of the plan, and gives the node the addresses to register.
func (n *Node) bindListeners(ctx context.Context) error {
	brokerRate := new(pacer)
	n.closed = n.closed && len(n.seeds.Addresses) == 0 // the data directory has seeds while a join is unfinished
	for _, l := range n.addresses.Listeners {
		if n.closed {
			l.Listen = closedIPv4
		}
		socket, err := n.ListenFunc(ctx, "tcp", l.Listen)
		switch {
		case err != nil && l.Optional:
			n.Logger.Warn("cannot open a controller listener: running without it, because the quorum does not need it",
				"listener", l.Name, "error", err)
			continue
		case err != nil && len(n.addresses.Listeners) > 1:
			return fmt.Errorf("cannot open listener %s: %w; choose another address in listeners", l.Name, err)
		case err != nil:
			return fmt.Errorf("cannot open the Kafka listener: %w; choose another address with --listen", err)
		}
		// An empty host or port 0 in advertised.listeners can be filled in only now.
		l.Advertise, err = listener.Complete(ctx, l.Advertise, socket.Addr())
		rate := brokerRate
		if n.isReservedForNodes(l) {
			rate = nil
		}
		n.listeners = append(n.listeners, boundListener{l, newPacedListener(socket, rate)})
		if err != nil {
			return err
		}
		if n.closed {
			l.Advertise = closedName
		}
		if err := n.self.AddListener(l, socket.Addr()); err != nil {
			return err
		}
		if l.Controller && n.addresses.Listeners[0].Controller != l.Controller {
			n.gate.controllerListeners = append(n.gate.controllerListeners, l.Name)
		}
	}
	n.Advertise = n.listeners[0].Advertise
	n.setHTTPHosts()
	if n.closed {
		return n.listenOnIPv6(ctx)
	}
	return nil
}

// isReservedForNodes reports whether l is a controller listener, or the inter-broker listener of a
// broker that has another one for its clients.
func (n *Node) isReservedForNodes(l listener.Listener) bool {
	forClients := func(other listener.Listener) bool { return !other.Controller && other.Route != l.Route }
	return l.Controller || l.Route == n.addresses.InterBroker && slices.ContainsFunc(n.addresses.Listeners, forClients)
}

// startServing starts to accept connections, unless it has already. The gate decides what is answered.
func (n *Node) startServing() {
	if n.serving != nil {
		return
	}
	serve := func(l boundListener, socket net.Listener) {
		options := n.security.listenerOptions(l.Route)
		n.serving = append(n.serving, task.Start("listener "+l.Name, n.host.Failure, func(ctx context.Context) error {
			return n.server.ServeListener(ctx, socket, options)
		}))
	}
	for _, l := range n.listeners {
		serve(l, l.socket)
	}
	if n.ipv6 != nil {
		serve(n.listeners[0], n.ipv6)
	}
}

// drain stops accepting connections and waits for pending responses.
func (n *Node) drain(ctx context.Context) error {
	var errs []error
	for _, t := range n.serving {
		errs = append(errs, t.Stop())
	}
	for _, l := range n.listeners {
		_ = l.socket.Close() // a server that has run has closed it already
	}
	if n.ipv6 != nil {
		_ = n.ipv6.Close() // likewise
	}
	for _, c := range n.host.Stoppers {
		errs = append(errs, c(ctx))
	}
	return errors.Join(append(errs, n.server.Shutdown(ctx))...)
}

// Addr is the address of the first listener.
func (n *Node) Addr() net.Addr { return n.listeners[0].socket.Addr() }

// Listeners describes the open listeners; see ottla.Listener.
func (n *Node) Listeners() (all []ListenerInfo) {
	for _, l := range n.listeners {
		all = append(all, ListenerInfo{
			Name: l.Name, SecurityProtocol: l.Protocol.String(), Controller: l.Controller,
			Addr: l.socket.Addr(), Advertised: l.Advertise,
		})
	}
	return all
}

// ListenerInfo has the same fields as ottla.Listener, which documents them.
type ListenerInfo struct {
	Name             string
	SecurityProtocol string
	Controller       bool
	Addr             net.Addr
	Advertised       string
}

// handlerListeners describes the listeners to the handlers.
func (n *Node) handlerListeners() (all []handlers.Listener) {
	for _, l := range n.listeners {
		betweenNodes := l.Route == n.addresses.InterBroker || l.Controller
		all = append(all, handlers.Listener{
			Name: l.Name, Advertised: l.Advertise != "", Shared: betweenNodes && l.Protocol == listener.Plaintext,
		})
	}
	return all
}

// describeListeners sets listeners and advertised.listeners to what is in force.
func (n *Node) describeListeners(static map[string]string) {
	var open, advertised []string
	for _, l := range n.listeners {
		open = append(open, l.Name+"://"+l.Listen)
		if l.Advertise != "" {
			advertised = append(advertised, l.Name+"://"+l.Advertise)
		}
	}
	static["listeners"] = strings.Join(open, ",")
	if len(advertised) > 0 {
		static["advertised.listeners"] = strings.Join(advertised, ",")
	}
}

// findListener returns the open listener with a name, which must exist.
func findListener(all []boundListener, name string) boundListener {
	return all[slices.IndexFunc(all, func(l boundListener) bool { return l.Name == name })]
}

// redirectAddress is where a node that has reached another listener finds this one. An empty host
// stands for the host that it has dialed.
func (l boundListener) redirectAddress() string {
	host, port, _ := net.SplitHostPort(l.socket.Addr().String()) // AddListener has parsed it
	if net.ParseIP(host).IsUnspecified() {
		host = ""
	}
	return cmp.Or(l.Advertise, net.JoinHostPort(host, port))
}
