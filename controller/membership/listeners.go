package membership

import (
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/config"
	"ottla/protocol/listener"
)

// placeholderHost is the host of a listener on all interfaces, until the node knows a better one.
const placeholderHost = "localhost"

// Route is how the node connects to other nodes.
type Route struct {
	listener.Route
	Secure client.SecureFunc // nil for PLAINTEXT
}

// Routes are the node's ways to other nodes.
type Routes struct {
	Quorum, InterBroker Route
	// SecretOptional lets the node rely on the routes' credentials. RedirectRequired says that those of
	// Quorum are not enough. See client.Options for both.
	SecretOptional, RedirectRequired bool
}

// ownEndpoint is one of the node's listeners, with the address that it registers.
type ownEndpoint struct {
	image.Endpoint
	controller bool
	boundHost  string
	boundPort  uint16
	advertised bool // the operator chose the address
	wildcard   bool // it listens on all interfaces and advertises nothing
}

// SetRoutes must be called before the node connects to others. The default is plaintext.
func (s *Self) SetRoutes(r Routes) { s.routes = r }

// AddListener adds a listener to register, at its advertised address or else at the bound one. A
// listener on all interfaces counts as localhost until another node reveals a better address. It
// replaces a listener of the same name.
func (s *Self) AddListener(l listener.Listener, bound net.Addr) error {
	host, port, err := SplitAddress(bound.String())
	e := ownEndpoint{controller: l.Controller, boundHost: host, boundPort: port, advertised: l.Advertise != ""}
	if e.advertised {
		host, port, err = SplitAddress(l.Advertise)
	} else if e.wildcard = host == "" || host == "::" || host == "0.0.0.0"; e.wildcard {
		host = placeholderHost
	}
	if err != nil {
		return err
	}
	e.Endpoint = image.Endpoint{Listener: l.Name, Host: host, Port: int32(port), SecurityProtocol: int16(l.Protocol)}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners = slices.DeleteFunc(s.listeners, func(old ownEndpoint) bool { return old.Listener == l.Name })
	s.listeners = append(s.listeners, e)
	return nil
}

// endpoints lists the listeners that keep accepts. The one called first leads the list, because nodes
// that know of only one listener dial the first endpoint of a registration.
func (s *Self) endpoints(first string, keep func(ownEndpoint) bool) (list []image.Endpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.listeners {
		switch {
		case !keep(e):
		case e.Listener == first:
			list = slices.Insert(list, 0, e.Endpoint)
		default:
			list = append(list, e.Endpoint)
		}
	}
	return list
}

// brokerEndpoints is what the node registers as a broker.
func (s *Self) brokerEndpoints() []image.Endpoint {
	return s.endpoints(s.routes.InterBroker.Name, func(e ownEndpoint) bool { return !e.controller })
}

// controllerEndpoints is what the node registers as a controller: its controller listeners, and the
// broker's too if the quorum meets on one of those.
func (s *Self) controllerEndpoints() []image.Endpoint {
	all := s.routes.Quorum.Name == s.routes.InterBroker.Name
	return s.endpoints(s.routes.Quorum.Name, func(e ownEndpoint) bool { return all || e.controller })
}

// Address is where other nodes find this one: as a controller if it is one, else as a broker.
func (s *Self) Address() (host string, port uint16) {
	list := s.endpoints(s.routes.Quorum.Name, func(ownEndpoint) bool { return true })
	if len(list) == 0 {
		return "", 0
	}
	return list[0].Host, uint16(list[0].Port)
}

// listenerAt returns the listener that has accepted a connection with the local address at.
func (s *Self) listenerAt(at net.Addr) (e ownEndpoint, found bool) {
	_, port, err := SplitAddress(at.String())
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.listeners {
		if err == nil && (e.boundPort == port || len(s.listeners) == 1) {
			return e, true
		}
	}
	return ownEndpoint{}, false
}

// learnHost takes the local end of a connection with another node of the cluster as the host of the
// listeners on all interfaces, if more nodes can reach it than the one that they have.
func (s *Self) learnHost(local net.Addr) {
	if local == nil {
		return
	}
	host, _, err := SplitAddress(local.String())
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.listeners {
		if e := &s.listeners[i]; err == nil && e.wildcard && isBetterHost(host, e.Host) {
			e.Host = host
			s.Wake()
		}
	}
}

// addressIsPlaceholder reports whether the node listens on all interfaces and has not yet learned
// which address other nodes can reach.
func (s *Self) addressIsPlaceholder() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.listeners, func(e ownEndpoint) bool { return e.wildcard && e.Host == placeholderHost })
}

// ExpectOnNetwork reports whether the cluster has other nodes that may look for this one elsewhere than on loopback.
// They do not if all nodes are registered there, and this one as placeholderHost, which a node on all interfaces
// gives up when it meets another. inQuorum says that the quorum has other members, registered or not.
func (p *Peers) ExpectOnNetwork(inQuorum bool) bool {
	img := p.localImage()
	if awaitsLost := img.Config(config.Broker, "")[config.LostNodes] != ""; awaitsLost || !p.showsOthers(img) {
		return awaitsLost || inQuorum
	}
	onNetwork := func(id protocol.BrokerID, endpoints []image.Endpoint) bool {
		return slices.ContainsFunc(endpoints, func(e image.Endpoint) bool {
			return e.Host != placeholderHost && (id == p.id || !net.ParseIP(e.Host).IsLoopback())
		})
	}
	return slices.ContainsFunc(img.Brokers(), func(b *image.Broker) bool { return onNetwork(b.ID, b.Endpoints) }) ||
		slices.ContainsFunc(img.Controllers(), func(c *image.Controller) bool { return onNetwork(c.ID, c.Endpoints) })
}

// isBetterHost reports whether more nodes can reach the IP address host than current.
func isBetterHost(host, current string) bool {
	return current == placeholderHost || net.ParseIP(current).IsLoopback() && !net.ParseIP(host).IsLoopback()
}

// BrokerAddress is where this node dials a broker, which must have an endpoint.
func (s *Self) BrokerAddress(b *image.Broker) string {
	return endpointAddress(pickEndpoint(b.Endpoints, s.routes.InterBroker.Route))
}

// pickEndpoint chooses the endpoint to dial from a list that is not empty: the one with the route's
// name, else the first with its protocol. If there is neither, the dial of the first endpoint fails
// and is logged. A node never changes its protocol to suit another.
func pickEndpoint(list []image.Endpoint, r listener.Route) image.Endpoint {
	speaks := func(e image.Endpoint) bool { return e.SecurityProtocol == int16(r.Protocol) }
	if i := slices.IndexFunc(list, func(e image.Endpoint) bool { return speaks(e) && e.Listener == r.Name }); i >= 0 {
		return list[i]
	}
	return list[max(0, slices.IndexFunc(list, speaks))]
}

// pickControllerEndpoint is pickEndpoint, except that plaintext controllers are dialed at their first
// endpoint whatever its name: their quorum may meet on the client listeners.
func pickControllerEndpoint(list []image.Endpoint, r listener.Route) image.Endpoint {
	if r.Protocol == listener.Plaintext && list[0].SecurityProtocol == int16(listener.Plaintext) {
		return list[0]
	}
	return pickEndpoint(list, r)
}

func endpointAddress(e image.Endpoint) string { return hostPort(e.Host, e.Port) }

func (s *Self) brokerListeners() (list []kmsg.BrokerRegistrationRequestListener) {
	for _, e := range s.brokerEndpoints() {
		list = append(list, kmsg.BrokerRegistrationRequestListener{
			Name: e.Listener, Host: e.Host, Port: uint16(e.Port), SecurityProtocol: e.SecurityProtocol,
		})
	}
	return list
}

func (s *Self) controllerListeners() (list []kmsg.ControllerRegistrationRequestListener) {
	for _, e := range s.controllerEndpoints() {
		list = append(list, kmsg.ControllerRegistrationRequestListener{
			Name: e.Listener, Host: e.Host, Port: uint16(e.Port), SecurityProtocol: e.SecurityProtocol,
		})
	}
	return list
}

// announcedAddress is where this node would dial the controller that sent a registration with listeners.
func (s *Self) announcedAddress(req *kmsg.ControllerRegistrationRequest) string {
	var list []image.Endpoint
	for _, l := range req.Listeners {
		list = append(list, image.Endpoint{
			Listener: l.Name, Host: l.Host, Port: int32(l.Port), SecurityProtocol: l.SecurityProtocol,
		})
	}
	return endpointAddress(pickControllerEndpoint(list, s.routes.Quorum.Route))
}
