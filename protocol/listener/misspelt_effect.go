package listener

import (
	"slices"
	"strings"

	"ottla/protocol/config"
)

const clientAuthKey = "ssl.client.auth"

// weakenedBy reports whether ignoring a misspelt property may leave the node less safe than the property
// asks for. isKnown says that some setting mentions the mistake's listener.
func (s settings) weakenedBy(m mistake, p Plan, isKnown bool) bool {
	value := strings.TrimSpace(s.properties[m.name])
	switch {
	case value == "":
		return false
	case !isSecurity(m.meant):
		return s.weakensNode(m.meant, value, p)
	}
	return slices.ContainsFunc(p.routes(), func(r Route) bool {
		// The settings of a listener that is long gone are common. One that asks for client
		// certificates is too important to be taken for such a leftover.
		mayBeMeant := m.listener == "" || m.listener == r.Name ||
			!isKnown && (m.meant == clientAuthKey || distance(m.listener, r.Name) <= maxTypos)
		return mayBeMeant && s.weakensListener(m, value, r)
	})
}

// weakensNode is weakenedBy for the settings that are about neither TLS nor SASL.
func (s settings) weakensNode(meant, value string, p Plan) bool {
	isTrue := func(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }
	switch meant {
	case config.SuperUsers: // it only grants
		return false
	case config.AllowIfNoACL:
		return s.properties[config.AuthorizerClass] != "" && isTrue(s.properties[meant]) && !isTrue(value)
	case protocolMapKey:
		asked, err := parseSettings(map[string]string{protocolMapKey: value})
		return err != nil && s.properties[meant] == "" || slices.ContainsFunc(p.routes(), func(r Route) bool {
			protocol := asked.route(r.Name).Protocol
			return protocol.TLS() && !r.Protocol.TLS() || protocol.SASL() && !r.Protocol.SASL()
		})
	case interBrokerKey, interProtocolKey:
		name := strings.ToUpper(value)
		return s.isSecured(name) && s.route(name).Protocol != p.InterBroker.Protocol
	case config.AuthorizerClass:
		return s.properties[meant] == ""
	}
	return s.properties[meant] != value
}

// weakensListener is weakenedBy for one listener and a setting of TLS or SASL.
func (s settings) weakensListener(m mistake, value string, r Route) bool {
	lookup := r.Lookup(s.properties)
	enabled, _ := lookup("sasl.enabled.mechanisms")
	setting := m.meant
	if mechanism, rest, _ := strings.Cut(setting, "."); slices.Contains(mechanisms, mechanism) {
		if !strings.Contains(strings.ToLower(enabled), mechanism) {
			return false
		}
		setting = rest
	}
	d := config.Lookup(config.Broker, setting)
	if d == nil {
		return false
	}
	current, isSet := lookup(m.meant)
	if !isSet {
		current = d.Default
	}
	switch {
	case strings.HasPrefix(setting, "sasl.kerberos.") && !r.EnablesKerberos(s.properties),
		setting == "sasl.kerberos.service.name": // the login module's principal decides
		return false
	case strings.Contains(setting, "ssl.") && !r.Protocol.TLS(),
		strings.HasPrefix(setting, "sasl.") && !r.Protocol.SASL(),
		!d.Applied && setting != principalBuilderKey,
		strings.TrimSpace(current) == value:
		return false
	case setting == clientAuthKey:
		return !strings.EqualFold(strings.TrimSpace(current), "required") && !strings.EqualFold(value, "none")
	case setting == "ssl.endpoint.identification.algorithm":
		return !strings.EqualFold(strings.TrimSpace(current), "https")
	case strings.HasPrefix(setting, "ssl.key"), strings.HasSuffix(setting, "store.type"),
		strings.HasSuffix(setting, ".password"), strings.HasPrefix(setting, "sasl.mechanism."):
		return false // if the listener needs one of these, it fails without
	}
	// The misspelt property is a leftover if the right name is there too, for the same scope.
	_, isSetForListener := s.properties[r.Prefix()+m.meant]
	return !isSetForListener && (!isSet || m.listener != "")
}
