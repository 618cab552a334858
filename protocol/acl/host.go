package acl

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"ottla/internal/base/lazy"
)

// HostRange returns the addresses that an entry's host stands for: one address, or a CIDR range
// (KIP-1276). The result is not valid, and so contains no address, for anything else. That includes
// Wildcard, and host names, which Kafka stores but never resolves.
func HostRange(host string) netip.Prefix {
	if strings.Contains(host, "/") {
		addresses, _ := parseCIDR(host) // Validate reports the error
		return addresses
	}
	address, err := netip.ParseAddr(host)
	if err != nil {
		return netip.Prefix{}
	}
	address = address.Unmap()
	return netip.PrefixFrom(address, address.BitLen())
}

// ipv4CIDR allows leading zeros, as Kafka does and netip does not.
var ipv4CIDR = lazy.Regexp(`^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})/(\d{1,2})$`)

// parseCIDR parses a range. The bits after the prefix may be set. The errors have Kafka's words.
func parseCIDR(s string) (netip.Prefix, error) {
	if strings.Contains(s, ":") {
		return parseIPv6CIDR(s)
	}
	fields := ipv4CIDR().FindStringSubmatch(s)
	if fields == nil {
		return netip.Prefix{}, parseError("Could not parse [" + s + "]")
	}
	var numbers [5]byte
	for i, highest := range []int{255, 255, 255, 255, 32} {
		n, _ := strconv.Atoi(fields[i+1]) // at most three digits
		if n > highest {
			return netip.Prefix{}, parseError(fmt.Sprintf("Value [%d] not in range [0,%d]", n, highest))
		}
		numbers[i] = byte(n)
	}
	return netip.PrefixFrom(netip.AddrFrom4([4]byte(numbers[:4])), int(numbers[4])), nil
}

func parseIPv6CIDR(s string) (netip.Prefix, error) {
	fail := func(text, cause string) (netip.Prefix, error) {
		return netip.Prefix{}, parseError("Could not parse [" + text + "]" + cause)
	}
	host, length, _ := strings.Cut(s, "/")
	bits, err := strconv.Atoi(length)
	if err != nil {
		return fail(s, " - invalid prefix length")
	}
	if bits < 0 || bits > 128 {
		return fail(s, " - prefix length must be between 0 and 128")
	}
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	}
	address, err := netip.ParseAddr(host)
	if err != nil {
		return fail(host, "")
	}
	if address.Is4In6() {
		return fail(host, " - not an IPv6 address")
	}
	return netip.PrefixFrom(address, bits), nil
}

// parseError is a part of a message for the client.
type parseError string

func (e parseError) Error() string { return string(e) }
