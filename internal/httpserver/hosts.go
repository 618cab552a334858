package httpserver

import (
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// KnowsHost stops DNS rebinding, in which a foreign site points its own name at this node. No site
// can do that with an IP address or with localhost. In hosts, "*.a.com" stands for all names under a.com.
func KnowsHost(hosts []string, header string) bool {
	host := strings.ToLower(strings.TrimSuffix((&url.URL{Host: header}).Hostname(), "."))
	if _, err := netip.ParseAddr(host); err == nil || host == "localhost" {
		return true
	}
	return slices.ContainsFunc(hosts, func(known string) bool {
		known = strings.ToLower(known)
		return host == known || strings.HasPrefix(known, "*.") && strings.HasSuffix(host, known[1:])
	})
}

// IsLoopback reports whether only this host can reach a bound address.
func IsLoopback(a net.Addr) bool {
	address, ok := a.(*net.TCPAddr)
	return ok && address.IP.IsLoopback()
}
