package node

import (
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"

	"ottla/internal/base/jvm"
	"ottla/internal/feature"
	"ottla/protocol/config"
	"ottla/protocol/listener"
	"ottla/protocol/sasl"
)

// saslOptions gives package sasl the settings of a listener, and records which of them it reads.
func (n *Node) saslOptions(r listener.Route) sasl.Options {
	lookup := r.Lookup(n.Properties)
	return sasl.Options{
		Listener: r.Name, JavaOptions: javaOptions(), Logger: n.Logger, Offline: n.checkOnly,
		KerberosOnlyOverTLS: !slices.ContainsFunc(n.addresses.Listeners, n.enablesKerberosWithoutTLS),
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

func (n *Node) enablesKerberosWithoutTLS(l listener.Listener) bool {
	return l.EnablesKerberos(n.Properties) && !l.Protocol.TLS()
}

// newNodeLogin prepares the node's login on a listener of other nodes. If this node has switched the
// mechanism off on that listener, the others cannot log in to it, and no cluster can form.
func (n *Node) newNodeLogin(r listener.Route, mechanism string) (*sasl.Client, error) {
	client, err := sasl.NewNodeClient(n.saslOptions(r), mechanism)
	if err != nil {
		return nil, err
	}
	n.host.OnClose(feature.Closing(client.Close))
	list, _ := r.Lookup(n.Properties)("sasl.enabled.mechanisms")
	enabled := slices.Contains(strings.Fields(strings.ReplaceAll(list, ",", " ")), mechanism)
	if own := n.security.logins.For(r.Name); own != nil && enabled && !slices.Contains(own.Mechanisms(), mechanism) {
		return nil, fmt.Errorf("listener %s: nodes log in to each other with %s, which is switched off: "+
			"the warning before this line has the cause", r.Name, mechanism)
	}
	return client, nil
}

func javaOptions() string {
	options, _ := jvm.Options(os.Getenv)
	return options
}

// withJVMTrustStore completes a listener's TLS settings with the trust store of the JVM options. It runs
// for every use of the settings, so it leaves the log to logJVMOptions.
func (n *Node) withJVMTrustStore(lookup jvm.Lookup) (jvm.Lookup, error) {
	return jvm.Parse(javaOptions()).WithTrustStore(lookup, slog.New(slog.DiscardHandler))
}

// logJVMOptions says which listeners use the JVM's trust store, and which JVM options for security have
// no effect.
func (n *Node) logJVMOptions() {
	options, foreign := jvm.Options(os.Getenv)
	java := jvm.Parse(options)
	if names := java.Ignored(); len(names) > 0 {
		n.Logger.Warn("these Java system properties have no effect", "names", names)
	}
	if names := jvm.Parse(foreign).Supported(); len(names) > 0 {
		n.Logger.Warn("ignoring Java system properties that may be meant for other programs: to apply them, "+
			"set them in KAFKA_OPTS", "names", names)
	}
	routes := []listener.Route{n.addresses.Quorum}
	for _, l := range n.addresses.Listeners {
		if l.Route != routes[0] {
			routes = append(routes, l.Route)
		}
	}
	for _, r := range routes {
		if r.Protocol.TLS() { // loading the store has reported any error
			_, _ = java.WithTrustStore(r.Lookup(n.Properties), n.Logger.With("listener", r.Name))
		}
	}
}

// warnUnusedLoginSettings names the login settings that ottla supports but this node has not read.
// warnUnused has named the rest.
func (n *Node) warnUnusedLoginSettings() {
	if !n.addresses.Secured() {
		return
	}
	n.logJVMOptions()
	dormant := n.addresses.DormantSecurity(n.Properties)
	parts := []string{"sasl.oauthbearer.", "sasl.kerberos.", "sasl.login.", "sasl.jaas.", ".callback.handler."}
	unread := slices.DeleteFunc(slices.Sorted(maps.Keys(n.Properties)), func(name string) bool {
		isForLogins := slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(name, part) })
		return !isForLogins || n.security.read[name] || slices.Contains(dormant, name) ||
			config.NoEffect(config.StaticBroker, name) != ""
	})
	if len(unread) > 0 {
		n.Logger.Warn("these properties have no effect", "names", unread,
			"cause", "neither a mechanism that this node serves nor its login to other nodes uses them")
	}
}
