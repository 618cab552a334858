package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// CheckDynamicSecurity refuses a dynamic broker config that puts TLS or SASL on a listener, which
// takes a restart. Storing it would leave the operator believing that the listener is protected. v holds
// the broker's configs with the change applied.
func CheckDynamicSecurity(name, value string, v Values) error {
	const refusal = "%s asks for %s on listener %s, but listeners cannot be changed dynamically: " +
		"edit the node's properties and restart it"
	switch name {
	case "listener.security.protocol.map":
		protocols := protocolsByListener(value)
		for _, listener := range sortedKeys(protocols) {
			// SSL:SSL and its like are Kafka's default and ask for nothing until a listener has that name.
			if protocol := protocols[listener]; protocol != "PLAINTEXT" && protocol != listener {
				return fmt.Errorf(refusal, name, protocol, listener)
			}
		}
	case "listeners":
		mapped, _ := v.Value(Lookup(Broker, "listener.security.protocol.map"))
		protocols := protocolsByListener(mapped)
		for _, entry := range splitList(value) {
			listener, _, _ := strings.Cut(strings.ToUpper(entry), "://")
			protocol, ok := protocols[listener]
			if !ok && slices.Contains([]string{"SSL", "SASL_SSL", "SASL_PLAINTEXT"}, listener) {
				protocol, ok = listener, true
			}
			if ok && protocol != "PLAINTEXT" {
				return fmt.Errorf(refusal, name, protocol, listener)
			}
		}
	}
	return nil
}

// protocolsByListener reads NAME:PROTOCOL pairs in upper case. If a name is repeated, a protocol
// other than PLAINTEXT wins.
func protocolsByListener(value string) map[string]string {
	protocols := map[string]string{}
	for _, pair := range splitList(strings.ToUpper(value)) {
		listener, protocol, ok := strings.Cut(pair, ":")
		listener = strings.TrimSpace(listener)
		if was, repeated := protocols[listener]; ok && (!repeated || was == "PLAINTEXT") {
			protocols[listener] = strings.TrimSpace(protocol)
		}
	}
	return protocols
}

// CheckDynamic refuses dynamic broker configs that contradict the broker's other configs. changed
// holds the new values, which need not have passed Validate, and v all layers with them applied.
func CheckDynamic(changed map[string]string, v Values) error {
	for _, name := range sortedKeys(changed) {
		if err := CheckDynamicSecurity(name, changed[name], v); err != nil {
			return err
		}
		if err := checkDynamicValue(name, changed[name], v.Static); err != nil {
			return err
		}
	}
	if n, err := strconv.ParseInt(strings.TrimSpace(changed["log.roll.ms"]), 10, 64); err == nil && n < 1 {
		return invalidError{changed["log.roll.ms"], "log.roll.ms", "Value must be at least 1"}
	}
	if n, err := strconv.Atoi(strings.TrimSpace(changed["log.cleaner.threads"])); err == nil && n == 0 {
		return invalidError{changed["log.cleaner.threads"], "log.cleaner.threads", "Value must be at least 1"}
	}
	_, newLimit := changed[perIPName]
	_, newOverrides := changed[overridesName]
	if !newLimit && !newOverrides {
		return nil
	}
	limit, _ := v.Value(Lookup(Broker, perIPName))
	overrides, _ := v.Value(Lookup(Broker, overridesName))
	hosts, err := HostLimits(overrides)
	if newOverrides && err != nil {
		return err
	}
	if strings.TrimSpace(limit) == "0" && len(hosts) == 0 {
		return wholeError(perIPName + " can be set to zero only if " + overridesName + " property is set.")
	}
	return nil
}

// checkDynamicValue refuses a reference to a config provider, and a TLS or SASL setting that a secured
// node would store but not enforce. Repeating the static value passes. The node checks store settings.
func checkDynamicValue(name, value string, static map[string]string) error {
	if parts := reference().FindStringSubmatch(value); parts != nil && builtInProviders[parts[1]] != "" {
		return fmt.Errorf("%s: config providers are resolved only in the node's static properties", name)
	}
	if (name == SuperUsers || name == AllowIfNoACL) && static[AuthorizerClass] != "" {
		return fmt.Errorf("%s cannot be changed dynamically: edit the node's properties and restart it", name)
	}
	d := cmp.Or(Lookup(Broker, name), ListenerSetting(name))
	if d == nil || !isSecurity(d.Name) || IsStoreSetting(name) || !hasSecuredListener(static) {
		return nil
	}
	inForce, set := static[name]
	if !set {
		inForce, set = static[d.Name]
	}
	// A password is never compared: the answer would confirm a guess.
	switch {
	case !d.Sensitive && set && trim(value) == trim(inForce):
		return nil
	case slices.Contains(storeSettings, name):
		return fmt.Errorf("%s can be changed dynamically only for one listener of one broker: set %sNAME.%[1]s",
			name, listenerPrefix)
	}
	return fmt.Errorf("%s cannot be changed dynamically: edit the node's properties and restart it", name)
}

// storeSettings say where a listener's key store and trust store are, and how to open them.
var storeSettings = []string{
	"ssl.keystore.type", "ssl.keystore.location", "ssl.keystore.password", "ssl.key.password", "ssl.keystore.key",
	"ssl.keystore.certificate.chain", "ottla.ssl.key.location",
	"ssl.truststore.type", "ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.certificates",
}

// IsStoreSetting reports whether name is listener.name.NAME.CONFIG for a key store or trust store. As
// in Kafka, these are the TLS settings that can be changed dynamically, for one broker.
func IsStoreSetting(name string) bool {
	d := ListenerSetting(name)
	return d != nil && slices.Contains(storeSettings, d.Name)
}

func hasSecuredListener(static map[string]string) bool {
	return CheckDynamicSecurity("listeners", static["listeners"], Values{Static: static}) != nil
}

const (
	perIPName     = "max.connections.per.ip"
	overridesName = "max.connections.per.ip.overrides"
)

// HostLimits reads max.connections.per.ip.overrides: HOST:COUNT pairs, where HOST is a name or an
// IP address. It returns the entries that are well formed, and an error about the first that is not.
func HostLimits(value string) (limits map[string]int, err error) {
	limits = map[string]int{}
	for _, entry := range splitList(value) {
		colon := strings.LastIndexByte(entry, ':')
		host := strings.Trim(strings.TrimSpace(entry[:max(colon, 0)]), "[]")
		count, countErr := strconv.ParseInt(strings.TrimSpace(entry[colon+1:]), 10, 32)
		switch {
		case entry == "":
		case host != "" && countErr == nil:
			limits[host] = max(int(count), 0)
		case err == nil:
			err = invalidError{entry, overridesName, "each entry must be HOST:COUNT"}
		}
	}
	return limits, err
}
