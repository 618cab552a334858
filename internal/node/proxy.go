package node

import (
	"net/netip"
	"strings"

	"ottla/protocol/config"
	"ottla/protocol/listener"
)

const proxyPeersKey = "ottla.proxy.protocol.peers"

// readProxyPeers returns the load balancers that may send a PROXY header, by listener name.
func readProxyPeers(plan listener.Plan, properties map[string]string) (map[string][]netip.Prefix, error) {
	peers := map[string][]netip.Prefix{}
	for _, l := range plan.Listeners {
		value, _ := l.Lookup(properties)(proxyPeersKey)
		for entry := range strings.SplitSeq(value, ",") {
			if entry = strings.TrimSpace(entry); entry == "" {
				continue
			}
			addresses, ok := parseAddressRange(entry)
			if !ok {
				return nil, config.Refuse(proxyPeersKey, value, "listener %s: %q is neither an IP address nor a CIDR "+
					"range: write it like 10.0.0.5 or 10.0.0.0/24", l.Name, entry)
			}
			peers[l.Name] = append(peers[l.Name], addresses)
		}
	}
	return peers, nil
}

// parseAddressRange reads an IP address or a CIDR range. It refuses IPv4 in IPv6's notation, which no
// peer would match.
func parseAddressRange(text string) (netip.Prefix, bool) {
	addresses, err := netip.ParsePrefix(text)
	if ip, ipErr := netip.ParseAddr(text); ipErr == nil {
		addresses, err = ip.Prefix(ip.BitLen())
	}
	return addresses, err == nil && !addresses.Addr().Is4In6()
}
