package httpserver

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
)

// Hosts stops DNS rebinding, in which a foreign site points its own name at this node. No site can do that with an
// IP address or with localhost, which are all that the zero value knows.
type Hosts struct{ known atomic.Pointer[knownHosts] }

type knownHosts struct {
	names   []string
	private bool
}

// Containers reach their host's loopback under hostAliases. No site can register those, or any of privateDomains.
var (
	hostAliases    = []string{"host.docker.internal", "host.containers.internal"}
	privateDomains = []string{"*.svc", "*.local", "*.internal"}
)

// Set replaces the node's names, in which "*.a.com" stands for all names under a.com, and "*" for all names. private
// adds those that services have in Compose and Kubernetes: names without a dot, and privateDomains.
func (h *Hosts) Set(names []string, private bool) {
	names = slices.Concat(names, hostAliases)
	if private {
		names = append(names, privateDomains...)
	}
	h.known.Store(&knownHosts{names, private})
}

// Knows reports whether a request's Host header names this node.
func (h *Hosts) Knows(r *http.Request) bool {
	host := strings.ToLower(strings.TrimSuffix((&url.URL{Host: r.Host}).Hostname(), "."))
	if _, err := netip.ParseAddr(host); err == nil || host == "localhost" {
		return true
	}
	known := h.known.Load()
	if known == nil {
		return false
	}
	return known.private && !strings.Contains(host, ".") || slices.ContainsFunc(known.names, func(name string) bool {
		name = strings.ToLower(name)
		return name == host || name == "*" || strings.HasPrefix(name, "*.") && strings.HasSuffix(host, name[1:])
	})
}

// Admit reports whether a request may reach a route with the policy p, and otherwise answers it. Under a foreign name
// it admits only what a page cannot do: log in, or send another method than GET or HEAD without an Origin.
func (h *Hosts) Admit(w http.ResponseWriter, r *http.Request, p Policy) bool {
	mayBePage := r.Method == http.MethodGet || r.Method == http.MethodHead || r.Header.Get("Origin") != ""
	if p.Guard != nil || p.Chosen && !mayBePage || h.Knows(r) {
		return true
	}
	w.Header().Set("Connection", "close") // so that the server does not wait for the body
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusMisdirectedRequest)
	// Clients of the registry, the REST API and the SQS API show the message of such an object.
	_ = json.NewEncoder(w).Encode(map[string]any{ // fails only if the client has gone
		"error_code": http.StatusMisdirectedRequest,
		"message": fmt.Sprintf("This node does not answer under the host name %.255s. Use its IP address, or add the "+
			"name to ottla.console.hosts.", (&url.URL{Host: r.Host}).Hostname()),
	})
	return false
}

// IsLoopback reports whether only this host can reach a bound address.
func IsLoopback(a net.Addr) bool {
	address, ok := a.(*net.TCPAddr)
	return ok && address.IP.IsLoopback()
}
