package endpoint

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
)

// AllowList is a parsed ottla.push.allow or ottla.mirror.allow. The empty list allows nothing.
type AllowList []entry

// entry has either a name or a range.
type entry struct {
	name      string // "*.example.com" stands for all subdomains
	addresses netip.Prefix
	port      uint16 // 0 is any
}

// ParseAllowList parses entries that are separated by commas.
func ParseAllowList(text string) (list AllowList, err error) {
	for field := range strings.SplitSeq(text, ",") {
		if field = strings.TrimSpace(field); field == "" {
			continue
		}
		e, err := parseEntry(field)
		if err != nil {
			return nil, fmt.Errorf("entry %q: %w", field, err)
		}
		list = append(list, e)
	}
	return list, nil
}

func parseEntry(text string) (e entry, _ error) {
	if strings.Contains(text, "://") {
		return e, errors.New("list the host, not a URL")
	}
	if host, port, err := net.SplitHostPort(text); err == nil {
		if e.port, err = ParsePort(port); err != nil {
			return e, err
		}
		text = host
	}
	if a, err := netip.ParseAddr(text); err == nil && a.Zone() == "" {
		e.addresses = netip.PrefixFrom(a, a.BitLen())
	} else if p, err := netip.ParsePrefix(text); err == nil {
		e.addresses = p
	} else if e.name = canonical(text); !isName(strings.TrimPrefix(e.name, "*.")) {
		return e, errors.New("it must be an IP address without a zone, a CIDR range or a host name, with an optional port")
	}
	if e.addresses.Addr().Is4In6() {
		return e, errors.New("write an IPv4-mapped address as IPv4")
	}
	return e, nil
}

func (e entry) hasPort(port uint16) bool { return e.port == 0 || e.port == port }

func (e entry) names(host string) bool {
	if suffix, wild := strings.CutPrefix(e.name, "*"); wild {
		return strings.HasSuffix(canonical(host), suffix)
	}
	return e.name != "" && e.name == canonical(host)
}

// Names reports whether the list has a host by its name.
func (l AllowList) Names(host string, port uint16) bool {
	return slices.ContainsFunc(l, func(e entry) bool { return e.hasPort(port) && e.names(host) })
}

// Lists reports whether the list has a HOST:PORT as it is written: a name by its name, whatever that resolves to, and
// an IP address by the rule of Allows.
func (l AllowList) Lists(address string) bool {
	if to, err := netip.ParseAddrPort(address); err == nil {
		return l.Allows("", to)
	}
	host, portText, splitErr := net.SplitHostPort(address)
	port, portErr := ParsePort(portText)
	return splitErr == nil && portErr == nil && l.Names(host, port)
}

// MayAllow reports whether some address of a host name could be allowed, so that it is worth resolving.
func (l AllowList) MayAllow(host string, port uint16) bool {
	return slices.ContainsFunc(l, func(e entry) bool { return e.hasPort(port) && (e.name == "" || e.names(host)) })
}

// Allows reports whether an address of host may be dialled. An address that is not public needs an entry that
// lies within its range: neither a name nor a wider range such as 0.0.0.0/0 allows it.
func (l AllowList) Allows(host string, to netip.AddrPort) bool {
	a := to.Addr().Unmap()
	if !a.IsValid() || to.Addr().Zone() != "" || a.IsUnspecified() || a.IsMulticast() {
		return false
	}
	minBits := nonPublicBits(a)
	return slices.ContainsFunc(l, func(e entry) bool {
		inRange := e.addresses.Contains(a) && e.addresses.Bits() >= minBits
		return e.hasPort(to.Port()) && (inRange || minBits == 0 && e.names(host))
	})
}

// nonPublicBits returns the prefix length of the non-public range that has a, or 0 if a is public.
func nonPublicBits(a netip.Addr) int {
	for _, p := range nonPublic() {
		if p.Contains(a) {
			return p.Bits()
		}
	}
	return 0
}

// nonPublic has a narrower range before a wider one that contains it.
var nonPublic = sync.OnceValue(func() (ranges []netip.Prefix) {
	for _, text := range []string{
		"127.0.0.0/8", "::1/128", // loopback
		"100.100.100.200/32", "fd00:ec2::/32", "fd20:ce::254/128", // the metadata of Alibaba, AWS and Google
		"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7", // private
		"169.254.0.0/16", "fe80::/10", "168.63.129.16/32", // link-local, and Azure's host agent
		"64:ff9b::/32", "2001::/32", "2002::/16", // NAT64, Teredo and 6to4, which embed any IPv4 address
		"0.0.0.0/8", "192.0.0.0/24", "198.18.0.0/15", "240.0.0.0/4", "::/3", "4000::/2", "8000::/1", // reserved
	} {
		ranges = append(ranges, netip.MustParsePrefix(text))
	}
	return ranges
})
