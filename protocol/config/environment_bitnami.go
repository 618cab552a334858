package config

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"ottla/internal/base/lazy"
)

// Bitnami's image derives login modules, SCRAM users and key stores from variables of its own. As in
// the image, a setting that is written out wins over a derived one. Unlike the image, ottla has no
// default password, since everybody knows it.

const (
	bitnamiPrefix = "KAFKA_CFG_"
	// The image copies the mounted directory over its own.
	bitnamiMountedDir = "/bitnami/kafka/config"
	bitnamiOwnDir     = "/opt/bitnami/kafka/config"
)

// bitnamiVariables are the image's own variables that ottla reads. They are no properties.
var bitnamiVariables = lazy.Regexp(`^KAFKA_((CLIENT_(USERS|PASSWORDS)|(INTER_BROKER|CONTROLLER)_(USER|PASSWORD)|` +
	`CERTIFICATE_PASSWORD|TLS_(TYPE|TRUSTSTORE_FILE|(.*_)?CLIENT_AUTH)|MOUNTED_CONF_DIR)(_FILE)?|` +
	`(OPTS|(KRAFT_)?CLUSTER_ID|CFG_SASL_ENABLED_MECHANISMS)_FILE)$`)

// readFileVariables gives each of the image's variables the content of the file that NAME_FILE names.
func (e *environment) readFileVariables() {
	for _, name := range sortedKeys(e.variables) {
		target, ok := strings.CutSuffix(name, "_FILE")
		if !ok || !bitnamiVariables().MatchString(name) || target == "KAFKA_TLS_TRUSTSTORE" || e.variables[name] == "" {
			continue
		}
		content, err := e.readFile(e.variables[name])
		switch {
		case err != nil && strings.HasSuffix(target, "_CLIENT_AUTH"):
			e.failed = append(e.failed, fmt.Errorf("%s must name a readable file: %w", name, withoutPath(err)))
		case err != nil:
			e.logger.Warn("a variable has no effect", "cause",
				fmt.Errorf("%s must name a readable file: %w", name, withoutPath(err)))
		default:
			value := strings.TrimRight(string(content), "\r\n")
			if old := e.variables[target]; old != "" && old != value {
				e.logger.Warn("a variable overrides another", "variable", name, "overridden", target)
			}
			e.variables[target] = value
		}
	}
}

// bitnami derives properties from the image's variables.
type bitnami struct {
	*environment
	properties map[string]string
	protocols  map[string]string // of the listeners in use, by name in upper case
	// isImage says that the environment has a variable with bitnamiPrefix.
	isImage bool
}

func (e *environment) applyBitnami(properties map[string]string) {
	b := bitnami{environment: e, properties: properties}
	for name := range e.variables {
		b.isImage = b.isImage || strings.HasPrefix(name, bitnamiPrefix)
	}
	if b.isImage {
		b.applyFormerDefaults()
	}
	b.protocols = protocolsInUse(properties)
	if allow := strings.ToLower(e.variables["ALLOW_PLAINTEXT_LISTENER"]); (allow == "no" || allow == "false") &&
		(len(b.protocols) == 0 || len(b.listenersWith("PLAINTEXT")) > 0) {
		b.warnUnused("plaintext listeners are opened nevertheless", "ALLOW_PLAINTEXT_LISTENER")
	}
	b.applyTLS()
	b.applyLogins()
}

// applyFormerDefaults serves the files that were written for the image up to Kafka 3.4.
func (b bitnami) applyFormerDefaults() {
	// These are the former names of the client variables, and no properties.
	delete(b.properties, "broker.user")
	delete(b.properties, "broker.password")
	// The image's own server.properties named the controller listener.
	if protocolsInUse(b.properties)["CONTROLLER"] != "" && b.properties["zookeeper.connect"] == "" &&
		len(splitList(b.properties["listeners"])) > 1 {
		b.derive("", "controller.listener.names", "CONTROLLER")
	}
}

// protocolsInUse returns the security protocol of each listener that a node opens or reaches controllers on.
func protocolsInUse(properties map[string]string) map[string]string {
	protocols := map[string]string{}
	for _, entry := range splitList(properties["listeners"] + "," + properties["controller.listener.names"]) {
		if name, _, _ := strings.Cut(strings.ToUpper(entry), "://"); name != "" {
			protocols[name] = name
		}
	}
	for _, entry := range splitList(strings.ToUpper(properties["listener.security.protocol.map"])) {
		name, protocol, _ := strings.Cut(entry, ":")
		if name = trim(name); protocols[name] != "" || name == "PLAINTEXT" && properties["listeners"] == "" {
			protocols[name] = trim(protocol)
		}
	}
	return protocols
}

// listenersWith returns, sorted, the listeners that have one of the protocols.
func (b bitnami) listenersWith(protocols ...string) []string {
	return slices.DeleteFunc(sortedKeys(b.protocols), func(name string) bool {
		return !slices.Contains(protocols, b.protocols[name])
	})
}

func prefixOf(listener string) string { return listenerPrefix + strings.ToLower(listener) + "." }

// derive sets a property to a value that is not empty, unless the property is set.
func (b bitnami) derive(variable, property, value string) {
	switch old, has := b.properties[property]; {
	case value == "":
	case !has:
		b.properties[property] = value
	case trim(old) != value && b.variables[variable] != "":
		b.logger.Warn("a variable is overridden by a setting", "variable", variable, "setting", property)
	}
}

// warnUnused logs those of the variables that are set.
func (b bitnami) warnUnused(cause string, variables ...string) {
	set := slices.DeleteFunc(slices.Clone(variables), func(name string) bool { return b.variables[name] == "" })
	if len(set) > 0 {
		b.logger.Warn("these variables have no effect", "names", set, "cause", cause)
	}
}

// find returns the path of a file in the image's configuration directories, or "".
func (b bitnami) find(name string) string {
	for _, dir := range []string{cmp.Or(b.variables["KAFKA_MOUNTED_CONF_DIR"], bitnamiMountedDir), bitnamiOwnDir} {
		if file := path.Join(dir, name); b.exists(file) {
			return file
		}
	}
	return ""
}

var listenerAuthVariable = lazy.Regexp(`^KAFKA_TLS_(.+)_CLIENT_AUTH$`)

func (b bitnami) applyTLS() {
	const typeVariable, passwordVariable = "KAFKA_TLS_TYPE", "KAFKA_CERTIFICATE_PASSWORD"
	const trustVariable, authVariable = "KAFKA_TLS_TRUSTSTORE_FILE", "KAFKA_TLS_CLIENT_AUTH"
	all := []string{typeVariable, passwordVariable, trustVariable, authVariable}
	listeners := b.listenersWith("SSL", "SASL_SSL")
	for _, name := range sortedKeys(b.variables) {
		match := listenerAuthVariable().FindStringSubmatch(name)
		if match != nil && !slices.Contains(listeners, match[1]) {
			b.warnUnused("no listener with TLS is called "+match[1], name)
		}
	}
	if len(listeners) == 0 {
		b.warnUnused("no listener uses TLS", all...)
		return
	}
	before := maps.Clone(b.properties)
	for _, listener := range listeners {
		variable := "KAFKA_TLS_" + listener + "_CLIENT_AUTH"
		b.derive(variable, prefixOf(listener)+"ssl.client.auth", b.variables[variable])
	}
	b.derive(authVariable, "ssl.client.auth", b.variables[authVariable])
	if b.isImage || slices.ContainsFunc(all, func(name string) bool { return b.variables[name] != "" }) {
		storeType := strings.ToLower(cmp.Or(b.variables[typeVariable], "JKS"))
		keys := b.find("certs/kafka.keystore." + storeType)
		if keys != "" {
			b.derive("", "ssl.client.auth", "required") // the image's default
		}
		if _, inline := b.properties["ssl.keystore.key"]; !inline {
			b.derive("", "ssl.keystore.location", keys)
		}
		if storeType == "pem" && keys != "" && b.properties["ssl.keystore.location"] == keys {
			b.derive("", "ottla.ssl.key.location", b.find("certs/kafka.keystore.key"))
		}
		if _, inline := b.properties["ssl.truststore.certificates"]; !inline {
			// Without a trust store the node would trust the system's authorities, so a missing one must fail.
			trusted := cmp.Or(b.variables[trustVariable], b.find("certs/kafka.truststore."+storeType))
			if trusted == "" && keys != "" {
				trusted = path.Join(path.Dir(keys), "kafka.truststore."+storeType)
			}
			b.derive(trustVariable, "ssl.truststore.location", trusted)
		}
		b.derive(passwordVariable, "ssl.key.password", b.variables[passwordVariable])
		for _, store := range []string{"ssl.keystore.", "ssl.truststore."} {
			b.derive(typeVariable, store+"type", b.variables[typeVariable])
			if storeType != "pem" {
				b.derive(passwordVariable, store+"password", b.variables[passwordVariable])
			}
		}
	}
	b.logDerived(before)
}

// logDerived names the properties that have been added since before. They change who can connect.
func (b bitnami) logDerived(before map[string]string) {
	added := slices.DeleteFunc(sortedKeys(b.properties), func(name string) bool {
		_, had := before[name]
		return had
	})
	if len(added) > 0 {
		b.logger.Warn("these security settings come from the variables and files of Bitnami's image", "names", added)
	}
}
