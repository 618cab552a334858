// Package login turns the security settings of a Kafka client properties file into options for
// franz-go, so that ottla's commands connect as Kafka's tools do.
package login

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	mechanisms "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/protocol/listener/certs"
	"ottla/protocol/sasl"
)

// dialTimeout is franz-go's default, which a custom dialer replaces.
const dialTimeout = 10 * time.Second

// Settings is how a client connects. The zero value is plaintext without a login.
type Settings struct {
	TLS bool
	// Properties holds the ssl.* and sasl.oauthbearer.* settings, by Kafka's names.
	Properties map[string]string

	Mechanism      string // "" does not log in
	User, Password string
	Delegated      bool   // User and Password are a delegation token's id and HMAC
	Token          string // for OAUTHBEARER; if empty, one is fetched from the token endpoint
	JavaOptions    string // the JVM options that apply to the token endpoint
	jaasOptions    map[string]string
}

// DialFunc has the shape of net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// FromProperties reads a client properties file. Besides sasl.jaas.config, it understands
// librdkafka's sasl.username, sasl.password and ssl.ca.location.
func FromProperties(properties map[string]string) (Settings, error) {
	s := Settings{Properties: map[string]string{}}
	for name, value := range properties {
		s.Properties[name] = strings.TrimSpace(value)
	}
	p := s.Properties
	if err := findMisspelt(p); err != nil {
		return s, err
	}
	if ca := p["ssl.ca.location"]; ca != "" && p["ssl.truststore.location"] == "" {
		s.Trust(ca)
	}
	protocol := strings.ToUpper(cmp.Or(p["security.protocol"], "PLAINTEXT"))
	s.TLS = strings.HasSuffix(protocol, "SSL")
	switch protocol {
	case "PLAINTEXT", "SSL":
		return s, nil
	case "SASL_PLAINTEXT", "SASL_SSL":
	default:
		return s, fmt.Errorf("invalid security.protocol %q: use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", protocol)
	}
	s.Mechanism = cmp.Or(p["sasl.mechanism"], p["sasl.mechanisms"], "GSSAPI")
	s.User, s.Password = p["sasl.username"], p["sasl.password"]
	if text := p["sasl.jaas.config"]; text != "" {
		modules, err := sasl.ParseJAAS(text)
		if err != nil {
			return s, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		if len(modules) != 1 {
			return s, fmt.Errorf("sasl.jaas.config has %d login modules, and a client needs one", len(modules))
		}
		s.jaasOptions = modules[0].Options
		s.User, s.Password = s.jaasOptions["username"], s.jaasOptions["password"]
		s.Delegated = strings.EqualFold(s.jaasOptions["tokenauth"], "true")
	}
	return s, nil
}

// Trust replaces the trust store with a PEM file.
func (s *Settings) Trust(file string) {
	s.replace("ssl.truststore.", map[string]string{"type": "PEM", "location": file})
}

// Identify replaces the key store with a certificate chain and its key, both as PEM.
func (s *Settings) Identify(chain, key string) {
	s.replace("ssl.keystore.", map[string]string{"type": "PEM", "certificate.chain": chain, "key": key})
}

func (s *Settings) replace(prefix string, values map[string]string) {
	replaced := map[string]string{}
	for name, value := range s.Properties {
		if !strings.HasPrefix(name, prefix) {
			replaced[name] = value
		}
	}
	for name, value := range values {
		replaced[prefix+name] = value
	}
	s.Properties = replaced
}

// Options loads the stores and checks the credentials for completeness. It opens no connection.
func (s Settings) Options() ([]kgo.Opt, error) {
	var opts []kgo.Opt
	if s.TLS {
		dial, err := s.Dialer(new(net.Dialer).DialContext)
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.Dialer(dial))
	}
	if s.Mechanism != "" {
		mechanism, err := s.mechanism()
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.SASL(mechanism))
	}
	return opts, nil
}

// Dialer puts TLS above dial, if the settings ask for it.
func (s Settings) Dialer(dial DialFunc) (DialFunc, error) {
	if !s.TLS {
		return dial, nil
	}
	store, err := s.store()
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		return dialTLS(ctx, dial, network, address, store.ClientConfig(host))
	}, nil
}

// TLSConfig loads the stores for connections to a host that is no broker.
func (s Settings) TLSConfig(host string) (*tls.Config, error) {
	store, err := s.store()
	if err != nil {
		return nil, err
	}
	return store.ClientConfig(host), nil
}

func (s Settings) store() (*certs.Store, error) {
	return certs.NewClient(certs.Options{Lookup: func(name string) (string, bool) {
		value, ok := s.Properties[name]
		return value, ok
	}})
}

// Subject returns the subject of the certificate that is the client's only login, as ACLs spell it.
// It is empty if there is no such certificate, or a choice of subjects. Options reports unusable stores.
func (s Settings) Subject() string {
	if !s.TLS || s.Mechanism != "" {
		return ""
	}
	store, err := s.store()
	if err != nil {
		return ""
	}
	var subject string
	for _, key := range store.ClientConfig("").Certificates {
		name, err := certs.DistinguishedName(key.Leaf.RawSubject)
		if err != nil || subject != "" && name != subject {
			return ""
		}
		subject = name
	}
	return subject
}

// HandshakeError says that the broker was reached, but the TLS handshake failed.
type HandshakeError struct{ cause error }

func (e *HandshakeError) Error() string { return "TLS handshake failed: " + e.cause.Error() }
func (e *HandshakeError) Unwrap() error { return e.cause }

func dialTLS(ctx context.Context, dial DialFunc, network, address string, config *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	socket, err := dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(socket, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = socket.Close() // the handshake's error says more
		return nil, &HandshakeError{certs.ExplainServerFailure(err)}
	}
	return conn, nil
}

func (s Settings) mechanism() (m mechanisms.Mechanism, err error) {
	scramAuth := scram.Auth{User: s.User, Pass: s.Password, IsToken: s.Delegated}
	switch strings.ToUpper(s.Mechanism) {
	case sasl.Plain:
		m = plain.Auth{User: s.User, Pass: s.Password}.AsMechanism()
	case sasl.ScramSHA256:
		m = scramAuth.AsSha256Mechanism()
	case sasl.ScramSHA512:
		m = scramAuth.AsSha512Mechanism()
	case sasl.OAuthBearer:
		return s.oauth()
	default:
		return nil, fmt.Errorf("the SASL mechanism %s is not supported: use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or "+
			"OAUTHBEARER", s.Mechanism)
	}
	if s.User == "" || s.Password == "" {
		return nil, fmt.Errorf("%s needs a user name and a password", s.Mechanism)
	}
	return m, nil
}

func (s Settings) oauth() (mechanisms.Mechanism, error) {
	extensions := map[string]string{}
	for option, value := range s.jaasOptions {
		if name, ok := strings.CutPrefix(option, "extension_"); ok {
			extensions[name] = value
		}
	}
	if s.Token != "" {
		return bearer{oauth.Auth{Token: s.Token, Extensions: extensions}.AsMechanism()}, nil
	}
	fetch, err := sasl.NewTokenSource(s.JavaOptions, s.Properties, s.jaasOptions)
	if err != nil {
		return nil, err
	}
	return bearer{oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		token, err := fetch(ctx)
		if err != nil {
			return oauth.Auth{}, &TokenError{err}
		}
		return oauth.Auth{Token: token, Extensions: extensions}, nil
	})}, nil
}
