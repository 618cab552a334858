package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"

	"ottla/internal/base/lazy"
)

// secretsDir is where Kafka's container images look for key stores and their password files.
const secretsDir = "/etc/kafka/secrets"

// imageVariables configure Kafka's images, scripts and JVM, or ottla's commands. They are no properties.
var imageVariables = lazy.Regexp(`^(KAFKA_(VERSION|HOME|DEBUG|(.*_)?OPTS|(TOOLS_)?LOG4J_.*|JMX_.*|` +
	`(KRAFT_)?CLUSTER_ID|SSL_(KEY|KEYSTORE|TRUSTSTORE)_(FILENAME|CREDENTIALS))|` +
	`OTTLA_(SECRET|BROKERS|HTTP|CLIENT_.*|RECORD_.*|BINARY|FAILPOINT|SABOTAGE))$`)

// serviceVariables are what Kubernetes injects for a service whose name begins with kafka or ottla.
var serviceVariables = lazy.Regexp(`_(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_\d+_(TCP|UDP|SCTP)(_.*)?)?)$`)

// ApplyEnvironment returns the properties of a file with those from NAME=VALUE pairs laid over them.
//
// After its prefix, a variable's name is the property's in upper case, with _ for a dot, __ for an
// underscore and ___ for a dash. The prefixes are, from weakest to strongest: KAFKA_CFG_ (Bitnami's
// image), KAFKA_ (Apache's and Confluent's) and OTTLA_. The values of the first two have the escapes
// of a properties file. readFile reads the files that the images' own variables name. The logger is
// told the names, never the values, of the variables that override a setting or change in reading.
func ApplyEnvironment(
	file map[string]string, environ []string, readFile func(string) ([]byte, error), logger *slog.Logger,
) (map[string]string, error) {
	e := &environment{variables: map[string]string{}, readFile: readFile, logger: logger}
	for _, pair := range environ {
		if name, value, ok := strings.Cut(pair, "="); ok {
			e.variables[name] = value
		}
	}
	if strings.EqualFold(e.variables["KAFKA_COMPRESSION_TYPE"], "none") { // only a producer has this value
		delete(e.variables, "KAFKA_COMPRESSION_TYPE")
	}
	e.readFileVariables()
	e.readProperties()
	out := e.overlay(file)
	e.applyBitnami(out)
	if err := errors.Join(e.failed...); err != nil {
		return nil, err
	}
	return out, nil
}

// environment is the state of one ApplyEnvironment.
type environment struct {
	variables map[string]string
	readFile  func(string) ([]byte, error)
	logger    *slog.Logger

	assignments []assignment // from weakest to strongest
	failed      []error
}

// assignment is a property that a variable sets.
type assignment struct{ variable, property, value string }

// readProperties fills in the assignments.
func (e *environment) readProperties() {
	for _, name := range []string{"KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLUSTER_ID", "CLUSTER_ID"} {
		// Other software uses CLUSTER_ID too, so a value that Kafka could not have is not an error.
		if id := e.variables[name]; id != "" && clusterID(id) == nil {
			e.assign(name, "ottla.cluster.id", id)
		}
	}
	for _, prefix := range []string{bitnamiPrefix, "KAFKA_", "OTTLA_"} {
		for _, name := range sortedKeys(e.variables) {
			if property := propertyOf(name, prefix); property != "" {
				e.assign(name, property, e.variables[name])
			}
		}
		if prefix == "KAFKA_" {
			e.readStoreVariables()
		}
	}
}

// readStoreVariables reads the variables that name a store or its password file in secretsDir. Apache's
// and Confluent's images look at them only if an advertised listener's name ends in SSL, and then
// prefer them to the variables of the settings themselves.
func (e *environment) readStoreVariables() {
	withTLS := strings.Contains(e.variables["KAFKA_ADVERTISED_LISTENERS"], "SSL://")
	withClientAuth := slices.Contains([]string{"required", "requested"}, trim(e.variables["KAFKA_SSL_CLIENT_AUTH"]))
	isSet := func(property string) bool {
		return slices.ContainsFunc(e.assignments, func(a assignment) bool {
			return a.property == property && a.value != ""
		})
	}
	for _, store := range []string{"keystore", "truststore", "key"} {
		prefix := "KAFKA_SSL_" + strings.ToUpper(store)
		location, password := "ssl."+store+".location", "ssl."+store+".password"
		required := withTLS && (store != "truststore" || withClientAuth)
		if name := e.variables[prefix+"_FILENAME"]; name != "" {
			if file := path.Join(secretsDir, name); !isSet(location) || required && e.exists(file) {
				e.assign(prefix+"_FILENAME", location, file)
			}
		}
		name := e.variables[prefix+"_CREDENTIALS"]
		if name == "" || isSet(password) && !required {
			continue
		}
		content, err := e.readFile(path.Join(secretsDir, name))
		if err == nil {
			e.assign(prefix+"_CREDENTIALS", password, strings.TrimRight(string(content), "\r\n"))
			continue
		}
		err = fmt.Errorf("%s_CREDENTIALS must name a file in %s: %w", prefix, secretsDir, withoutPath(err))
		if required && !isSet(password) {
			e.failed = append(e.failed, err)
		} else {
			e.logger.Warn("a variable has no effect", "cause", err)
		}
	}
}

func (e *environment) exists(file string) bool {
	_, err := e.readFile(file)
	return !errors.Is(err, fs.ErrNotExist)
}

// withoutPath drops the path from a file error: a variable may hold the password itself by mistake.
func withoutPath(err error) error { return cmp.Or(errors.Unwrap(err), err) }

// overlay returns the file's properties with the assignments applied.
func (e *environment) overlay(file map[string]string) map[string]string {
	// The images take an empty list of listeners for unset.
	e.assignments = slices.DeleteFunc(e.assignments, func(a assignment) bool {
		return (a.property == "listeners" || a.property == "advertised.listeners") && trim(a.value) == ""
	})
	out := map[string]string{}
	maps.Copy(out, file)
	listeners, advertised := maps.Clone(out), ""
	for _, a := range e.assignments {
		if listeners[a.property] = a.value; a.property == "advertised.listeners" {
			advertised = a.value
		}
	}
	if _, has := listeners["listeners"]; !has && advertised != "" && trim(listeners["process.roles"]) != "controller" {
		out["listeners"] = onAllInterfaces(advertised)
		listeners["listeners"] = out["listeners"]
	}
	sources := map[string]string{}
	for _, a := range e.assignments {
		a.property = restoreSeparators(a.property, listeners)
		if old, has := out[a.property]; has && trim(old) != trim(a.value) {
			e.logOverride(a, a.property, cmp.Or(sources[a.property], "the file"))
		} else if d := ListenerSetting(a.property); !has && d != nil {
			if old, has := file[d.Name]; has && trim(old) != trim(a.value) {
				e.logOverride(a, d.Name, "the file")
			}
		}
		out[a.property], sources[a.property] = a.value, a.variable
	}
	return out
}

// securityNames matches the settings that decide about encryption, logins or access.
var securityNames = lazy.Regexp(
	`(^|\.)(ssl|sasl|scram|jaas|security|secret|principal|authorizer|acls?|super|token|login|console|pprof|` +
		`listeners?|providers|policy\.class)(\.|$)`)

func (e *environment) logOverride(a assignment, overridden, source string) {
	log, message := e.logger.Info, "a variable overrides a setting"
	if securityNames().MatchString(overridden) {
		log, message = e.logger.Warn, "a variable overrides a security setting"
	}
	log(message, "variable", a.variable, "setting", overridden, "from", source)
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
	case imageVariables().MatchString(variable) || serviceVariables().MatchString(variable) ||
		bitnamiVariables().MatchString(variable):
		return ""
	}
	return property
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
