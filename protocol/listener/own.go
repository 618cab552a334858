package listener

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/protocol/config"
)

// collectOwn records every address that the settings give the node, even where a flag overrides it.
func (r *resolver) collectOwn() {
	r.plan.own = slices.Concat(r.listeners, r.advertised)
	for _, address := range []string{r.plan.Listen, r.plan.Advertise} {
		if host, port, err := config.ParseAddress(address); err == nil {
			r.plan.own = append(r.plan.own, endpoint{host: host, port: port})
		}
	}
	for _, e := range r.listeners {
		if r.isController(e.name) && e.address() != r.plan.Listen {
			r.plan.unopened = append(r.plan.unopened, e)
		}
	}
}

// IsOwn tells whether HOST:PORT is one of the node's own listeners, opened or not, as far as its
// settings and its host name say.
func (p Plan) IsOwn(address string) bool {
	host, port, err := config.ParseAddress(address)
	if err != nil {
		return false
	}
	named := func(e endpoint) bool { return strings.EqualFold(e.host, host) }
	hostname, err := os.Hostname()
	thisHost := isLoopback(host) || err == nil && strings.EqualFold(host, hostname)
	return slices.ContainsFunc(p.own, func(e endpoint) bool {
		return e.port == port && (named(e) || isLoopback(e.host) && isLoopback(host) || isWildcard(e.host) && thisHost)
	})
}

// CheckQuorum refuses controller addresses with the port of a controller listener that the node does
// not open: the other nodes, with the same file, would not open it either.
func (p Plan) CheckQuorum(addresses []string) error {
	for _, address := range addresses {
		_, port, err := config.ParseAddress(address)
		if i := slices.IndexFunc(p.unopened, func(e endpoint) bool { return e.port == port }); err == nil && i >= 0 {
			return fmt.Errorf("the quorum settings name %s, but controller listener %s is not opened in this version: "+
				"controllers use the client listener, so name its addresses instead", address, p.unopened[i].name)
		}
	}
	return nil
}

func isLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// Complete fills in what Plan.Advertise leaves open, as Kafka does: port 0 becomes the port of the
// bound listener, and an empty host becomes the machine's canonical name.
func Complete(ctx context.Context, advertise string, bound net.Addr) (string, error) {
	if advertise == "" {
		return "", nil
	}
	host, port, err := config.ParseAddress(advertise)
	if err == nil && port == 0 {
		_, port, err = config.ParseAddress(bound.String())
	}
	if err == nil && host == "" {
		host, err = canonicalHostname(ctx)
	}
	if err != nil {
		return "", fmt.Errorf("advertised address %s: %w", advertise, err)
	}
	return net.JoinHostPort(host, strconv.Itoa(int(port))), nil
}

// canonicalHostname is the fully qualified form of the host name if the resolver knows one, else the
// host name. In Kubernetes, other pods can resolve only the former.
func canonicalHostname(ctx context.Context) (string, error) {
	hostname, err := os.Hostname()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	addresses, _ := net.DefaultResolver.LookupHost(ctx, hostname) // a failed lookup leaves the host name
	for _, address := range addresses {
		names, _ := net.DefaultResolver.LookupAddr(ctx, address)
		for _, name := range names {
			if strings.HasPrefix(name, hostname+".") {
				return strings.TrimSuffix(name, "."), nil
			}
		}
	}
	return hostname, nil
}
