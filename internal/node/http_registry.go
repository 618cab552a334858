package node

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"ottla/internal/base/limits"
	"ottla/internal/httpserver"
	"ottla/internal/registry"
)

const (
	registryKey        = "ottla.registry"
	registryAddressKey = "ottla.registry.address"
	registryPath       = "/registry"
)

// registryHTTP admits HTTP clients to the schema registry, under registryPath and on a port of its own.
type registryHTTP struct {
	registry.Gateway
	listener net.Listener // nil without registryAddressKey

	// These are set before Open.
	images      imageSource
	connections int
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
	h := &registryHTTP{}
	if mode == "off" || address == "" && n.http == nil {
		h.Off = registry.ErrOff.Error()
		return h
	}
	h.Policy = n.gatewayPolicy(mode == "on" || address != "", "The schema registry is off, because this node has no "+
		"security and others may reach its HTTP address. To let all of them read and change schemas, set "+
		registryKey+"=on or pass --registry.")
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
	if h.Guard != nil {
		h.listener = h.Guard.Listen(h.listener)
	}
	atRoot := func(w http.ResponseWriter, r *http.Request) { h.Serve(w, r, "") }
	server := httpserver.New(http.HandlerFunc(atRoot), h.maxConnections)
	n.run("registry", func(ctx context.Context) error { return httpserver.Run(ctx, server, h.listener) })
	return nil
}

// admitRegistryClients runs when the node admits Kafka clients.
func (n *Node) admitRegistryClients(context.Context) error {
	h := n.registry.http
	for _, address := range []net.Addr{n.HTTPAddr(), n.RegistryAddr()} {
		if address != nil && h.Anonymous && !isLoopback(address) {
			n.Logger.Warn("everyone who can reach the schema registry can change it, because the node has no security",
				"address", address.String())
		}
	}
	h.images, h.connections = n.metadata, registryConnections(n.budgets)
	h.Open(n.registry.service, n.httpHosts())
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
	if service, _, _ := h.Service(); service != nil && (h.Chosen || h.images.Image().Registry() != nil) {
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
