// Package jvm reads the options that Apache Kafka's scripts and images pass to the Java virtual
// machine. Some of its system properties are security settings, such as the JAAS file and the
// default trust store.
package jvm

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ottla/protocol/listener/certs"
)

// variables hold JVM options. They are in the order in which Java sees them, so the last one wins.
var variables = []string{
	"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_GC_LOG_OPTS",
	"KAFKA_JMX_OPTS", "KAFKA_LOG4J_OPTS", "KAFKA_OPTS", "EXTRA_ARGS", "_JAVA_OPTIONS",
}

// Options returns the JVM options of an environment as one command line.
func Options(getenv func(string) string) string {
	var options []string
	for _, name := range variables {
		options = append(options, getenv(name))
	}
	return strings.Join(options, " ")
}

// Properties are Java's system properties, by name.
type Properties map[string]string

var definition = regexp.MustCompile(`(?:^|\s)["']?-D([^\s=]+)(?:=("[^"]*"|'[^']*'|\S*))?`)

// Parse returns the -Dname=value options of a command line.
func Parse(options string) Properties {
	p := Properties{}
	for _, match := range definition.FindAllStringSubmatch(options, -1) {
		p[match[1]] = strings.Trim(match[2], `"'`)
	}
	return p
}

var reference = regexp.MustCompile(`\$\{\{.*?\}\}|\$\{[^}]*\}`)

// Expand replaces each ${name} with that property, and reports whether all of them are set. As in
// Java, ${{text}} stays as it is.
func (p Properties) Expand(text string) (expanded string, complete bool) {
	complete = true
	expanded = reference.ReplaceAllStringFunc(text, func(written string) string {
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

// Lookup finds a setting such as ssl.truststore.location, and reports whether it is set.
type Lookup = func(name string) (string, bool)

// WithTrustStore returns TLS settings that fall back to the JVM's trust store if they have none of
// their own, as they do in Kafka. The error says why that trust store cannot be used.
func (p Properties) WithTrustStore(own Lookup) (Lookup, error) {
	if strings.EqualFold(p[checkRevocation], "true") {
		return nil, fmt.Errorf("-D%s=true: ottla cannot check whether a certificate is revoked", checkRevocation)
	}
	hasOwn := func() bool {
		location, _ := own("ssl.truststore.location")
		inline, _ := own("ssl.truststore.certificates")
		return strings.TrimSpace(location+inline) != ""
	}
	if p[TrustStore] == "" || p.namesJavasOwnTrustStore() || hasOwn() {
		return own, nil
	}
	fallback := func(name string) (string, bool) {
		switch name {
		case "ssl.truststore.location":
			return p[TrustStore], true
		case "ssl.truststore.password":
			return p[trustStorePassword], true
		}
		return "", false // the type is recognised by the content
	}
	if _, err := certs.NewClient(certs.Options{Lookup: fallback}); err != nil {
		return nil, errors.New(strings.NewReplacer("ssl.truststore.location", "-D"+TrustStore,
			"ssl.truststore.password", "-D"+trustStorePassword).Replace(err.Error()))
	}
	return func(name string) (string, bool) {
		if strings.HasPrefix(name, "ssl.truststore.") && !hasOwn() { // a reload may bring a store of its own
			return fallback(name)
		}
		return own(name)
	}, nil
}

// namesJavasOwnTrustStore reports whether the trust store is the list of public authorities of a
// Java that is not installed. The system's authorities then take its place.
func (p Properties) namesJavasOwnTrustStore() bool {
	if filepath.Base(p[TrustStore]) != "cacerts" {
		return false
	}
	_, err := os.Stat(p[TrustStore])
	return errors.Is(err, fs.ErrNotExist)
}

// Ignored lists, sorted, the properties that configure TLS or logins in Java and have no effect here.
func (p Properties) Ignored() []string {
	prefixes := []string{"javax.net.ssl.", "jdk.tls.", "java.security.properties", "https.protocols",
		"https.cipherSuites", "socksProxy", "oauth.", "org.apache.kafka.allowed.", "org.apache.kafka.disallowed."}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p)), func(name string) bool {
		if name == TrustStore || name == trustStorePassword || name == trustStoreType {
			return !p.namesJavasOwnTrustStore()
		}
		return !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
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
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[scheme]
	}
	return &url.URL{Scheme: "http", Host: net.JoinHostPort(host, port)}, nil
}
