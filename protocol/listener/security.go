package listener

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"ottla/protocol/config"
)

// ErrSecurity marks a setting that asks for a protection which the node cannot give.
var ErrSecurity = errors.New("refusing to start without the security that this setting asks for")

const (
	principalBuilderKey = "principal.builder.class"
	providersKey        = "security.providers"
	// strimziBuilder differs from the default only after a login through one of Strimzi's callback
	// handlers, and those switch their mechanism off.
	strimziBuilder = "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder"
)

// plugins are the settings that name a Java class which decides who may do what.
var plugins = []struct{ key, feature string }{
	{"create.topic.policy.class.name", "Java policies for new topics: write them as rules in " + config.TopicRules},
	{"alter.config.policy.class.name", "Java policies for changes of configs: write them as rules in " + config.TopicRules},
}

// CheckPlugins returns an ErrSecurity for each setting that names a Java class with which Kafka would
// protect something. The packages for TLS and SASL check their own classes.
func CheckPlugins(properties map[string]string) error {
	s, _ := parseSettings(properties) // Resolve refuses a malformed map
	var failed []error
	if class := properties[config.AuthorizerClass]; class != "" && class != config.StandardAuthorizer {
		failed = append(failed, s.insecure(config.AuthorizerClass, "the only authorizer is %s", config.StandardAuthorizer))
	}
	for _, p := range plugins {
		if properties[p.key] != "" {
			failed = append(failed, s.insecure(p.key, "this version has no %s", p.feature))
		}
	}
	if properties[providersKey] != "" && slices.ContainsFunc(s.inUse(), s.isSecured) {
		failed = append(failed, s.insecure(providersKey, "this version has no Java security providers"))
	}
	return errors.Join(append(failed, s.checkPrincipalBuilders())...)
}

func (s settings) insecure(key, format string, args ...any) error {
	return s.refuse(key, format+"; %w", append(args, ErrSecurity)...)
}

// inUse lists the names of the listeners in use, sorted.
func (s settings) inUse() []string {
	used := slices.Concat(s.names(interBrokerKey), s.names(controllersKey), s.names(advertisedKey), s.names(listenersKey))
	if len(s.list(listenersKey)) == 0 {
		used = append(used, plaintext)
	}
	slices.Sort(used)
	return slices.Compact(used)
}

// checkPrincipalBuilders refuses a custom principal builder. Kafka calls it on PLAINTEXT listeners
// too, where it can identify or reject a client by its address.
func (s settings) checkPrincipalBuilders() error {
	keys := []string{principalBuilderKey}
	for _, name := range s.inUse() {
		keys = append(keys, Route{Name: name}.Prefix()+principalBuilderKey)
	}
	var failed []error
	for _, key := range keys {
		class := strings.TrimSpace(s.properties[key])
		if class != "" && class != config.Lookup(config.Broker, principalBuilderKey).Default && class != strimziBuilder {
			failed = append(failed, s.insecure(key, "this version has no custom principal builders"))
		}
	}
	return errors.Join(failed...)
}

// DormantSecurity lists, sorted, the properties that look like protection but give none, because no
// listener has TLS or SASL, or no authorizer is set.
func (p Plan) DormantSecurity(properties map[string]string) []string {
	routes := p.routes()
	withTLS := slices.ContainsFunc(routes, func(r Route) bool { return r.Protocol.TLS() })
	withSASL := slices.ContainsFunc(routes, func(r Route) bool { return r.Protocol.SASL() })
	withACLs := properties[config.AuthorizerClass] != ""
	var names []string
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		isTLS, isSASL := strings.Contains("."+name, ".ssl."), strings.Contains("."+name, ".sasl.")
		if rest, ok := strings.CutPrefix(name, settingPrefix); ok {
			i := slices.IndexFunc(routes, func(r Route) bool { return strings.HasPrefix(name, r.Prefix()) })
			isTLS, isSASL = strings.Contains(rest, ".ssl."), strings.Contains(rest, ".sasl.")
			if isTLS && (i < 0 || !routes[i].Protocol.TLS()) || isSASL && (i < 0 || !routes[i].Protocol.SASL()) {
				names = append(names, name)
			}
			continue
		}
		if isTLS && !withTLS && !strings.HasPrefix(name, "ottla.http.") || name == "security.protocol" ||
			(isSASL || strings.HasPrefix(name, "delegation.token.")) && !withSASL ||
			name == config.AllowIfNoACL && !withACLs || name == config.SuperUsers && !withACLs && !p.Secured() {
			names = append(names, name)
		}
	}
	return names
}

// routes lists the node's listeners, and those of other nodes that it connects to.
func (p Plan) routes() []Route {
	routes := []Route{p.InterBroker, p.Quorum}
	for _, l := range p.Listeners {
		routes = append(routes, l.Route)
	}
	return routes
}
