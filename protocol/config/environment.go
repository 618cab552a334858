package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// secretsDir is where Kafka's container images look for key stores and their password files.
const secretsDir = "/etc/kafka/secrets"

// imageVariables configure Kafka's images, scripts and JVM, or ottla's commands. They are no properties.
var imageVariables = regexp.MustCompile(`^(KAFKA_(VERSION|HOME|DEBUG|(.*_)?OPTS|(TOOLS_)?LOG4J_.*|JMX_.*|` +
	`(KRAFT_)?CLUSTER_ID|SSL_(KEY|KEYSTORE|TRUSTSTORE)_(FILENAME|CREDENTIALS))|` +
	`OTTLA_(SECRET|BROKERS|HTTP|CLIENT_.*|BINARY|FAILPOINT|SABOTAGE))$`)

// serviceVariables are what Kubernetes injects for a service whose name begins with kafka or ottla.
var serviceVariables = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_\d+_(TCP|UDP|SCTP)(_.*)?)?)$`)

// WithEnvironment returns the properties of a file with those from NAME=VALUE pairs laid over them.
//
// After its prefix, a variable's name is the property's in upper case, with _ for a dot, __ for an
// underscore and ___ for a dash. The prefixes are, from weakest to strongest: KAFKA_CFG_ (Bitnami's
// image), KAFKA_ (Apache's and Confluent's) and OTTLA_. readFile reads the images' password files.
func WithEnvironment(
	file map[string]string, environ []string, readFile func(string) ([]byte, error),
) (map[string]string, error) {
	variables := map[string]string{}
	for _, pair := range environ {
		if name, value, ok := strings.Cut(pair, "="); ok {
			variables[name] = value
		}
	}
	if strings.EqualFold(variables["KAFKA_COMPRESSION_TYPE"], "none") { // only a producer has this value
		delete(variables, "KAFKA_COMPRESSION_TYPE")
	}
	set, err := imageConventions(variables, readFile)
	if err != nil {
		return nil, err
	}
	for _, prefix := range []string{"KAFKA_CFG_", "KAFKA_", "OTTLA_"} {
		for _, name := range sortedKeys(variables) {
			if property := propertyOf(name, prefix); property != "" {
				set[property] = variables[name]
			}
		}
	}
	for _, name := range []string{"listeners", "advertised.listeners"} {
		if strings.TrimSpace(set[name]) == "" { // the images take empty for unset
			delete(set, name)
		}
	}
	out := maps.Clone(file)
	if out == nil {
		out = map[string]string{}
	}
	maps.Copy(out, set)
	if _, has := out["listeners"]; !has && set["advertised.listeners"] != "" && trim(out["process.roles"]) != "controller" {
		out["listeners"] = onAllInterfaces(set["advertised.listeners"])
	}
	for _, name := range sortedKeys(set) {
		if meant := restoreSeparators(name, out); meant != name {
			delete(out, name)
			out[meant] = set[name]
		}
	}
	return out, nil
}

// propertyOf returns the property that a variable sets through prefix, or "". With OTTLA_, the
// "ottla." of ottla's own settings may be left out.
func propertyOf(variable, prefix string) string {
	rest, ok := strings.CutPrefix(variable, prefix)
	if !ok || prefix == "KAFKA_" && strings.HasPrefix(rest, "CFG_") {
		return ""
	}
	property := strings.NewReplacer("___", "-", "__", "_", "_", ".").Replace(strings.ToLower(rest))
	switch {
	case Lookup(Broker, property) != nil:
	case prefix == "OTTLA_" && Lookup(Broker, "ottla."+property) != nil:
		return "ottla." + property
	case imageVariables.MatchString(variable) || serviceVariables.MatchString(variable):
		return ""
	}
	return property
}

// imageConventions returns the properties that the images derive from variables of their own.
func imageConventions(variables map[string]string, readFile func(string) ([]byte, error)) (map[string]string, error) {
	set := map[string]string{}
	id := cmp.Or(variables["CLUSTER_ID"], variables["KAFKA_CLUSTER_ID"], variables["KAFKA_KRAFT_CLUSTER_ID"])
	// Other software uses CLUSTER_ID too, so a value that Kafka could not have is not an error.
	if id != "" && clusterID(id) == nil {
		set["ottla.cluster.id"] = id
	}
	var failed []error
	for _, store := range []string{"keystore", "truststore", "key"} {
		variable := "KAFKA_SSL_" + strings.ToUpper(store)
		if name := variables[variable+"_FILENAME"]; name != "" {
			set["ssl."+store+".location"] = path.Join(secretsDir, name)
		}
		if name := variables[variable+"_CREDENTIALS"]; name != "" && variables[variable+"_PASSWORD"] == "" {
			password, err := readFile(path.Join(secretsDir, name))
			if err != nil { // the path is left out: the variable may hold the password itself by mistake
				failed = append(failed, fmt.Errorf("%s_CREDENTIALS must name a file in %s: %w",
					variable, secretsDir, cmp.Or(errors.Unwrap(err), err)))
			}
			set["ssl."+store+".password"] = strings.TrimRight(string(password), "\r\n")
		}
	}
	return set, errors.Join(failed...)
}

// onAllInterfaces derives listeners from advertised.listeners, as the images do.
func onAllInterfaces(advertised string) string {
	entries := splitList(advertised)
	for i, entry := range entries {
		name, address, _ := strings.Cut(entry, "://")
		if colon := strings.LastIndexByte(address, ':'); colon >= 0 {
			entries[i] = name + "://" + address[colon:]
		}
	}
	return strings.Join(entries, ",")
}

// restoreSeparators corrects a listener's setting whose variable has a single _ for the underscore in
// the listener's name, as in KAFKA_LISTENER_NAME_SASL_SSL_..., or for the dashes of a SCRAM mechanism.
func restoreSeparators(name string, properties map[string]string) string {
	rest, ok := strings.CutPrefix(name, listenerPrefix)
	if !ok {
		return name
	}
	rest = strings.Replace(rest, ".scram.sha.", ".scram-sha-", 1)
	var listeners []string
	for _, entry := range splitList(properties["listeners"] + "," + properties["listener.security.protocol.map"]) {
		listener, _, _ := strings.Cut(strings.ToLower(entry), ":")
		listeners = append(listeners, strings.TrimSpace(listener))
	}
	slices.SortFunc(listeners, func(a, b string) int { return len(a) - len(b) })
	for _, listener := range listeners {
		setting, ok := strings.CutPrefix(rest, strings.NewReplacer("_", ".", "-", ".").Replace(listener)+".")
		mechanism, ofMechanism, _ := strings.Cut(setting, ".")
		isMechanism := mechanism == "plain" || mechanism == "oauthbearer" || strings.HasPrefix(mechanism, "scram-")
		if ok && (Lookup(Broker, setting) != nil || isMechanism && Lookup(Broker, ofMechanism) != nil) {
			return listenerPrefix + listener + "." + setting
		}
	}
	return listenerPrefix + rest
}
