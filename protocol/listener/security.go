package listener

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"ottla/protocol/config"
)

// ErrSecurity marks a setting that asks for a protection which this version cannot give.
var ErrSecurity = errors.New("refusing to start without the security that this setting asks for")

const principalBuilderKey = "principal.builder.class"

// plugins are the settings that name a Java class which decides who may do what.
var plugins = []struct{ key, feature string }{
	{"create.topic.policy.class.name", "topic creation policies"},
	{"alter.config.policy.class.name", "config change policies"},
}

// CheckSecurity returns an ErrSecurity for each setting with which Kafka would protect something that
// this node would leave open. It takes neither flags nor roles, so that none can hide a setting.
//
// Key stores, SASL mechanisms, ssl.client.auth and super.users pass: without a secured listener or an
// authorizer they protect nothing in Kafka either. DormantSecurity lists them.
func CheckSecurity(properties map[string]string) error {
	s, _ := parseSettings(properties) // Resolve refuses a malformed map; its other entries count here
	failed := s.checkProtocols()
	if class := properties[config.AuthorizerClass]; class != "" && class != config.StandardAuthorizer {
		failed = append(failed, s.insecure(config.AuthorizerClass, "the only authorizer is %s", config.StandardAuthorizer))
	}
	for _, p := range plugins {
		if properties[p.key] != "" {
			failed = append(failed, s.insecure(p.key, "this version has no %s", p.feature))
		}
	}
	return errors.Join(append(failed, s.checkPrincipalBuilders())...)
}

func (s settings) insecure(key, format string, args ...any) error {
	return s.refuse(key, format+"; %w", append(args, ErrSecurity)...)
}

// inUse maps the name of every listener in use to the first setting that names it.
func (s settings) inUse() map[string]string {
	used := map[string]string{}
	if len(s.list(listenersKey)) == 0 {
		used[plaintext] = protocolMapKey // the default listener: only the map can secure it
	}
	for _, key := range []string{interBrokerKey, controllersKey, advertisedKey, listenersKey} {
		for _, name := range s.names(key) {
			used[name] = key
		}
	}
	return used
}

func (s settings) checkProtocols() (failed []error) {
	const cause = "but this version serves PLAINTEXT alone"
	used := s.inUse()
	for _, name := range slices.Sorted(maps.Keys(used)) {
		switch protocol := s.protocol(name); {
		case protocol == "" || protocol == plaintext:
		case protocol == name:
			failed = append(failed, s.insecure(used[name], "listener %s needs encryption or authentication, "+cause, name))
		default:
			failed = append(failed, s.insecure(protocolMapKey, "listener %s uses %s, "+cause, name, protocol))
		}
	}
	if protocol := strings.ToUpper(s.properties[interProtocolKey]); slices.Contains(securityProtocols[1:], protocol) {
		failed = append(failed, s.insecure(interProtocolKey, "inter-broker connections would use %s, "+cause, protocol))
	}
	return failed
}

// checkPrincipalBuilders refuses a custom principal builder. Kafka calls it on PLAINTEXT listeners
// too, where it can identify or reject a client by its address.
func (s settings) checkPrincipalBuilders() error {
	keys := []string{principalBuilderKey}
	for _, name := range slices.Sorted(maps.Keys(s.inUse())) {
		keys = append(keys, "listener.name."+strings.ToLower(name)+"."+principalBuilderKey)
	}
	var failed []error
	for _, key := range keys {
		class := strings.TrimSpace(s.properties[key])
		if class != "" && class != config.Lookup(config.Broker, principalBuilderKey).Default {
			failed = append(failed, s.insecure(key, "this version has no custom principal builders"))
		}
	}
	return errors.Join(failed...)
}

// DormantSecurity lists, sorted, the properties that look like protection but give none unless a
// listener is secured or an authorizer is set.
func DormantSecurity(properties map[string]string) []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		dotted := "." + name
		if strings.Contains(dotted, ".ssl.") || strings.Contains(dotted, ".sasl.") ||
			strings.HasPrefix(name, "delegation.token.") ||
			name == "security.protocol" ||
			(name == config.SuperUsers || name == config.AllowIfNoACL) && properties[config.AuthorizerClass] == "" {
			names = append(names, name)
		}
	}
	return names
}
