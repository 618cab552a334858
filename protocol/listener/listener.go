package listener

import (
	"slices"
	"strings"
)

// Protocol is a security protocol. The numbers are Kafka's wire codes.
type Protocol int16

// The security protocols.
const (
	Plaintext Protocol = iota
	SSL
	SASLPlaintext
	SASLSSL
)

var securityProtocols = []string{plaintext, "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

func (p Protocol) String() string { return securityProtocols[p] }

// TLS reports whether connections are encrypted.
func (p Protocol) TLS() bool { return p == SSL || p == SASLSSL }

// SASL reports whether clients must log in.
func (p Protocol) SASL() bool { return p == SASLPlaintext || p == SASLSSL }

// Route is a listener name with its protocol. Other nodes are reached through a route.
type Route struct {
	Name     string // upper case
	Protocol Protocol
}

// Listener is a listener that the node opens.
type Listener struct {
	Route
	// Listen is the HOST:PORT to bind.
	Listen string
	// Advertise is the HOST:PORT to register, or empty if the bound address is to be used. Its host
	// may be empty and its port 0 until it has passed Complete.
	Advertise string
	// Controller says that the listener answers as a controller, not as a broker.
	Controller bool
	// Optional says that the node can do without the listener if its address is taken.
	Optional bool
}

// Plan is a node's listeners.
type Plan struct {
	// Listeners has the broker's listeners in the order of the setting, then the controller's. It is
	// never empty.
	Listeners []Listener
	// InterBroker is the route to brokers, and Quorum the route to controllers. On a node that is only
	// a controller they are the same.
	InterBroker, Quorum Route
	// Controllers is controller.listener.names, in upper case.
	Controllers []string
	// Unused is the entries of the properties that are accepted but neither opened nor advertised,
	// such as "advertised.listeners PLAINTEXT://host:9092". It omits the settings that flags override.
	Unused []string

	own []endpoint // every address that the settings give the node, opened or not
}

// Secured reports whether a listener or a route has encryption or logins.
func (p Plan) Secured() bool {
	return p.InterBroker.Protocol != Plaintext || p.Quorum.Protocol != Plaintext ||
		slices.ContainsFunc(p.Listeners, func(l Listener) bool { return l.Protocol != Plaintext })
}

// HasControllerListener reports whether the controllers have a listener of their own, as in Kafka.
func (p Plan) HasControllerListener() bool {
	return slices.Contains(p.Controllers, p.Quorum.Name) ||
		slices.ContainsFunc(p.Listeners, func(l Listener) bool { return slices.Contains(p.Controllers, l.Name) })
}

// Prefix begins the names of the settings for this listener alone.
func (r Route) Prefix() string { return settingPrefix + strings.ToLower(r.Name) + "." }

// Lookup returns a function that finds a setting of this listener: listener.name.NAME.SETTING, else
// SETTING. It applies no defaults. As in Kafka, a SASL_SSL listener asks for client certificates only
// if its own setting says so (KIP-684).
func (r Route) Lookup(properties map[string]string) func(name string) (string, bool) {
	return func(name string) (string, bool) {
		if value, ok := properties[r.Prefix()+name]; ok {
			return value, true
		}
		if name == "ssl.client.auth" && r.Protocol == SASLSSL {
			return "", false
		}
		value, ok := properties[name]
		return value, ok
	}
}

// EnablesKerberos reports whether the listener has SASL with the mechanism GSSAPI, which is Kafka's default.
func (r Route) EnablesKerberos(properties map[string]string) bool {
	enabled, isSet := r.Lookup(properties)("sasl.enabled.mechanisms")
	return r.Protocol.SASL() && (!isSet || strings.Contains(enabled, "GSSAPI"))
}
