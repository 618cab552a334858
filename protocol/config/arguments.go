package config

import (
	"cmp"
	"strings"

	"ottla/internal/base/lazy"
)

var (
	// urlSecret finds a login before the host of a URL, or a credential in its query.
	urlSecret = lazy.Regexp(`(?i)://([^/?#]*[^/?#":]"*@|[^?]*\?(.*&)?` +
		`[\w.-]*(password|secret|token|key|sig|signature|code)=[^&"])`)
	// optionSecret finds a password among the options of a login module or of a SCRAM user.
	optionSecret = lazy.Regexp(`(?i)(password|secret|token|\buser_[^\s=]*|ssl\.keystore\.key)` +
		`["']?\s*=\s*("[^"]|'[^"']|[^"'\s;,\]])`)
	// secretName is the name of a secret that the tables lack, such as a plugin's.
	secretName = lazy.Regexp(`(?i)(password|passphrase|secret|token|credentials?|\.key)$`)
)

// HoldsSecret reports whether a value has a secret in the clear, and not as a reference such as ${env:NAME}. name is
// that of a broker or group config, or empty for a URL.
func HoldsSecret(name, value string) bool {
	name, value = trim(name), reference().ReplaceAllString(trim(value), `""`)
	switch {
	case strings.Trim(value, `": `) == "", strings.HasSuffix(name, "certificate.chain"),
		strings.HasSuffix(name, "truststore.certificates"):
		return false
	case name == "" || strings.HasSuffix(name, ".url") || strings.HasSuffix(name, ".endpoint"):
		return urlSecret().MatchString(value)
	case strings.HasSuffix(name, "jaas.config") || name == "ottla.scram.initial.users":
		return optionSecret().MatchString(value)
	}
	if d := cmp.Or(Lookup(Broker, name), ListenerSetting(name), Lookup(Group, name), Lookup(Topic, name)); d != nil {
		return d.Sensitive
	}
	return secretName().MatchString(name)
}
