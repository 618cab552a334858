// Package jvm reads the options that Apache Kafka's scripts and images pass to the Java virtual
// machine. Some of its system properties are security settings, such as the JAAS file and the
// default trust store.
package jvm

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"ottla/internal/base/lazy"
	"ottla/protocol/listener/certs"
)

// variables hold JVM options. They are in the order in which Java sees them, so the last one wins.
var variables = []string{
	"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_GC_LOG_OPTS",
	"KAFKA_JMX_OPTS", "KAFKA_LOG4J_OPTS", "KAFKA_OPTS", "EXTRA_ARGS", "_JAVA_OPTIONS",
}

// imageVariables show that the environment is written for one of Kafka's images.
var imageVariables = []string{"LISTENERS", "ADVERTISED_LISTENERS", "NODE_ID", "PROCESS_ROLES"}

// Options returns the JVM options of an environment as one command line. A host may set the variables
// without the prefix KAFKA_ for other programs, so they count only in the environment of an image.
// Otherwise their options are returned as foreign.
func Options(getenv func(string) string) (options, foreign string) {
	inImage := slices.ContainsFunc(imageVariables, func(name string) bool {
		return getenv("KAFKA_"+name)+getenv("KAFKA_CFG_"+name) != ""
	})
	for _, name := range variables {
		if inImage || strings.HasPrefix(name, "KAFKA_") {
			options += " " + getenv(name)
		} else {
			foreign += " " + getenv(name)
		}
	}
	return options, foreign
}

// Properties are Java's system properties, by name.
type Properties map[string]string

var definition = lazy.Regexp(`(?:^|\s)["']?-D([^\s=]+)(?:=("[^"]*"|'[^']*'|\S*))?`)

// Parse returns the -Dname=value options of a command line.
func Parse(options string) Properties {
	p := Properties{}
	for _, match := range definition().FindAllStringSubmatch(options, -1) {
		p[match[1]] = strings.Trim(match[2], `"'`)
	}
	return p
}

var reference = lazy.Regexp(`\$\{\{.*?\}\}|\$\{[^}]*\}`)

// Expand replaces each ${name} with that property, and reports whether all of them are set. As in
// Java, ${{text}} stays as it is.
func (p Properties) Expand(text string) (expanded string, complete bool) {
	complete = true
	expanded = reference().ReplaceAllStringFunc(text, func(written string) string {
		if strings.HasPrefix(written, "${{") {
			return written
		}
		value, set := p.lookUp(written[2 : len(written)-1])
		complete = complete && set
		return value
	})
	return expanded, complete
}

// lookUp also knows the properties for paths that every JVM defines.
func (p Properties) lookUp(name string) (string, bool) {
	if value, set := p[name]; set {
		return value, true
	}
	switch name {
	case "/", "file.separator":
		return "/", true
	case "java.io.tmpdir":
		return os.TempDir(), true
	case "user.dir":
		dir, err := os.Getwd()
		return dir, err == nil
	case "user.home":
		dir, err := os.UserHomeDir()
		return dir, err == nil
	}
	return "", false
}

// The properties of the default trust store.
const (
	TrustStore         = "javax.net.ssl.trustStore"
	trustStorePassword = TrustStore + "Password"
	trustStoreType     = TrustStore + "Type"
	checkRevocation    = "com.sun.net.ssl.checkRevocation"
)

// The properties that name the JAAS file, and the files and URLs that OAUTHBEARER may read.
const (
	LoginConfig  = "java.security.auth.login.config"
	AllowedURLs  = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
	AllowedFiles = "org.apache.kafka.sasl.oauthbearer.allowed.files"
)

// The properties that name krb5.conf, and override its default realm.
const (
	KerberosConfig = "java.security.krb5.conf"
	KerberosRealm  = "java.security.krb5.realm"
)

// Lookup finds a setting such as ssl.truststore.location, and reports whether it is set.
type Lookup = func(name string) (string, bool)

// WithTrustStore returns TLS settings that fall back to the JVM's trust store if they have none of
// their own, as they do in Kafka, and logs that. An option that cannot be followed is an error if the
// settings ask for client certificates. Otherwise it is a warning, and the system's authorities
// apply, as in Java when the file is missing.
func (p Properties) WithTrustStore(own Lookup, logger *slog.Logger) (Lookup, error) {
	text := func(name string) string {
		value, _ := own(name)
		return strings.ToLower(strings.TrimSpace(value))
	}
	admitsClients := text("ssl.client.auth") == "required" || text("ssl.client.auth") == "requested"
	if strings.EqualFold(p[checkRevocation], "true") {
		err := fmt.Errorf("-D%s=true: ottla cannot check whether a certificate is revoked", checkRevocation)
		if admitsClients {
			return nil, err
		}
		logger.Warn("a JVM option has no effect", "cause", err)
	}
	if p[TrustStore] == "" {
		return own, nil
	}
	hasOwn := func() bool { return text("ssl.truststore.location")+text("ssl.truststore.certificates") != "" }
	if !hasOwn() {
		switch err := p.checkTrustStore(); {
		case err != nil && admitsClients:
			return nil, err
		case err != nil:
			logger.Warn("cannot use the JVM's trust store: trusting the system's authorities", "cause", err)
			return own, nil
		case admitsClients:
			logger.Warn("admitting clients whose certificates the JVM's trust store accepts", "file", p[TrustStore])
		default:
			logger.Info("verifying servers with the JVM's trust store", "file", p[TrustStore])
		}
	}
	return func(name string) (string, bool) {
		if strings.HasPrefix(name, "ssl.truststore.") && !hasOwn() { // a reload may add or remove a store
			return p.trustStoreSetting(name)
		}
		return own(name)
	}, nil
}

// trustStoreSetting is a Lookup for the JVM's trust store.
func (p Properties) trustStoreSetting(name string) (string, bool) {
	switch name {
	case "ssl.truststore.location":
		return p[TrustStore], true
	case "ssl.truststore.password":
		return p[trustStorePassword], true
	}
	return "", false // the type is recognised by the content
}

func (p Properties) checkTrustStore() error {
	if _, err := certs.NewClient(certs.Options{Lookup: p.trustStoreSetting}); err != nil {
		return errors.New(strings.NewReplacer("ssl.truststore.location", "-D"+TrustStore,
			"ssl.truststore.password", "-D"+trustStorePassword).Replace(err.Error()))
	}
	return nil
}

// supported are the properties for TLS and logins that ottla reads.
var supported = []string{
	TrustStore, trustStorePassword, trustStoreType, checkRevocation, LoginConfig, AllowedURLs, AllowedFiles,
	KerberosConfig, KerberosRealm, "http.proxyHost", "https.proxyHost",
}

// Supported lists, sorted, the properties for TLS and logins that ottla reads.
func (p Properties) Supported() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p)), func(name string) bool {
		return !slices.Contains(supported, name)
	})
}

// Ignored lists, sorted, the properties that configure TLS or logins in Java and have no effect here.
func (p Properties) Ignored() []string {
	prefixes := []string{"javax.net.ssl.", "jdk.tls.", "java.security.properties", "https.protocols",
		"https.cipherSuites", "socksProxy", "http.proxyUser", "https.proxyUser", "oauth.",
		"org.apache.kafka.allowed.", "org.apache.kafka.disallowed."}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p)), func(name string) bool {
		return slices.Contains(supported, name) ||
			!slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	})
}

// Proxy is an http.Transport's Proxy. It follows http.proxyHost, https.proxyHost, their ports and
// http.nonProxyHosts, and otherwise the usual environment variables.
func (p Properties) Proxy(r *http.Request) (*url.URL, error) {
	scheme := r.URL.Scheme
	host, port := p[scheme+".proxyHost"], p[scheme+".proxyPort"]
	if host == "" {
		return http.ProxyFromEnvironment(r)
	}
	direct, set := p["http.nonProxyHosts"]
	if !set || direct != "" { // Java adds the loopback addresses to any list but an empty one
		direct += "|localhost|127.*|::1"
	}
	for pattern := range strings.SplitSeq(strings.ToLower(direct), "|") {
		if matches, err := path.Match(pattern, strings.ToLower(r.URL.Hostname())); err == nil && matches {
			return nil, nil
		}
	}
	if strings.Contains(host, "@") { // a failure to connect would quote the password
		return nil, fmt.Errorf("-D%s.proxyHost takes only a host name: for a proxy with a password, set %s_PROXY instead",
			scheme, strings.ToUpper(scheme))
	}
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[scheme]
	}
	return &url.URL{Scheme: "http", Host: net.JoinHostPort(host, port)}, nil
}
