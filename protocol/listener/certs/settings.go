package certs

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
)

// lookup returns a setting's value, and false if it is not set.
type lookup func(name string) (string, bool)

// text returns a setting without surrounding space, or "" if it is not set.
func (l lookup) text(name string) string {
	if value, ok := l(name); ok {
		return strings.TrimSpace(value)
	}
	return ""
}

func (l lookup) list(name string) []string {
	return strings.FieldsFunc(l.text(name), func(r rune) bool { return r == ',' || r == ' ' || r == '\t' })
}

// oneOf checks that a setting is empty or has one of the values, in any case.
func (l lookup) oneOf(name string, values ...string) error {
	value := l.text(name)
	if value == "" || slices.ContainsFunc(values, func(v string) bool { return strings.EqualFold(v, value) }) {
		return nil
	}
	return fmt.Errorf("%s=%s is not supported: use %s", name, value, strings.Join(values, " or "))
}

func (l lookup) checkStoreTypes() error {
	return cmp.Or(l.oneOf("ssl.keystore.type", "JKS", "PKCS12", "PEM"),
		l.oneOf("ssl.truststore.type", "JKS", "PKCS12", "PEM"))
}

// policy is the settings that stay the same when the stores are reloaded.
type policy struct {
	minVersion, maxVersion uint16
	suites12, suites13     []uint16 // both nil: Go's defaults
	unavailable            []string // suites that Java has and Go does not
	clientAuth             tls.ClientAuthType
	checkHost              bool
	rules                  Rules
}

const (
	clientAuthKey = "ssl.client.auth"
	endpointKey   = "ssl.endpoint.identification.algorithm"
	rulesKey      = "ssl.principal.mapping.rules"
)

func readPolicy(l lookup) (policy, error) {
	p := policy{checkHost: true}
	for _, err := range []error{
		l.oneOf(clientAuthKey, "required", "requested", "none"),
		l.oneOf(endpointKey, "https", "none"),
		l.checkStoreTypes(),
		// Other values of these four are Java plug-ins, which may check what this package would not.
		l.oneOf("ssl.engine.factory.class", "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"),
		l.oneOf("ssl.provider", "SunJSSE"),
		l.oneOf("ssl.keymanager.algorithm", "SunX509", "NewSunX509", "PKIX"),
		l.oneOf("ssl.trustmanager.algorithm", "PKIX", "SunPKIX", "SunX509", "X509", "X.509"),
	} {
		if err != nil {
			return p, err
		}
	}
	switch strings.ToLower(l.text(clientAuthKey)) {
	case "required":
		p.clientAuth = tls.RequireAndVerifyClientCert
	case "requested":
		p.clientAuth = tls.VerifyClientCertIfGiven
	}
	if _, set := l(endpointKey); set {
		p.checkHost = strings.EqualFold(l.text(endpointKey), "https")
	}
	rules, set := l(rulesKey)
	if !set {
		rules = defaultRule
	}
	var err error
	if p.rules, err = parseRules(rules); err != nil {
		return p, fmt.Errorf("%s: %w", rulesKey, err)
	}
	if err := p.readVersions(l.list("ssl.enabled.protocols")); err != nil {
		return p, err
	}
	err = p.readSuites(l.list("ssl.cipher.suites"))
	return p, err
}

func (p *policy) readVersions(names []string) error {
	if len(names) == 0 {
		names = []string{"TLSv1.2", "TLSv1.3"}
	}
	var versions []uint16
	for _, name := range names {
		switch name {
		case "TLSv1.2":
			versions = append(versions, tls.VersionTLS12)
		case "TLSv1.3":
			versions = append(versions, tls.VersionTLS13)
		case "TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello": // old files list them; Java refuses them too
		default:
			return fmt.Errorf("ssl.enabled.protocols: unknown protocol %q: use TLSv1.2 or TLSv1.3", name)
		}
	}
	if len(versions) == 0 {
		return errors.New("ssl.enabled.protocols: versions before TLS 1.2 are not supported: add TLSv1.2 or TLSv1.3")
	}
	p.minVersion, p.maxVersion = slices.Min(versions), slices.Max(versions)
	return nil
}

// javaSuite matches the names of Java's cipher suites up to TLS 1.2. It tells a suite that Go lacks
// from a misspelt one.
const javaSuite = `^(TLS|SSL)_((ECDHE?_(RSA|ECDSA)|DHE_(RSA|DSS)|RSA)_WITH_` +
	`(AES_(128|256)_(GCM|CBC)|CHACHA20_POLY1305|3DES_EDE_CBC|RC4_128)_(SHA|SHA256|SHA384|MD5)` +
	`|EMPTY_RENEGOTIATION_INFO_SCSV)$`

// readSuites also drops a TLS version for which no suite is listed, as Java does.
func (p *policy) readSuites(names []string) error {
	if len(names) == 0 {
		return nil
	}
	supported := tls.CipherSuites()
	for _, name := range names {
		i := slices.IndexFunc(supported, func(s *tls.CipherSuite) bool { return s.Name == name })
		switch {
		case i >= 0 && slices.Contains(supported[i].SupportedVersions, tls.VersionTLS13):
			p.suites13 = append(p.suites13, supported[i].ID)
		case i >= 0:
			p.suites12 = append(p.suites12, supported[i].ID)
		case regexp.MustCompile(javaSuite).MatchString(name):
			p.unavailable = append(p.unavailable, name)
		default:
			return fmt.Errorf("ssl.cipher.suites: unknown cipher suite %q", name)
		}
	}
	if p.suites12 == nil {
		p.minVersion = tls.VersionTLS13
	}
	if p.suites13 == nil {
		p.maxVersion = tls.VersionTLS12
	}
	if p.minVersion > p.maxVersion {
		return errors.New("ssl.cipher.suites has no supported suite for the versions in ssl.enabled.protocols: " +
			"add TLS_AES_256_GCM_SHA384 or an ECDHE suite with AES-GCM")
	}
	return nil
}

// config returns what both sides have in common.
func (p *policy) config() *tls.Config {
	return &tls.Config{
		MinVersion: p.minVersion, MaxVersion: p.maxVersion, CipherSuites: p.suites12,
		VerifyConnection: p.checkSuite,
		// A resumed session would outlive a change of the stores, and Kafka connections are long-lived.
		SessionTicketsDisabled: true,
		// Small first records help a browser to render early. Here they only cost CPU.
		DynamicRecordSizingDisabled: true,
	}
}

// checkSuite enforces ssl.cipher.suites in TLS 1.3, where crypto/tls has no setting for it.
func (p *policy) checkSuite(state tls.ConnectionState) error {
	if state.Version == tls.VersionTLS13 && p.suites13 != nil && !slices.Contains(p.suites13, state.CipherSuite) {
		return fmt.Errorf("cipher suite %s is not in ssl.cipher.suites", tls.CipherSuiteName(state.CipherSuite))
	}
	return nil
}

// hideUnlistedSuites makes crypto/tls choose a listed TLS 1.3 suite, by overwriting the others in the
// parsed offer that it chooses from. Security does not depend on this: checkSuite has the last word.
func (p *policy) hideUnlistedSuites(hello *tls.ClientHelloInfo) {
	const reserved = 0x0a0a // RFC 8701: never a real suite
	if p.suites13 == nil {
		return
	}
	if c, ok := hello.Conn.(*acceptedConn); ok {
		c.edited, c.offered = hello.CipherSuites, slices.Clone(hello.CipherSuites)
	}
	for i, id := range hello.CipherSuites {
		if isTLS13 := id>>8 == 0x13; isTLS13 && !slices.Contains(p.suites13, id) {
			hello.CipherSuites[i] = reserved
		}
	}
}

// Accept is tls.Server for a configuration from Store.ServerConfig.
func Accept(nc net.Conn, config *tls.Config) *tls.Conn {
	return tls.Server(&acceptedConn{Conn: nc}, config)
}

// acceptedConn undoes hideUnlistedSuites at the server's first write, when the suite has been chosen.
// That write may be a HelloRetryRequest, and crypto/tls refuses a second offer that differs from the first.
type acceptedConn struct {
	net.Conn
	edited, offered []uint16
}

func (c *acceptedConn) Write(b []byte) (int, error) {
	if c.edited != nil {
		copy(c.edited, c.offered)
		c.edited, c.offered = nil, nil
	}
	return c.Conn.Write(b)
}
