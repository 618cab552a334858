package push

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync"
	"time"

	"ottla/internal/meta/endpoint"
)

const (
	checkTimeout = 2 * time.Second
	dialTimeout  = 10 * time.Second
	// addressTimeout is the time for an address of a host that has further ones.
	addressTimeout = 2 * time.Second
	// idleTimeout is below the 5 s of Node and uvicorn. A request fails if the server closes its connection just then.
	idleTimeout            = 4 * time.Second
	maxIdleConnections     = 256
	maxResponseHeaderBytes = 32 << 10
)

var errRefused = errors.New("ottla.push.allow does not allow")

// Network resolves names and dials addresses, as net.Resolver.LookupNetIP and net.Dialer.DialContext do.
type Network struct {
	Resolve func(ctx context.Context, network, host string) ([]netip.Addr, error)
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
}

// guard dials only what a list allows. The dialler never gets a name, which could resolve to something else.
type guard struct {
	Network
	allow endpoint.AllowList
}

// check returns an error only if the list refuses a URL. A listed name that does not resolve fails its requests.
func (g guard) check(ctx context.Context, u *url.URL) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if _, err := g.allowed(ctx, net.JoinHostPort(u.Hostname(), endpoint.Port(u))); errors.Is(err, errRefused) {
		return err
	}
	return nil
}

// allowed returns at least one address for HOST:PORT, or an error.
func (g guard) allowed(ctx context.Context, destination string) (allowed []netip.AddrPort, _ error) {
	host, portText, splitErr := net.SplitHostPort(destination)
	port, portErr := endpoint.ParsePort(portText)
	refusal := fmt.Errorf("%w %s", errRefused, destination)
	if splitErr != nil || portErr != nil || !g.allow.MayAllow(host, port) {
		return nil, refusal
	}
	literal, err := netip.ParseAddr(host)
	addresses := []netip.Addr{literal}
	if err != nil {
		addresses, err = g.Resolve(ctx, "ip", host)
		switch {
		case err != nil && g.allow.Names(host, port):
			return nil, err
		case len(addresses) == 0:
			return nil, fmt.Errorf("%w, whose name does not resolve", refusal)
		}
		refusal = fmt.Errorf("%w at its address %s", refusal, addresses[0].Unmap())
	}
	for _, a := range addresses {
		if g.allow.Allows(host, netip.AddrPortFrom(a, port)) {
			allowed = append(allowed, netip.AddrPortFrom(a.Unmap(), port))
		}
	}
	if len(allowed) == 0 {
		return nil, refusal
	}
	return allowed, nil
}

func (g guard) dial(ctx context.Context, network, destination string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	addresses, firstErr := g.allowed(ctx, destination)
	for i, a := range addresses {
		timeout := addressTimeout
		if i == len(addresses)-1 {
			timeout = dialTimeout
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		conn, err := g.Dial(ctx, network, a.String())
		if cancel(); err == nil {
			return conn, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return nil, firstErr
}

// transports keeps the connections that were dialled under one allow list, and drops them with that list.
type transports struct {
	mu      sync.Mutex
	list    string
	current *http.Transport
}

// get returns a transport that speaks HTTP/1.1 and uses no proxy. list is the text of g's list.
func (t *transports) get(list string, g guard) *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current != nil {
		if t.list == list {
			return t.current
		}
		t.current.CloseIdleConnections()
	}
	t.list, t.current = list, &http.Transport{
		DialContext: g.dial, TLSHandshakeTimeout: dialTimeout,
		DisableCompression: true, MaxResponseHeaderBytes: maxResponseHeaderBytes,
		IdleConnTimeout: idleTimeout, MaxIdleConns: maxIdleConnections, MaxIdleConnsPerHost: maxIdleConnections,
	}
	return t.current
}

func (t *transports) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current != nil {
		t.current.CloseIdleConnections()
	}
}
