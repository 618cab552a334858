package node

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"

	"ottla/internal/base/limits"
	"ottla/internal/httpserver"
	"ottla/internal/registry"
	"ottla/internal/registry/api"
	"ottla/protocol"
	"ottla/protocol/audit"
)

const (
	registryKey        = "ottla.registry"
	registryAddressKey = "ottla.registry.address"
	registryPath       = "/registry"
)

// registryHTTP admits HTTP clients to the schema registry, under registryPath and on a port of its own.
type registryHTTP struct {
	off      error             // why the registry is not served, or nil
	chosen   bool              // the operator has turned it on
	guard    *httpserver.Guard // nil: there is no login
	listener net.Listener      // nil without registryAddressKey
	origins  http.CrossOriginProtection

	// These are set before service.
	hosts       []string
	images      imageSource
	connections int

	service atomic.Pointer[registry.Registry] // nil until the node admits clients
}

func (n *Node) checkRegistrySettings() error {
	switch mode, address := n.static().String(registryKey), n.static().String(registryAddressKey); {
	case mode == "off" && address != "":
		return fmt.Errorf("%s is off, but --registry or %s names an address for it", registryKey, registryAddressKey)
	case mode == "on" && address == "" && n.HTTP == "":
		return fmt.Errorf("%s is on, but the node has no HTTP address: set --http or --registry", registryKey)
	}
	return nil
}

// newRegistryHTTP decides whether the registry is served.
func (n *Node) newRegistryHTTP() *registryHTTP {
	v := n.static()
	mode, address := v.String(registryKey), v.String(registryAddressKey)
	h := &registryHTTP{chosen: mode == "on" || address != ""}
	switch {
	case mode == "off" || address == "" && n.http == nil:
		h.off = registry.ErrOff
	case n.gatewaysNeedLogin():
		h.guard = n.sharedGuard()
	case h.chosen:
	case !n.consoleGivesControl():
		h.off = api.Errorf(api.NoRoute, "The schema registry is off, because this node has no security and others may "+
			"reach its HTTP address. To let all of them read and change schemas, set %s=on or pass --registry.", registryKey)
	}
	return h
}

// listenRegistry opens the registry's own port, if it has one.
func (n *Node) listenRegistry(ctx context.Context) (err error) {
	h, address := n.registry.http, n.static().String(registryAddressKey)
	if address == "" {
		return nil
	}
	if h.listener, err = (&net.ListenConfig{}).Listen(ctx, "tcp", address); err != nil {
		return fmt.Errorf("cannot serve the schema registry: %w; choose another HOST:PORT with --registry", err)
	}
	if h.guard != nil {
		h.listener = h.guard.Listen(h.listener)
	}
	atRoot := func(w http.ResponseWriter, r *http.Request) { h.serve(w, r, "") }
	server := httpserver.New(http.HandlerFunc(atRoot), h.maxConnections)
	n.run("registry", func(ctx context.Context) error { return httpserver.Run(ctx, server, h.listener) })
	return nil
}

// admitRegistryClients runs when the node admits Kafka clients.
func (n *Node) admitRegistryClients(context.Context) error {
	h := n.registry.http
	for _, address := range []net.Addr{n.HTTPAddr(), n.RegistryAddr()} {
		if address != nil && h.off == nil && h.guard == nil && !isLoopback(address) {
			n.Logger.Warn("everyone who can reach the schema registry can change it, because the node has no security",
				"address", address.String())
		}
	}
	h.hosts = append(n.ownHosts(), n.static().List("ottla.console.hosts")...)
	h.images, h.connections = n.metadata, registryConnections(n.budgets)
	h.service.Store(n.registry.service)
	return nil
}

// registryConnections is how many connections a port of the registry may have on this host.
func registryConnections(b limits.Budgets) int {
	n := min(4096, b.Descriptors.Limit/16)
	if b.Memory.Limit > 0 {
		n = min(n, int(b.Memory.Limit/(2<<20)))
	}
	return max(n, httpserver.DefaultConnections)
}

// maxConnections bounds each HTTP port. Once the registry is in use, every producer and consumer connects to one.
func (h *registryHTTP) maxConnections() int {
	if h.off == nil && h.service.Load() != nil && (h.chosen || h.images.Image().Registry() != nil) {
		return h.connections
	}
	return httpserver.DefaultConnections
}

// RegistryAddr is the address of the schema registry's own port, or nil if it has none.
func (n *Node) RegistryAddr() net.Addr {
	if l := n.registry.http.listener; l != nil {
		return l.Addr()
	}
	return nil
}

func (h *registryHTTP) serve(w http.ResponseWriter, r *http.Request, root string) {
	if user, err := h.admit(w, r); err != nil {
		registry.Refuse(w, r, err)
	} else {
		h.service.Load().ServeUser(w, r, root, user)
	}
}

func (h *registryHTTP) admit(w http.ResponseWriter, r *http.Request) (audit.Client, error) {
	user := httpserver.Client(r.RemoteAddr)
	switch {
	case h.off != nil:
		return user, h.off
	case h.service.Load() == nil:
		return user, api.Errorf(http.StatusServiceUnavailable, "The node is still starting. Its log says what it waits for.")
	case h.origins.Check(r) != nil:
		return user, api.Errorf(api.Forbidden, "The schema registry refuses changes that come from another site.")
	case h.guard != nil:
		user, status, cause := h.guard.LogIn(w, r, user.Address.Addr().IsLoopback())
		if status != 0 {
			return user, api.Errorf(api.Code(status), "Cannot log in to the schema registry: %s.", cause)
		}
		return user, nil
	case misdirected(r, h.hosts, h.chosen):
		return user, api.Errorf(http.StatusMisdirectedRequest, "The schema registry does not answer under this host "+
			"name. Add the name to ottla.console.hosts.")
	}
	user.Principal = protocol.Anonymous
	return user, nil
}
