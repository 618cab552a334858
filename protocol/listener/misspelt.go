package listener

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/base/typo"
	"ottla/protocol/config"
)

// mechanisms are the SASL mechanisms that can stand between a listener's prefix and a setting.
var mechanisms = []string{"plain", "scram-sha-256", "scram-sha-512", "oauthbearer", "gssapi"}

// maxTypos is how many edits may turn an unknown name into a security setting for it to count as one.
const maxTypos = 2

// mistake is a property that is meant as a security setting, but would be ignored because of its name.
type mistake struct {
	name, cause string
	meant       string // the setting, without a listener's prefix but with a mechanism's
	listener    string // in upper case; empty if the property is for the whole node
	weakens     bool   // the node would be less safe than the property asks for
}

func (m mistake) Error() string        { return m.name + ": " + m.cause }
func (m mistake) Is(target error) bool { return m.weakens && target == ErrSecurity }

// FindMisspelt returns one error for each property that is meant as a security setting, but would be
// ignored because of its name. The error matches ErrSecurity if that leaves the node less safe than the
// property asks for. Other unknown names may belong to another product, and pass.
func FindMisspelt(properties map[string]string, p Plan) (mistakes []error) {
	s, _ := parseSettings(properties) // Resolve has checked the map
	names := slices.Concat(s.inUse(), slices.Sorted(maps.Keys(s.protocols)), securityProtocols)
	for _, r := range p.routes() {
		names = append(names, r.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		var m mistake
		switch {
		case config.Lookup(config.Broker, name) != nil:
		case strings.HasPrefix(name, settingPrefix):
			m = misspeltForListener(strings.TrimPrefix(name, settingPrefix), names)
		case misspeltPrefix(name):
			rest := strings.SplitN(name, ".", 3)[2]
			m = misspeltForListener(rest, names)
			m.cause = "the settings of one listener begin with " + settingPrefix
		default:
			m.meant = cmp.Or(closestSetting(name), misnamed(name, properties))
			m.cause = didYouMean(m.meant)
		}
		if m.cause != "" {
			m.name = name
			m.weakens = s.weakenedBy(m, p, slices.Contains(names, m.listener))
			mistakes = append(mistakes, m)
		}
	}
	return mistakes
}

// misspeltPrefix reports whether a security setting begins with something close to listener.name.
func misspeltPrefix(name string) bool {
	parts := strings.SplitAfterN(name, ".", 3)
	return len(parts) == 3 && distance(parts[0]+parts[1], settingPrefix) <= maxTypos && isSecurity(parts[2])
}

func isSecurity(name string) bool {
	name = "." + name
	return strings.Contains(name, ".ssl.") || strings.Contains(name, ".sasl.") || strings.Contains(name, ".principal.")
}

// misspeltForListener reads LISTENER.[MECHANISM.]SETTING. The result has no cause if nothing is wrong.
func misspeltForListener(name string, listeners []string) mistake {
	var m mistake
	var setting string
	for _, l := range listeners { // a listener's name may contain dots: take the longest
		if rest, ok := strings.CutPrefix(name, strings.ToLower(l)+"."); ok && len(l) > len(m.listener) {
			m.listener, setting = l, rest
		}
	}
	if m.listener == "" {
		written, rest, _ := strings.Cut(name, ".")
		m.listener, setting = strings.ToUpper(written), rest
		switch {
		case !isSecurity(setting):
			return mistake{}
		case slices.Contains(listeners, m.listener):
			m.cause = "write the listener's name in lower case"
		default:
			m.cause = fmt.Sprintf("no listener is called %s: use a name from listeners", m.listener)
		}
	}
	m.meant = setting
	mechanism, rest, _ := strings.Cut(setting, ".")
	switch {
	case config.Lookup(config.Broker, setting) != nil:
	case slices.Contains(mechanisms, mechanism):
		m.meant = mechanism + "." + cmp.Or(closestSetting(rest), rest)
		m.cause = cmp.Or(m.cause, didYouMean(closestSetting(rest)))
	case strings.HasPrefix(rest, "sasl.") && config.Lookup(config.Broker, rest) != nil:
		m.meant = closest(mechanism, mechanisms) + "." + rest
		m.cause = cmp.Or(m.cause,
			fmt.Sprintf("%q is not a SASL mechanism: use %s", mechanism, strings.Join(mechanisms, ", ")))
	default:
		m.meant = cmp.Or(closestSetting(setting), setting)
		m.cause = cmp.Or(m.cause, didYouMean(closestSetting(setting)))
	}
	return m
}

// closestSetting returns the security setting that an unknown name is close to, or "".
func closestSetting(name string) string {
	known := []string{config.SuperUsers, config.AllowIfNoACL, config.AuthorizerClass, protocolMapKey, interBrokerKey,
		interProtocolKey, "ottla.cluster.secret", "ottla.http.security"}
	if slices.Contains(known, name) || config.Lookup(config.Broker, name) != nil {
		return ""
	}
	for _, d := range config.All(config.Broker) {
		if isSecurity(d.Name) {
			known = append(known, d.Name)
		}
	}
	if meant := closest(name, known); distance(strings.ToLower(name), meant) <= maxTypos {
		return meant
	}
	return ""
}

// closest returns the candidate that takes the fewest edits.
func closest(name string, candidates []string) string {
	name = strings.ToLower(name)
	return slices.MinFunc(candidates, func(a, b string) int { return distance(name, a) - distance(name, b) })
}

// misnamed returns the missing security setting whose value an unknown name has, or "".
func misnamed(name string, properties map[string]string) string {
	value := strings.TrimSpace(properties[name])
	if value == config.StandardAuthorizer && properties[config.AuthorizerClass] == "" {
		return config.AuthorizerClass
	}
	// A single entry is too likely to be another product's HOST:SSL or the like.
	s, err := parseSettings(map[string]string{protocolMapKey: value})
	if err == nil && len(s.protocols) > 0 && properties[protocolMapKey] == "" &&
		(len(s.protocols) > 1 || strings.Contains(name, "protocol")) {
		return protocolMapKey
	}
	return ""
}

func didYouMean(setting string) string {
	if setting == "" {
		return ""
	}
	return "there is no such setting: did you mean " + setting + "?"
}

func distance(a, b string) int { return typo.Distance(a, b, maxTypos) }
