package listener

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"ottla/protocol/config"
)

// DefaultAddress is where a node listens that is told nothing else.
const DefaultAddress = ":9092"

// Options is what decides a node's addresses.
type Options struct {
	Properties map[string]string
	// Listen and Advertise are HOST:PORT from flags. If set, they override the properties.
	Listen, Advertise string
	// Broker and Controller are the node's roles.
	Broker, Controller bool
	// Quorum is the controllers' addresses according to the properties.
	Quorum []string
	// Joins says that the node is told to join other nodes.
	Joins bool
}

// Plan is a node's addresses.
type Plan struct {
	// Listen is HOST:PORT of the one listener that the node opens.
	Listen string
	// Advertise is HOST:PORT for clients, or empty if there is none. Its host may be empty and its
	// port 0 until it has passed Complete.
	Advertise string
	// Unused is the entries of the properties that are accepted but neither opened nor advertised,
	// such as "listeners CONTROLLER://:9093". It omits the settings that flags override.
	Unused []string

	own      []endpoint // every address that the settings give the node, opened or not
	unopened []endpoint // controller listeners
}

// Resolve checks the listener settings and chooses the node's addresses. Like Kafka it refuses
// malformed settings and those that contradict one another. Unlike Kafka it requires none of them.
// The caller runs CheckSecurity first.
func Resolve(o Options) (Plan, error) {
	s, err := parseSettings(o.Properties)
	if err != nil {
		return Plan{}, err
	}
	r := resolver{settings: s, Options: o}
	var listenErr, advertiseErr error
	r.listeners, listenErr = s.endpoints(listenersKey, o.Listen != "")
	r.advertised, advertiseErr = s.endpoints(advertisedKey, o.Advertise != "")
	if err := errors.Join(listenErr, advertiseErr, checkFlags(o)); err != nil {
		return Plan{}, err
	}
	for _, step := range []func() error{r.chooseListener, r.chooseAdvertised, r.checkInterBroker, r.checkEarlyStart} {
		if err := step(); err != nil {
			return Plan{}, err
		}
	}
	r.collectOwn()
	return r.plan, nil
}

// resolver holds what the steps of Resolve share.
type resolver struct {
	settings
	Options
	listeners, advertised []endpoint
	served                string // the name of the opened listener; empty unless listeners decides it
	plan                  Plan
}

func checkFlags(o Options) error {
	if _, _, err := net.SplitHostPort(cmp.Or(o.Listen, DefaultAddress)); err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	if o.Advertise == "" {
		return nil
	}
	host, port, err := config.ParseAddress(o.Advertise)
	if err == nil {
		_, _, err = net.SplitHostPort(o.Advertise) // a flag needs the brackets around an IPv6 address
	}
	switch {
	case err != nil:
	case host == "" || port == 0:
		err = errors.New("no host, or port 0: clients could not connect to it")
	default:
		return nil
	}
	return fmt.Errorf("advertised address %s: %w", config.Mask(o.Advertise), err)
}

// candidates is the endpoints that the node could serve: a broker serves no controller listener.
func (r *resolver) candidates(endpoints []endpoint) []endpoint {
	return slices.DeleteFunc(slices.Clone(endpoints), func(e endpoint) bool { return r.Broker && r.isController(e.name) })
}

// only returns the single candidate of a setting.
func (r *resolver) only(key string, candidates []endpoint) (endpoint, error) {
	switch len(candidates) {
	case 0:
		return endpoint{}, r.refuse(key, "no listener for clients: all of these are in "+controllersKey)
	case 1:
		return candidates[0], nil
	}
	return endpoint{}, r.refuse(key, "this version serves one listener for clients: keep either %s or %s",
		candidates[0].name, candidates[1].name)
}

func (r *resolver) chooseListener() error {
	if r.Listen != "" || len(r.listeners) == 0 {
		r.plan.Listen = cmp.Or(r.Listen, DefaultAddress)
		return nil
	}
	if err := errors.Join(r.checkPorts(), r.checkControllerNames()); err != nil {
		return err
	}
	served, err := r.only(listenersKey, r.candidates(r.listeners))
	if err != nil {
		return err
	}
	if r.protocol(served.name) == "" {
		return r.refuseUnmapped(listenersKey, served.name)
	}
	r.served, r.plan.Listen = served.name, served.address()
	for _, e := range r.listeners {
		if e.address() != served.address() {
			r.unused(listenersKey, e)
		}
	}
	return nil
}

func (r *resolver) unused(key string, e endpoint) {
	r.plan.Unused = append(r.plan.Unused, key+" "+e.name+"://"+e.address())
}

// checkPorts refuses two listeners on one port, unless one is IPv4 and the other IPv6.
func (r *resolver) checkPorts() error {
	for i, a := range r.listeners {
		for _, b := range r.listeners[:i] {
			if a.port != b.port || a.port == 0 || differInFamily(a.host, b.host) {
				continue
			}
			// The nodes of an ottla cluster meet where clients connect, and its files may say so.
			if a.host == b.host && (len(r.Quorum) > 1 || r.Joins) && r.isController(a.name) != r.isController(b.name) {
				continue
			}
			return r.refuse(listenersKey, "listeners %s and %s share port %d: each needs its own", b.name, a.name, a.port)
		}
	}
	return nil
}

func differInFamily(a, b string) bool {
	x, y := net.ParseIP(a), net.ParseIP(b)
	return x != nil && y != nil && (x.To4() == nil) != (y.To4() == nil)
}

// checkControllerNames holds controller.listener.names against listeners and the node's roles.
func (r *resolver) checkControllerNames() error {
	for _, written := range r.list(controllersKey) {
		name := strings.ToUpper(written)
		if !slices.Contains(r.names(listenersKey), name) {
			continue
		}
		if !r.Controller {
			return r.refuse(listenersKey, "%s is a controller listener, but process.roles has no controller", name)
		}
		// Kafka wants upper case here. Another spelling passes if listeners has the same.
		if written != name && !strings.Contains(r.properties[listenersKey], written+"://") {
			return r.refuse(controllersKey, "write %s in upper case", written)
		}
	}
	return nil
}

func (r *resolver) chooseAdvertised() error {
	if r.Advertise != "" || len(r.advertised) == 0 {
		r.plan.Advertise = r.Advertise
		return nil
	}
	for _, e := range r.advertised {
		if e.host == "0.0.0.0" {
			return r.refuse(advertisedKey, "clients cannot connect to 0.0.0.0: advertise a routable address or a host name")
		}
		if r.Broker && r.served != "" && e.name != r.served && !r.isController(e.name) {
			return r.refuse(advertisedKey, "listener %s is not in listeners, which has %s for clients", e.name, r.served)
		}
	}
	candidates := r.candidates(r.advertised)
	if !r.Broker {
		candidates = r.advertisedByController()
	}
	var chosen endpoint
	if r.Broker || len(candidates) > 0 {
		var err error
		if chosen, err = r.only(advertisedKey, candidates); err != nil {
			return err
		}
		r.plan.Advertise = chosen.address()
	}
	for _, e := range r.advertised {
		if e.address() != chosen.address() {
			r.unused(advertisedKey, e)
		}
	}
	return nil
}

// advertisedByController is the entries that may stand for the listener of a node that is only a
// controller. Kafka lets such a node's file keep the brokers' entries, and ignores them.
func (r *resolver) advertisedByController() []endpoint {
	_, port, _ := config.ParseAddress(r.plan.Listen) // without a numeric port, no entry matches by port
	for _, matches := range []func(endpoint) bool{
		func(e endpoint) bool { return e.name == r.served },
		func(e endpoint) bool { return r.isController(e.name) },
		func(e endpoint) bool { return r.served == "" || e.port == port },
	} {
		found := slices.DeleteFunc(slices.Clone(r.advertised), func(e endpoint) bool { return !matches(e) })
		if len(found) > 0 {
			return found
		}
	}
	return nil
}

func (r *resolver) checkInterBroker() error {
	switch name := strings.ToUpper(r.properties[interBrokerKey]); {
	case name == "":
	case r.isController(name):
		return r.refuse(interBrokerKey, "this is a controller listener: name the listener for clients")
	case r.Broker && r.served != "" && name != r.served:
		return r.refuse(interBrokerKey, "no such listener: listeners has %s for clients", r.served)
	case r.protocol(name) == "":
		return r.refuseUnmapped(interBrokerKey, name)
	}
	return nil
}

func (r *resolver) checkEarlyStart() error {
	for _, name := range r.names(earlyStartKey) {
		if r.served != "" && name != r.served && !r.isController(name) {
			return r.refuse(earlyStartKey, "listener %s is in neither listeners nor "+controllersKey, name)
		}
	}
	return nil
}
