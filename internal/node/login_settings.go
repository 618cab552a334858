package node

import (
	"maps"
	"os"
	"slices"
	"strings"

	"ottla/internal/jvm"
	"ottla/protocol/config"
	"ottla/protocol/listener"
	"ottla/protocol/sasl"
)

// saslOptions gives package sasl the settings of a listener, and records which of them it reads.
func (n *Node) saslOptions(r listener.Route) sasl.Options {
	lookup := r.Lookup(n.Properties)
	return sasl.Options{
		Listener: r.Name, JavaOptions: jvm.Options(os.Getenv), Logger: n.Logger,
		Lookup: func(name string) (string, bool) {
			if _, own := n.Properties[r.Prefix()+name]; own {
				n.security.read[r.Prefix()+name] = true
			} else {
				n.security.read[name] = true
			}
			return lookup(name)
		},
	}
}

// withJVMTrustStore completes a listener's TLS settings with the trust store of the JVM options.
func (n *Node) withJVMTrustStore(lookup jvm.Lookup) (jvm.Lookup, error) {
	return jvm.Parse(jvm.Options(os.Getenv)).WithTrustStore(lookup)
}

// warnUnusedLoginSettings names the login settings that ottla supports but this node has not read,
// and the JVM options for security that it does not support. warnUnused has named the rest.
func (n *Node) warnUnusedLoginSettings() {
	if !n.addresses.Secured() {
		return
	}
	if names := jvm.Parse(jvm.Options(os.Getenv)).Ignored(); len(names) > 0 {
		n.Logger.Warn("these Java system properties have no effect", "names", names)
	}
	dormant := n.addresses.DormantSecurity(n.Properties)
	unread := slices.DeleteFunc(slices.Sorted(maps.Keys(n.Properties)), func(name string) bool {
		isForLogins := slices.ContainsFunc([]string{"sasl.oauthbearer.", "sasl.login.", "sasl.jaas.", ".callback.handler."},
			func(part string) bool { return strings.Contains(name, part) })
		return !isForLogins || n.security.read[name] || slices.Contains(dormant, name) ||
			config.NoEffect(config.StaticBroker, name) != ""
	})
	if len(unread) > 0 {
		n.Logger.Warn("these properties have no effect", "names", unread,
			"cause", "neither a mechanism that this node serves nor its login to other nodes uses them")
	}
}
