package certs

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
)

// material is one usable version of the stores. It does not change once it is published.
type material struct {
	keys        []tls.Certificate
	roots       *x509.CertPool // nil: the system's
	expires     time.Time      // of the first certificate in keys to expire
	fingerprint fingerprint

	server, serverForNodes *tls.Config
}

type fingerprint [sha256.Size]byte

// source is the content of a file or of an inline setting. The zero value is a setting that is not set.
type source struct {
	name string // for errors: the setting, and the path if it is a file
	data []byte
	err  error
}

func (s source) set() bool { return s.name != "" }

// sources is everything that material is made from, as it was at one moment.
type sources struct {
	keyStore, keyFile, inlineKey, inlineChain source
	trustStore, inlineTrust                   source
	storePassword, keyPassword, trustPassword password
}

// password is a secret and the setting that it came from.
type password struct {
	setting, value string
	inherited      bool // the setting is not set, and value is the store's password
}

// wrong is the error for a password that does not open something.
func (p password) wrong() error {
	if p.value == "" || p.inherited {
		return fmt.Errorf("a password is needed: set %s", p.setting)
	}
	return fmt.Errorf("%s is wrong, or the data is corrupt", p.setting)
}

func readSources(l lookup) *sources {
	secret := func(name string) password { return password{setting: name, value: l.text(name)} }
	return &sources{
		keyStore: l.file("ssl.keystore.location"), keyFile: l.file("ottla.ssl.key.location"),
		inlineKey: l.inline("ssl.keystore.key"), inlineChain: l.inline("ssl.keystore.certificate.chain"),
		trustStore: l.file("ssl.truststore.location"), inlineTrust: l.inline("ssl.truststore.certificates"),
		storePassword: secret("ssl.keystore.password"), keyPassword: secret("ssl.key.password"),
		trustPassword: secret("ssl.truststore.password"),
	}
}

func (l lookup) inline(name string) source {
	if value := l.text(name); value != "" {
		return source{name: name, data: []byte(value)}
	}
	return source{}
}

func (l lookup) file(name string) source {
	path := l.text(name)
	switch {
	case path == "":
		return source{}
	case strings.Contains(path, pemBegin): // may be a private key, so it stays out of the error
		return source{name: name, err: errors.New("expected a path, found PEM text")}
	}
	data, err := readFile(path)
	if pathErr := (*fs.PathError)(nil); errors.As(err, &pathErr) {
		err = pathErr.Err
	}
	return source{name: name + "=" + path, data: data, err: err}
}

// maxFileSize bounds a store. Java's whole list of public authorities has about 200 KiB.
const maxFileSize = 8 << 20

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if len(data) > maxFileSize {
		return nil, fmt.Errorf("the file is larger than %d MiB", maxFileSize>>20)
	}
	return data, err
}

func (s *sources) all() []source {
	return []source{s.keyStore, s.keyFile, s.inlineKey, s.inlineChain, s.trustStore, s.inlineTrust}
}

func (s *sources) fingerprint() fingerprint {
	h := sha256.New()
	for _, from := range s.all() {
		fmt.Fprintf(h, "%q %v %d\n", from.name, from.err, len(from.data))
		h.Write(from.data)
	}
	fmt.Fprintf(h, "%q %q %q", s.storePassword.value, s.keyPassword.value, s.trustPassword.value)
	return fingerprint(h.Sum(nil))
}

func (s *sources) parse(now time.Time) (*material, error) {
	for _, from := range s.all() {
		if from.err != nil {
			return nil, fmt.Errorf("%s: %w", from.name, from.err)
		}
	}
	m := &material{fingerprint: s.fingerprint()}
	var err error
	if m.keys, err = s.keys(now); err != nil {
		return nil, err
	}
	for _, key := range m.keys {
		if m.expires.IsZero() || key.Leaf.NotAfter.Before(m.expires) {
			m.expires = key.Leaf.NotAfter
		}
	}
	m.roots, err = s.roots()
	return m, err
}

// either returns the one that is set, if any.
func either(a, b source) (source, error) {
	if a.set() && b.set() {
		return source{}, fmt.Errorf("both %s and %s are set: remove one", a.name, b.name)
	}
	if a.set() {
		return a, nil
	}
	return b, nil
}

// keys returns the usable entries of the key store, or nil if none is configured.
func (s *sources) keys(now time.Time) ([]tls.Certificate, error) {
	store, err := either(s.keyStore, s.inlineChain)
	if err != nil {
		return nil, err
	}
	key, err := either(s.keyFile, s.inlineKey)
	switch {
	case err != nil:
		return nil, err
	case !store.set() && key.set():
		return nil, fmt.Errorf("%s has no certificate: set ssl.keystore.location or ssl.keystore.certificate.chain",
			key.name)
	case !store.set():
		return nil, nil
	case key.set():
		store = source{name: store.name + " and " + key.name, data: slices.Concat(store.data, []byte("\n"), key.data)}
	}
	c, err := decode(store.data, s.storePassword)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", store.name, err)
	}
	keyPassword := s.keyPassword
	if keyPassword.value == "" {
		keyPassword.value, keyPassword.inherited = s.storePassword.value, true
	}
	keys, err := c.usableKeys(keyPassword, now)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", store.name, err)
	}
	return keys, nil
}

func (s *sources) roots() (*x509.CertPool, error) {
	store, err := either(s.trustStore, s.inlineTrust)
	if err != nil || !store.set() {
		return nil, err
	}
	c, err := decode(store.data, s.trustPassword)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", store.name, err)
	}
	var trusted []*x509.Certificate
	var unreadable error
	for _, der := range c.trusted {
		// Public bundles hold old certificates that Go rejects. Skipping one only narrows the trust.
		if cert, err := x509.ParseCertificate(der); err != nil {
			unreadable = err
		} else {
			trusted = append(trusted, cert)
		}
	}
	if len(trusted) == 0 {
		return nil, fmt.Errorf("%s: %w", store.name, cmp.Or(unreadable, errors.New("found no certificate to trust")))
	}
	return poolOf(trusted), nil
}

func poolOf(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range certs {
		pool.AddCert(cert)
	}
	return pool
}

// contents is a store of any format. Certificates are DER.
type contents struct {
	keys    []keyEntry
	trusted [][]byte // what counts when the store is a trust store
}

// keyEntry is a private key that may still be encrypted, so that a trust store needs no key password.
type keyEntry struct {
	open         func(password) (crypto.PrivateKey, error)
	certificates [][]byte // the key's certificate and its issuers are among these, in any order
}

// decode recognises the format by the first bytes, because Java writes PKCS12 into files named .jks.
func decode(data []byte, storePassword password) (contents, error) {
	switch {
	case len(data) == 0:
		return contents{}, errors.New("the file is empty")
	case bytes.HasPrefix(data, []byte(jksMagic)):
		return decodeJKS(data, storePassword)
	case bytes.HasPrefix(data, []byte(jceksMagic)):
		return contents{}, errors.New("JCEKS is not supported: convert it to PKCS12 with keytool -importkeystore")
	case len(data) > 1 && data[0] == 0x30 && data[1] >= 0x80: // an ASN.1 sequence of 128 bytes or more
		return decodePKCS12(data, storePassword)
	case bytes.Contains(data, []byte(pemBegin)):
		return decodePEM(data)
	}
	return contents{}, errors.New("the content is not PEM, PKCS12 or JKS")
}

var errNotYetValid = errors.New("is not valid until")

// usableKeys leaves out entries whose certificate is not valid now. It is an error if none remains.
func (c contents) usableKeys(keyPassword password, now time.Time) ([]tls.Certificate, error) {
	var keys []tls.Certificate
	invalid := errors.New("found no private key")
	for _, entry := range c.keys {
		private, err := entry.open(keyPassword)
		if err != nil {
			return nil, fmt.Errorf("cannot read the private key: %w", err)
		}
		key, err := withChain(private, entry.certificates)
		switch {
		case err != nil:
			return nil, err
		case now.After(key.Leaf.NotAfter):
			invalid = fmt.Errorf("certificate %q expired on %s: renew it", subjectOf(key.Leaf), date(key.Leaf.NotAfter))
		case now.Before(key.Leaf.NotBefore):
			invalid = fmt.Errorf("certificate %q %w %s: check the clock", subjectOf(key.Leaf), errNotYetValid,
				date(key.Leaf.NotBefore))
		default:
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, invalid
	}
	return keys, nil
}

func date(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// withChain finds the certificate of a key, and its issuers, among the candidates.
func withChain(private crypto.PrivateKey, candidates [][]byte) (tls.Certificate, error) {
	signer, ok := private.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, errors.New("the private key cannot sign: use an RSA, EC or Ed25519 key")
	}
	public, _ := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	key := tls.Certificate{PrivateKey: private}
	var others []*x509.Certificate
	missing := errors.New("found no certificate for the private key")
	for i, der := range candidates {
		cert, err := x509.ParseCertificate(der)
		switch {
		case err != nil:
			missing = fmt.Errorf("cannot read a certificate: %w", err)
		case public == nil || !public.Equal(cert.PublicKey):
			others = append(others, cert)
			if i == 0 {
				missing = fmt.Errorf("the private key does not match certificate %q", subjectOf(cert))
			}
		case key.Leaf == nil || cert.NotAfter.After(key.Leaf.NotAfter): // a renewal may reuse the key
			key.Leaf = cert
		}
	}
	if key.Leaf == nil {
		return key, missing
	}
	chain := []*x509.Certificate{key.Leaf}
	for i := 0; i < len(chain); i++ {
		key.Certificate = append(key.Certificate, chain[i].Raw)
		for _, cert := range others {
			if bytes.Equal(cert.RawSubject, chain[i].RawIssuer) && !slices.ContainsFunc(chain, cert.Equal) {
				chain = append(chain, cert)
			}
		}
	}
	return key, nil
}
