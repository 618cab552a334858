package listener

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"ottla/protocol/config"
)

// DefaultAddress is where a node listens that is open to the network, and is told no address.
const DefaultAddress = ":9092"

// Options is what decides a node's listeners.
type Options struct {
	Properties map[string]string
	// Listen and Advertise are HOST:PORT from flags. If set, they override the properties.
	Listen, Advertise string
	// Broker and Controller are the node's roles.
	Broker, Controller bool
	// Quorum is the controllers' addresses according to the properties.
	Quorum []string
	// Voter is the node's own address in controller.quorum.voters, if it has one.
	Voter string
	// Joins says that a flag tells the node to join other nodes.
	Joins bool
}

// Resolve checks the listener settings and chooses the node's listeners. Like Kafka it refuses
// malformed settings and those that contradict one another. Unlike Kafka it requires none of them.
func Resolve(o Options) (Plan, error) {
	s, err := parseSettings(o.Properties)
	if err != nil {
		return Plan{}, err
	}
	r := resolver{settings: s, Options: o, plan: Plan{Controllers: s.names(controllersKey)}}
	var listenErr, advertiseErr error
	r.listeners, listenErr = s.endpoints(listenersKey, o.Listen != "")
	r.advertised, advertiseErr = s.endpoints(advertisedKey, o.Advertise != "")
	if err := errors.Join(listenErr, advertiseErr, checkFlags(o)); err != nil {
		return Plan{}, err
	}
	for _, step := range []func() error{
		r.chooseListeners, r.checkNothingIsLeftOpen, r.chooseAdvertised, r.chooseInterBroker, r.checkEarlyStart,
	} {
		if err := step(); err != nil {
			return Plan{}, err
		}
	}
	r.chooseQuorum()
	r.deriveAdvertised()
	r.collectOwn()
	return r.plan, nil
}

// resolver holds what the steps of Resolve share.
type resolver struct {
	settings
	Options
	listeners, advertised []endpoint
	plan                  Plan
}

// named reports whether the setting listeners decides what is opened.
func (r *resolver) named() bool { return r.Listen == "" && len(r.listeners) > 0 }

// find returns the opened listener with a name, or nil.
func (r *resolver) find(name string) *Listener {
	if i := slices.IndexFunc(r.plan.Listeners, func(l Listener) bool { return l.Name == name }); i >= 0 {
		return &r.plan.Listeners[i]
	}
	return nil
}

// brokerListeners is the opened listeners that answer as a broker.
func (r *resolver) brokerListeners() []Listener {
	return slices.DeleteFunc(slices.Clone(r.plan.Listeners), func(l Listener) bool { return l.Controller })
}

func (r *resolver) open(name, address string) {
	r.plan.Listeners = append(r.plan.Listeners,
		Listener{Route: r.route(name), Listen: address, Controller: !r.Broker || r.isController(name)})
}

func (r *resolver) unused(key string, e endpoint) {
	r.plan.Unused = append(r.plan.Unused, key+" "+e.name+"://"+e.address())
}

func (r *resolver) chooseListeners() error {
	if !r.named() {
		return r.chooseSingleListener()
	}
	if err := errors.Join(r.checkPorts(), r.checkControllerNames()); err != nil {
		return err
	}
	for _, e := range r.listeners {
		switch {
		case r.isController(e.name):
		case e.name == "CONTROLLER" && len(r.plan.Controllers) == 0 && len(r.listeners) > 1:
			return r.refuse(listenersKey, "CONTROLLER would be a listener for clients: set "+controllersKey)
		case !r.Broker && len(r.listeners) > 1:
			return r.refuse(listenersKey, "%s is not in "+controllersKey+", but process.roles has no broker", e.name)
		default:
			r.open(e.name, e.address())
		}
	}
	if r.Broker && len(r.plan.Listeners) == 0 {
		return r.refuse(listenersKey, "no listener for clients: all of these are in "+controllersKey)
	}
	return r.openControllerListeners()
}

// openControllerListeners adds the controller listeners that are not open yet, in the order of
// controller.listener.names.
func (r *resolver) openControllerListeners() error {
	for _, name := range r.plan.Controllers {
		i := slices.IndexFunc(r.listeners, func(e endpoint) bool { return e.name == name })
		if i < 0 || r.find(name) != nil {
			continue
		}
		e := r.listeners[i]
		shared := slices.IndexFunc(r.plan.Listeners, func(l Listener) bool { return l.Listen == e.address() })
		switch {
		case r.protocol(name) == "" && (!r.Broker || r.anySecured()):
			return r.refuseUnmapped(listenersKey, name)
		case shared < 0 || e.port == 0:
			r.open(name, e.address())
		case r.plan.Listeners[shared].Protocol != r.route(name).Protocol:
			return r.insecure(listenersKey, "listeners %s and %s share an address", r.plan.Listeners[shared].Name, name)
		}
	}
	return nil
}

// anySecured reports whether any name in listeners has a protocol other than PLAINTEXT.
func (r *resolver) anySecured() bool {
	return slices.ContainsFunc(r.names(listenersKey), r.isSecured)
}

// chooseSingleListener opens --listen, or the default address. The flag replaces the addresses in
// listeners, never their protocol. A controller listener stays if the quorum needs it.
func (r *resolver) chooseSingleListener() error {
	names := slices.DeleteFunc(r.names(listenersKey), func(name string) bool { return r.Broker && r.isController(name) })
	if len(names) == 0 && !r.Broker && len(r.plan.Controllers) > 0 && r.protocol(r.plan.Controllers[0]) != "" {
		names = r.plan.Controllers[:1]
	}
	name := plaintext
	switch {
	case len(names) == 1:
		name = names[0]
	case slices.ContainsFunc(names, r.isSecured):
		return r.insecure(listenersKey, "--listen would replace several listeners with a plaintext one: remove the flag")
	case len(names) > 1 && r.isSecured(plaintext):
		name = names[0]
	}
	r.open(name, cmp.Or(r.Listen, DefaultAddress))
	if r.Broker && r.Controller && (r.anySecured() || r.quorumNamesControllerPort()) {
		return r.openControllerListeners()
	}
	return nil
}

// quorumNamesControllerPort reports whether the quorum settings name other nodes, and the port of one
// of this node's controller listeners.
func (r *resolver) quorumNamesControllerPort() bool {
	own := Plan{own: slices.Concat(r.listeners, r.advertised)}
	single := r.Voter != "" && len(r.Quorum) == 1
	if r.Joins || single || !slices.ContainsFunc(r.Quorum, func(address string) bool { return !own.IsOwn(address) }) {
		return false
	}
	return slices.ContainsFunc(r.Quorum, func(address string) bool {
		_, port, _ := config.ParseAddress(address) // the caller has parsed it
		return slices.ContainsFunc(own.own, func(e endpoint) bool { return e.port == port && r.isController(e.name) })
	})
}

func (r *resolver) chooseAdvertised() error {
	first := &r.plan.Listeners[0]
	if r.Advertise != "" {
		first.Advertise = r.Advertise
	} else if err := r.checkAdvertised(); err != nil {
		return err
	}
	for _, e := range r.advertised {
		if l := r.find(e.name); l != nil && l.Advertise == "" && e.host != "0.0.0.0" {
			l.Advertise = e.address()
		}
	}
	if r.Advertise != "" {
		return nil
	}
	if others := r.advertisedUnderAnotherName(); first.Advertise == "" && len(others) > 1 {
		return r.refuse(advertisedKey, "listeners has one listener for %s and %s: set listeners too",
			others[0].name, others[1].name)
	} else if first.Advertise == "" && len(others) == 1 {
		first.Advertise = others[0].address()
	}
	for _, e := range r.advertised {
		if !slices.ContainsFunc(r.plan.Listeners, func(l Listener) bool { return l.Advertise == e.address() }) {
			r.unused(advertisedKey, e)
		}
	}
	return nil
}

func (r *resolver) checkAdvertised() error {
	forClients := false
	for _, e := range r.advertised {
		if e.host == "0.0.0.0" {
			return r.refuse(advertisedKey, "clients cannot connect to 0.0.0.0: advertise a routable address or a host name")
		}
		if r.Broker && r.named() && r.find(e.name) == nil && !r.isController(e.name) {
			return r.refuse(advertisedKey, "listener %s is not in listeners", e.name)
		}
		forClients = forClients || !r.isController(e.name)
	}
	if r.Broker && len(r.advertised) > 0 && !forClients {
		return r.refuse(advertisedKey, "no listener for clients: all of these are in "+controllersKey)
	}
	return nil
}

// advertisedUnderAnotherName is the plaintext entries that may stand for the first listener although
// their name differs. Kafka lets the file of a controller keep the brokers' entries, and ignores them.
func (r *resolver) advertisedUnderAnotherName() []endpoint {
	first := r.plan.Listeners[0]
	_, port, _ := config.ParseAddress(first.Listen) // without a numeric port, no entry matches by port
	for _, matches := range []func(endpoint) bool{
		func(e endpoint) bool { return r.isController(e.name) != r.Broker && (!r.Broker || !r.named()) },
		func(e endpoint) bool { return !r.Broker && (!r.named() || e.port == port) },
	} {
		found := slices.DeleteFunc(slices.Clone(r.advertised), func(e endpoint) bool {
			return !matches(e) || r.find(e.name) != nil || r.route(e.name).Protocol != first.Protocol
		})
		if len(found) > 0 {
			return found
		}
	}
	return nil
}

func (r *resolver) chooseInterBroker() error {
	name, protocol := strings.ToUpper(r.properties[interBrokerKey]), r.properties[interProtocolKey]
	switch {
	case name == "":
		return r.chooseInterBrokerByProtocol(protocol)
	case r.isController(name):
		return r.refuse(interBrokerKey, "this is a controller listener: name one of the broker's listeners")
	case r.Broker && r.named() && r.find(name) == nil:
		return r.refuse(interBrokerKey, "no such listener in listeners")
	case r.protocol(name) == "":
		return r.refuseUnmapped(interBrokerKey, name)
	case protocol != "" && protocol != r.protocol(name):
		return r.insecure(interProtocolKey, "the inter-broker listener %s uses %s: set only one of the two settings",
			name, r.protocol(name))
	case r.find(name) != nil || !r.Broker:
		r.plan.InterBroker = r.route(name)
	case r.protocol(name) != r.plan.Listeners[0].Protocol.String():
		return r.insecure(interBrokerKey, "listener %s uses %s, but is not in listeners", name, r.protocol(name))
	default:
		r.plan.InterBroker = r.plan.Listeners[0].Route
	}
	return nil
}

// chooseInterBrokerByProtocol takes the listener that is named after the protocol, as Kafka does, or
// else the only one that can be meant.
func (r *resolver) chooseInterBrokerByProtocol(protocol string) error {
	candidates := slices.DeleteFunc(r.brokerListeners(), func(l Listener) bool {
		return protocol != "" && l.Protocol.String() != protocol
	})
	i := slices.IndexFunc(candidates, func(l Listener) bool { return l.Name == cmp.Or(protocol, plaintext) })
	switch {
	case !r.Broker:
	case i >= 0 || len(candidates) == 1:
		r.plan.InterBroker = candidates[max(i, 0)].Route
	case len(candidates) == 0:
		return r.insecure(interProtocolKey, "no listener in listeners uses this protocol")
	default:
		return r.refuse(listenersKey, "brokers could use either %s or %s between them: set "+interBrokerKey,
			candidates[0].Name, candidates[1].Name)
	}
	return nil
}

// chooseQuorum takes the first of controller.listener.names, as Kafka does.
//
// A node with one plaintext listener for clients and a plaintext controller listener is an exception
// unless its quorum settings name the controller port. Its cluster may meet on the client listeners,
// and the controller listener may be advertised as localhost, as in Kafka's sample file.
func (r *resolver) chooseQuorum() {
	p := &r.plan
	i := slices.IndexFunc(p.Listeners, func(l Listener) bool { return l.Controller })
	switch {
	case !r.Broker:
		p.Quorum, p.InterBroker = p.Listeners[0].Route, p.Listeners[0].Route
	case !r.Controller && len(p.Controllers) > 0 && (r.protocol(p.Controllers[0]) != "" || !p.Secured()):
		p.Quorum = r.route(p.Controllers[0])
	case i < 0:
		p.Quorum = p.InterBroker
	case i > 1 || p.Secured() || r.quorumNamesControllerPort():
		p.Quorum = p.Listeners[i].Route
	default:
		p.Quorum = p.InterBroker
		for ; i < len(p.Listeners); i++ {
			p.Listeners[i].Optional = true
		}
	}
}

// deriveAdvertised completes the advertised addresses. Kafka's nodes dial a fixed voter at its address
// in controller.quorum.voters. A TLS listener needs a name that its certificate can have, so it
// advertises its configured host, and not the IP address that it is bound to.
func (r *resolver) deriveAdvertised() {
	for i := range r.plan.Listeners {
		l := &r.plan.Listeners[i]
		host, port, err := config.ParseAddress(l.Listen)
		if err != nil {
			continue // binding reports it
		}
		voterHost, voterPort, err := config.ParseAddress(r.Voter)
		advertisedHost, _, _ := config.ParseAddress(l.Advertise) // empty if there is none
		isVoter := err == nil && voterPort == port && l.Controller && l.Route == r.plan.Quorum && !r.Joins &&
			(i > 0 || r.Advertise == "")
		switch {
		case isVoter && l.Advertise == "" && (l.Protocol.TLS() || !isLoopback(voterHost)),
			isVoter && isLoopback(advertisedHost) && !isLoopback(voterHost):
			l.Advertise = r.Voter
		case l.Advertise == "" && l.Protocol.TLS() && isWildcard(host):
			l.Advertise = endpoint{port: port}.address()
		case l.Advertise == "" && l.Protocol.TLS():
			l.Advertise = l.Listen
		}
	}
}
