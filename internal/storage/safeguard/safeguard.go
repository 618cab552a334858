// Package safeguard knows the broker settings that decide which records are kept and who may read them, and which of
// two values is the stricter one. Each broker journals its static ones, so that a restored, recovered or replaced
// node does not fall back to defaults that delete or expose what the cluster has kept.
package safeguard

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"ottla/protocol/config"
	"ottla/protocol/listener"
)

// Values has the values of safeguards by name. It is valid as config.Values.Static.
type Values = map[string]string

// Of returns the safeguards of a node with the given static settings and listeners.
func Of(static map[string]string, listeners []listener.Listener) Values {
	v, all := config.Values{Static: static}, Values{}
	for _, s := range All {
		if !s.derived {
			all[s.Name] = s.In(v)
		}
	}
	all[config.AuthorizerClass] = strings.TrimSpace(static[config.AuthorizerClass])
	all[config.AllowIfNoACL], all[config.SuperUsers] = "true", everyone
	if all[config.AuthorizerClass] != "" {
		open := strings.EqualFold(strings.TrimSpace(static[config.AllowIfNoACL]), "true")
		all[config.AllowIfNoACL] = strconv.FormatBool(open)
		all[config.SuperUsers] = strings.Join(split(static[config.SuperUsers], ";"), ";")
	}
	addListeners(all, static, listeners)
	return all
}

func addListeners(all Values, static map[string]string, listeners []listener.Listener) {
	var anonymous, unencrypted bool
	var rules, claims, kerberos []string
	for _, l := range listeners {
		if l.Controller {
			continue
		}
		setting := func(name string) string {
			value, _ := l.Lookup(static)(name)
			return cmp.Or(strings.TrimSpace(value), config.Lookup(config.Broker, name).Default)
		}
		clientAuth := strings.ToLower(setting("ssl.client.auth"))
		anonymous = anonymous || l.AdmitsAnonymous(static)
		unencrypted = unencrypted || !l.Protocol.TLS()
		if l.Protocol == listener.SSL && clientAuth != "none" {
			rules = append(rules, setting(mappingRules))
		}
		if l.Protocol.SASL() && strings.Contains(strings.ToUpper(setting("sasl.enabled.mechanisms")), "OAUTHBEARER") {
			claims = append(claims, setting(subjectClaim))
		}
		if l.EnablesKerberos(static) {
			kerberos = append(kerberos, setting(kerberosRules))
		}
	}
	if all[oidcIssuer] != "" && len(claims) == 0 { // the console names its users by the same claim
		claims = append(claims, config.Values{Static: static}.String(subjectClaim))
	}
	all[anonymousListener], all[unencryptedListener] = strconv.FormatBool(anonymous), strconv.FormatBool(unencrypted)
	for name, values := range map[string][]string{mappingRules: rules, subjectClaim: claims, kerberosRules: kerberos} {
		slices.Sort(values)
		all[name] = strings.Join(slices.Compact(values), " and ")
	}
}

// In returns the value in force, in one spelling. v.Static may be a node's settings only if Settable is true.
func (s Safeguard) In(v config.Values) string {
	if s.derived {
		return v.Static[s.Name]
	}
	d := config.Lookup(config.Broker, s.Name)
	if s.topic != "" {
		d = config.Lookup(config.Topic, s.topic)
	}
	value, _ := v.Value(d)
	value = strings.TrimSpace(value)
	switch {
	case d.Type == config.Boolean:
		return strings.ToLower(value)
	case d.Type == config.List:
		return strings.Join(split(value, ","), ",")
	case s.topic != "" && strings.HasPrefix(value, "-"):
		return "-1"
	}
	return value
}

// Settable reports whether a value of the safeguard can be passed to a node as it is.
func (s Safeguard) Settable() bool { return !s.derived }

// IsSet reports whether any layer sets the safeguard.
func (s Safeguard) IsSet(v config.Values) bool {
	if s.derived {
		_, set := v.Static[s.Name]
		return set
	}
	return v.IsSet(cmp.Or(s.topic, s.Name))
}

// Laxer reports whether value keeps less, or admits more, than another one. Each of two can be laxer than the other.
func (s Safeguard) Laxer(value, than string) bool { return s.laxer(value, than) }

// LaxerThanAll reports whether there are other values, and value is laxer than each.
func (s Safeguard) LaxerThanAll(value string, others []string) bool {
	return len(others) > 0 && !slices.ContainsFunc(others, func(other string) bool { return !s.laxer(value, other) })
}

// Strictest returns a value that is laxer than none of the given ones, of which there must be one. An Entrance must
// be Settable.
func (s Safeguard) Strictest(values []string) string {
	strictest := values[0]
	for _, value := range values[1:] {
		switch {
		case s.laxer(strictest, value) && s.laxer(value, strictest): // delete and compact
			strictest = ""
		case s.laxer(strictest, value):
			strictest = value
		}
	}
	return strictest
}

// fingerprinted are the safeguards that name users. The right to read health does not include their values.
var fingerprinted = []string{config.SuperUsers, mappingRules, kerberosRules, subjectClaim}

const (
	fingerprintOf  = "fingerprint of "
	superUserCount = "the number of " + config.SuperUsers
)

// WithFingerprints adds to the result of Of what InForce shows in place of the safeguards that name users. Only a
// holder of the cluster secret can test a guess against a fingerprint, so a node without a secret has none.
func WithFingerprints(static Values, secret string) Values {
	all := maps.Clone(static)
	secret = strings.TrimSpace(secret)
	for _, name := range fingerprinted {
		inUse := name == config.SuperUsers || static[name] != ""
		if secret != "" && inUse {
			mac := hmac.New(sha256.New, []byte(secret))
			mac.Write([]byte(fingerprintOf + name + "=" + static[name]))
			all[fingerprintOf+name] = fmt.Sprintf("%x", mac.Sum(nil)[:4])
		}
	}
	return all
}

// InForce returns the safeguards that decide what a broker keeps and whom it admits, for a comparison with other
// brokers. static is the result of WithFingerprints, and v has the broker's dynamic configs.
func InForce(static Values, v config.Values) Values {
	v.Static = static
	all := Values{}
	for _, s := range All {
		if s.Kind == Inherited || s.Kind == Required || s.Name == anonymousListener || s.Name == unencryptedListener {
			all[s.Name] = s.In(v)
		}
	}
	for _, name := range fingerprinted {
		if fingerprint := static[fingerprintOf+name]; fingerprint != "" {
			all[name] = "an access rule with fingerprint " + fingerprint
		}
	}
	all[superUserCount] = strconv.Itoa(len(split(static[config.SuperUsers], ";"))) // for nodes without a secret
	return all
}
