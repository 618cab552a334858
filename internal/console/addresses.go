package console

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strconv"

	"ottla/protocol"
)

// Endpoint is the address at which one listener of a broker is reached.
type Endpoint struct {
	Listener, Protocol string
	Host               string // empty: whichever address of the node a client has connected to
	Port               int32
	// InterBroker marks the listener of the other nodes, on a broker that has another one for clients.
	InterBroker bool
}

// shownAddress is an Endpoint on a page.
type shownAddress struct {
	Endpoint
	Address string
}

// Addresses returns the addresses of a node's listeners, those for clients first. The console's own
// connections see only the address that nodes use, which is own. It stands in for a node that is no broker.
func (v view) Addresses(node int32, own string) (addresses []shownAddress) {
	if v.r.console.Endpoints != nil {
		for _, e := range v.r.console.Endpoints(protocol.BrokerID(node)) {
			host := cmp.Or(e.Host, (&url.URL{Host: v.r.http.Host}).Hostname())
			addresses = append(addresses, shownAddress{e, net.JoinHostPort(host, strconv.Itoa(int(e.Port)))})
		}
	}
	if len(addresses) == 0 && own != "" {
		return []shownAddress{{Address: own}}
	}
	return addresses
}

// ClientAddresses is Addresses without the inter-broker listener.
func (v view) ClientAddresses(node int32, own string) []shownAddress {
	return slices.DeleteFunc(v.Addresses(node, own), func(a shownAddress) bool { return a.InterBroker })
}
