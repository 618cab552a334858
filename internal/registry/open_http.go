package registry

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"ottla/internal/base/limits"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
)

const (
	// AddressKey is the setting that gives the registry a port of its own.
	AddressKey   = "ottla.registry.address"
	modeKey      = "ottla.registry"
	registryPath = "/registry"
)

// CheckSettings refuses settings with which the registry could not be reached.
func (p *Parts) CheckSettings(hasHTTP bool) error {
	switch mode, address := p.Static().String(modeKey), p.Static().String(AddressKey); {
	case mode == "off" && address != "":
		return fmt.Errorf("%s is off, but --registry or %s names an address for it", modeKey, AddressKey)
	case mode == "on" && address == "" && !hasHTTP:
		return fmt.Errorf("%s is on, but the node has no HTTP address: set --http or --registry", modeKey)
	}
	return nil
}

// Route decides whether the registry is served.
func (p *Parts) Route() feature.Route {
	v := p.Static()
	mode, address := v.String(modeKey), v.String(AddressKey)
	h := &p.Gateway
	route := feature.Route{
		Serves:  feature.Under(registryPath),
		Handler: func(w http.ResponseWriter, r *http.Request) { h.Serve(w, r, registryPath) },
	}
	if mode == "off" || address == "" && p.HTTP.Addr == nil {
		h.Off = errOff.Error()
		return route
	}
	h.Policy = p.HTTP.Policy(mode == "on" || address != "", "The schema registry is off, because this node has no "+
		"security and others may reach its HTTP address. To let all of them read and change schemas, set "+
		modeKey+"=on or pass --registry.")
	route.Policy = h.Policy
	return route
}

// Listen opens the registry's own port, if it has one. It must follow Route.
func (p *Parts) Listen(ctx context.Context) error {
	h, address := &p.Gateway, p.Static().String(AddressKey)
	if address == "" {
		return nil
	}
	listener, err := p.HTTP.Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("cannot serve the schema registry: %w; choose another HOST:PORT with --registry", err)
	}
	p.Addr = listener.Addr()
	if h.Guard != nil {
		listener = h.Guard.Listen(listener)
	}
	atRoot := func(w http.ResponseWriter, r *http.Request) {
		if p.HTTP.Hosts.Admit(w, r, h.Policy) {
			h.Serve(w, r, "")
		}
	}
	server := httpserver.New(http.HandlerFunc(atRoot), p.MaxConnections)
	p.Run("registry", func(ctx context.Context) error { return httpserver.Run(ctx, server, listener) })
	return nil
}

// admitClients runs when the node admits Kafka clients.
func (p *Parts) admitClients(context.Context) error {
	h := &p.Gateway
	for _, address := range []net.Addr{p.HTTP.Addr, p.Addr} {
		if address != nil && h.Anonymous && !httpserver.IsLoopback(address) {
			p.Logger.Warn("everyone who can reach the schema registry can change it, because the node has no security",
				"address", address.String())
		}
	}
	h.Open(p.service)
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

// MaxConnections bounds each HTTP port. Once the registry is in use, every producer and consumer connects to one.
func (p *Parts) MaxConnections() int {
	if service, _, _ := p.Gateway.Service(); service != nil && (p.Gateway.Chosen || p.Image().Registry() != nil) {
		return registryConnections(p.Budgets)
	}
	return httpserver.DefaultConnections
}
