package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Options say where a Store finds its settings.
type Options struct {
	// Name is the listener's name, for logs and metrics.
	Name string
	// Lookup returns the value of a setting such as ssl.keystore.location, and false if it is not
	// set. The Store applies Kafka's defaults. It looks up the key store and trust store settings
	// again at every reload.
	Lookup  func(name string) (value string, ok bool)
	Logger  *slog.Logger // nil logs nothing
	Metrics *Metrics     // nil counts nothing
}

// Store holds the TLS settings, keys and trusted certificates of one listener or client. Its methods
// may be called from any goroutine.
type Store struct {
	o       Options
	server  bool
	policy  policy
	current atomic.Pointer[material]

	mu       sync.Mutex  // serializes reloads, and guards the rest
	seen     fingerprint // of the files at the last poll
	rejected fingerprint // of the files whose failure was logged
	retry    bool        // the rejected files may become valid with time
	expired  *material   // the material whose expiry was logged
}

// NewServer loads the stores of a listener, which must have a key. The error is one line that names
// the setting at fault. The Store can also dial the same listener of other nodes.
func NewServer(o Options) (*Store, error) { return newStore(o, true) }

// NewClient loads the stores of a client. Without a key store the client shows no certificate, and
// without a trust store it trusts the system's certificate authorities.
func NewClient(o Options) (*Store, error) { return newStore(o, false) }

func newStore(o Options, server bool) (*Store, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	p, err := readPolicy(o.Lookup)
	if err != nil {
		return nil, err
	}
	s := &Store{o: o, server: server, policy: p}
	if err := s.load(readSources(o.Lookup, readFile)); err != nil {
		return nil, err
	}
	if len(p.unavailable) > 0 {
		o.Logger.Warn("some of ssl.cipher.suites are not supported: only the others are used",
			"listener", o.Name, "unsupported", p.unavailable)
	}
	return s, nil
}

// load replaces the material if the sources are usable.
func (s *Store) load(from *sources) error {
	m, err := s.prepare(from)
	if err != nil {
		return err
	}
	s.current.Store(m)
	s.o.Metrics.loaded(s.o.Name, m.expiry)
	s.warnAboutContent(m)
	return nil
}

func (s *Store) prepare(from *sources) (*material, error) {
	m, err := from.parse(time.Now())
	switch {
	case err != nil:
		return nil, err
	case s.server && len(m.keys) == 0:
		return nil, errors.New("TLS needs a private key and certificate: set ssl.keystore.location")
	case s.server && m.roots == nil && s.policy.clientAuth != tls.NoClientCert:
		// Java falls back to its public authorities, any of whose customers could then log in.
		return nil, errors.New("ssl.client.auth needs the authorities that sign client certificates: " +
			"set ssl.truststore.location")
	}
	m.server = s.policy.config()
	m.server.Certificates, m.server.ClientCAs, m.server.ClientAuth = m.keys, m.roots, s.policy.clientAuth
	if s.policy.clientAuth != tls.NoClientCert {
		m.serverForNodes, m.serverWithPins = m.server, s.verifyingClients(m)
		return m, nil
	}
	m.serverForNodes = m.server.Clone()
	m.serverForNodes.ClientAuth = tls.RequestClientCert
	if len(m.keys) == 1 {
		// The list of authorities only helps a node to choose among keys. It would make a node withhold
		// a certificate that the trust store holds without its issuer.
		m.serverForNodes.ClientCAs = nil
	}
	return m, nil
}

// verifyingClients returns m.server with trust.verify in place of the verification in crypto/tls. It is
// used only where the two can differ, because its alerts do not tell a client why it was refused.
func (s *Store) verifyingClients(m *material) *tls.Config {
	config := m.server.Clone()
	config.ClientAuth = tls.RequireAnyClientCert
	if s.policy.clientAuth == tls.VerifyClientCertIfGiven {
		config.ClientAuth = tls.RequestClientCert
	}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) > 0 {
			if err := m.verify(state.PeerCertificates, x509.ExtKeyUsageClientAuth, ""); err != nil {
				return err
			}
		}
		return s.policy.checkSuite(state)
	}
	return config
}

// ServerConfig returns a configuration that uses the current stores at each handshake. Use it
// with Accept.
func (s *Store) ServerConfig() *tls.Config {
	return &tls.Config{
		MinVersion: s.policy.minVersion,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			s.policy.hideUnlistedSuites(hello)
			switch m := s.current.Load(); {
			case m.serverWithPins != nil && m.pinsIrregularClient(time.Now()):
				return m.serverWithPins, nil
			case slices.Contains(hello.SupportedProtos, NodeProtocol):
				return m.serverForNodes, nil
			default:
				return m.server, nil
			}
		},
	}
}

// ClientConfig returns a configuration for a connection to host, a name or IP address without a
// port. It holds the stores as they are at the call, so call it for every dial. If host is empty, the
// caller sets ServerName, and the server's common name does not count as a host name.
func (s *Store) ClientConfig(host string) *tls.Config {
	m := s.current.Load()
	config := s.policy.config()
	config.ServerName, config.Certificates, config.RootCAs = host, m.keys, m.roots
	if s.policy.checkHost && host == "" {
		return config // only crypto/tls knows the host: the connection's state leaves out an IP address
	}
	config.InsecureSkipVerify = true // VerifyConnection takes its place
	config.VerifyConnection = func(state tls.ConnectionState) error {
		var expected string
		if s.policy.checkHost {
			expected = cmp.Or(state.ServerName, host)
		}
		if err := m.verify(state.PeerCertificates, x509.ExtKeyUsageServerAuth, expected); err != nil {
			return err
		}
		return s.policy.checkSuite(state)
	}
	return config
}

// Trusted returns the certificates of the trust store, or nil if the system's authorities apply.
func (s *Store) Trusted() []*x509.Certificate { return slices.Clone(s.current.Load().anchors) }

// ChannelBinding returns a value that only the two ends of a TLS connection share (RFC 9266).
func ChannelBinding(state tls.ConnectionState) ([]byte, error) {
	return state.ExportKeyingMaterial("EXPORTER-Channel-Binding", nil, 32)
}

// pollInterval is how often Watch reads the files. It compares their content, which works with every
// way of replacing a file, including the symlink swap of Kubernetes.
const pollInterval = time.Second

// Watch reloads the stores when they change, until ctx ends. If the new files are unusable, it keeps
// the previous material and logs the cause once.
func (s *Store) Watch(ctx context.Context) {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			s.poll()
		}
	}
}

// poll acts on files that are the same twice in a row, so that it skips one that is half written and
// a key whose certificate is about to follow.
func (s *Store) poll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := readSources(s.o.Lookup, readRegularFile)
	sum := from.fingerprint()
	stable := sum == s.seen
	s.seen = sum
	switch {
	case sum == s.current.Load().fingerprint:
		s.rejected = fingerprint{}
	case stable && (sum != s.rejected || s.retry):
		s.reload(from, sum)
	}
	if m := s.current.Load(); m != s.expired && len(m.keys) > 0 && time.Now().After(m.expires) {
		s.expired = m
		s.logExpiry(m.expiry)
	}
}

func (s *Store) logExpiry(e expiry) {
	if e.authority != "" {
		s.o.Logger.Error("an authority in the TLS certificate's chain has expired, and clients may refuse the chain: "+
			"renew the authority in the key store and the trust stores",
			"listener", s.o.Name, "authority", e.authority, "expired", e.expires)
		return
	}
	s.o.Logger.Error("TLS certificate has expired: replace the key store, which is then reloaded",
		"listener", s.o.Name, "expired", e.expires)
}

// Reload is for a change of the settings: it does at once what Watch would do within two seconds.
func (s *Store) Reload() {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := readSources(s.o.Lookup, readRegularFile)
	if sum := from.fingerprint(); sum != s.current.Load().fingerprint {
		s.reload(from, sum)
	}
}

func (s *Store) reload(from *sources, sum fingerprint) {
	err := s.load(from)
	switch {
	case err == nil:
		s.rejected = fingerprint{}
		s.o.Logger.Info("reloaded TLS stores", "listener", s.o.Name, "expires", s.current.Load().expires)
	case sum != s.rejected:
		s.rejected, s.retry = sum, errors.Is(err, errNotYetValid)
		s.o.Metrics.reloadFailed(s.o.Name)
		s.o.Logger.Error("cannot reload TLS stores: keeping the previous ones", "listener", s.o.Name, "err", err)
	}
}
