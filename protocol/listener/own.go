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
// A listener on every interface is also reachable under each host that the node advertises.
func (r *resolver) collectOwn() {
	named := slices.Concat(r.listeners, r.advertised)
	for _, l := range r.plan.Listeners {
		for _, address := range []string{l.Listen, l.Advertise} {
			if host, port, err := config.ParseAddress(address); err == nil {
				named = append(named, endpoint{l.Name, host, port})
			}
		}
	}
	r.plan.own = slices.Clone(named)
	for _, l := range r.listeners {
		for _, other := range named {
			if r.isController(l.name) && isWildcard(l.host) && r.Controller && !isWildcard(other.host) {
				r.plan.own = append(r.plan.own, endpoint{l.name, other.host, l.port})
			}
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
	label, _, _ := strings.Cut(host, ".") // a pod's host name is the first label of its DNS name
	thisHost := isLoopback(host) || err == nil && (strings.EqualFold(host, hostname) || strings.EqualFold(label, hostname))
	return slices.ContainsFunc(p.own, func(e endpoint) bool {
		return e.port == port && (named(e) || sameLoopback(e.host, host) || isWildcard(e.host) && thisHost)
	})
}

// sameLoopback reports whether two hosts may be one loopback interface. 127.0.0.1 and 127.0.0.2 are not:
// the nodes of a cluster on one machine can use them with the same port.
func sameLoopback(a, b string) bool {
	x, y := net.ParseIP(a).To4(), net.ParseIP(b).To4()
	return isLoopback(a) && isLoopback(b) && (x == nil || y == nil || x.Equal(y))
}

func isLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// Complete fills in what Listener.Advertise leaves open, as Kafka does: port 0 becomes the port of the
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
