package node

import (
	"context"
	"net"
	"slices"
	"strconv"

	"ottla/controller/image"
	"ottla/internal/console"
	"ottla/internal/feature"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/client"
	"ottla/protocol/listener"
	"ottla/protocol/peer"
)

// consoleCluster is console.Cluster. It reaches other nodes as this node does, and this node in
// memory, because a sole node may have neither a reachable address nor credentials for itself.
type consoleCluster struct {
	host      *feature.Host
	listeners []boundListener
}

// dialAfterChange is queue.Queues.Dial.
func (c consoleCluster) dialAfterChange(ctx context.Context, address string, user audit.Client) (net.Conn, error) {
	return c.Dial(ctx, address, console.Caller{Principal: user.Principal, Address: user.Address, AfterChange: true})
}

func (c consoleCluster) dialAs(ctx context.Context, address string, user audit.Client) (net.Conn, error) {
	return c.Dial(ctx, address, console.Caller{Principal: user.Principal, Address: user.Address})
}

// Seeds returns this node if it is a broker, and otherwise all brokers that are not known to be down.
func (c consoleCluster) Seeds() []string {
	if own, ok := c.host.Locate(c.host.ID); ok {
		return []string{own.Address}
	}
	return c.host.BrokerAddresses()
}

func (c consoleCluster) Dial(ctx context.Context, address string, as console.Caller) (net.Conn, error) {
	return c.dial(ctx, address, &peer.ActAs{Principal: as.Principal, Address: as.Address, CatchUp: as.AfterChange})
}

func (c consoleCluster) dialAsNode(ctx context.Context, address string) (net.Conn, error) {
	return c.dial(ctx, address, nil)
}

// dial keeps the node's rights if user is nil.
func (c consoleCluster) dial(ctx context.Context, address string, user *peer.ActAs) (net.Conn, error) {
	img := c.host.Image()
	if l, own := c.ownListener(img, address); own {
		near, far := net.Pipe()
		c.host.Server.ServeLocal(localConn{far, l.socket.Addr()}, l.Name)
		if user == nil {
			return near, nil
		}
		if err := client.ActAs(ctx, near, *user); err != nil {
			return nil, err
		}
		return near, nil
	}
	o := c.host.Self.BrokerConnection()
	if !slices.ContainsFunc(img.Brokers(), func(b *image.Broker) bool { return listenerAt(b.Endpoints, address) != "" }) {
		o = c.host.Self.Connection()
	}
	to := client.Target{Node: protocol.NoBroker, Address: address}
	if user == nil {
		return client.DialPlain(ctx, o, to)
	}
	return client.DialAs(ctx, o, to, *user)
}

// endpoints is console.Options.Endpoints. A broker registers its inter-broker listener first.
func (c consoleCluster) endpoints(id protocol.BrokerID) (endpoints []console.Endpoint) {
	img := c.host.Image()
	b := img.Broker(id)
	if b == nil {
		return nil
	}
	for i, e := range b.Endpoints {
		shown := console.Endpoint{Listener: e.Listener, Host: e.Host, Port: e.Port}
		shown.InterBroker = i == 0 && len(b.Endpoints) > 1
		if p := listener.Protocol(e.SecurityProtocol); p >= listener.Plaintext && p <= listener.SASLSSL {
			shown.Protocol = p.String()
		}
		if id == c.host.ID && len(img.Brokers()) == 1 && c.answersOnAnyAddress(e.Listener) {
			shown.Host = ""
		}
		endpoints = append(endpoints, shown)
	}
	if len(endpoints) > 1 {
		endpoints = append(endpoints[1:], endpoints[0])
	}
	return endpoints
}

// answersOnAnyAddress reports whether a listener is bound to all addresses and advertises none. A sole
// broker then gives each client the address that the client has connected to.
func (c consoleCluster) answersOnAnyAddress(name string) bool {
	return slices.ContainsFunc(c.listeners, func(l boundListener) bool {
		bound, isTCP := l.socket.Addr().(*net.TCPAddr)
		return l.Name == name && l.Advertise == "" && isTCP && bound.IP.IsUnspecified()
	})
}

// ownListener finds the listener of this node that is registered with address, or bound to it.
func (c consoleCluster) ownListener(img *image.Image, address string) (boundListener, bool) {
	var endpoints []image.Endpoint
	if b := img.Broker(c.host.ID); b != nil {
		endpoints = append(endpoints, b.Endpoints...)
	}
	if controller := img.Controller(c.host.ID); controller != nil {
		endpoints = append(endpoints, controller.Endpoints...)
	}
	name := listenerAt(endpoints, address)
	for _, l := range c.listeners {
		if l.Name == name || name == "" && l.socket.Addr().String() == address {
			return l, true
		}
	}
	return boundListener{}, false
}

// listenerAt returns the name of the endpoint with this address, or "".
func listenerAt(endpoints []image.Endpoint, address string) string {
	for _, e := range endpoints {
		if net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) == address {
			return e.Listener
		}
	}
	return ""
}

// localConn has the address of a listener, which a sole broker gives to its clients as its own.
type localConn struct {
	net.Conn
	address net.Addr
}

func (c localConn) LocalAddr() net.Addr { return c.address }
