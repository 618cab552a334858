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

	"ottla/internal/base/charset"
)

// material is one usable version of the stores. It does not change once it is published.
type material struct {
	keys []tls.Certificate
	trust
	expiry
	fingerprint fingerprint

	server, serverForNodes *tls.Config
	serverWithPins         *tls.Config // see trust.pinsIrregularClient; nil if ssl.client.auth is none
}

// expiry describes the first certificate to expire among those of the keys and their issuers.
type expiry struct {
	expires   time.Time // zero without keys
	authority string    // the certificate's subject if it is an issuer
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

func readSources(l lookup, read func(path string) ([]byte, error)) *sources {
	file := func(name string) source { return l.file(name, read) }
	secret := func(name string) password { return password{setting: name, value: l.text(name)} }
	return &sources{
		keyStore: file("ssl.keystore.location"), keyFile: file("ottla.ssl.key.location"),
		inlineKey: l.inline("ssl.keystore.key"), inlineChain: l.inline("ssl.keystore.certificate.chain"),
		trustStore: file("ssl.truststore.location"), inlineTrust: l.inline("ssl.truststore.certificates"),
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

func (l lookup) file(name string, read func(path string) ([]byte, error)) source {
	path := l.text(name)
	switch {
	case path == "":
		return source{}
	case strings.Contains(path, pemBegin): // may be a private key, so it stays out of the error
		return source{name: name, err: errors.New("expected a path, found PEM text")}
	}
	data, err := read(path)
	if pathErr := (*fs.PathError)(nil); errors.As(err, &pathErr) {
		err = pathErr.Err
	}
	return source{name: name + "=" + path, data: data, err: err}
}

// maxFileSize bounds a store. Java's whole list of public authorities has about 200 KiB.
const maxFileSize = 8 << 20

// readRegularFile is for every read but the first, which may be from a pipe such as /dev/stdin.
func readRegularFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeDevice) != 0 {
		return nil, errors.New("not a regular file") // reading it could block for ever
	}
	return readFile(path)
}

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
	if m.trust, err = s.trust(); err != nil {
		return nil, err
	}
	if m.keys, err = s.keys(now, m.trust); err != nil {
		return nil, err
	}
	for _, key := range m.keys {
		for _, cert := range m.path(key) {
			if m.expires.IsZero() || cert.NotAfter.Before(m.expires) {
				m.expiry = expiry{expires: cert.NotAfter}
				if cert != key.Leaf {
					m.authority = subjectOf(cert)
				}
			}
		}
	}
	return m, nil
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
func (s *sources) keys(now time.Time, t trust) ([]tls.Certificate, error) {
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
	keys, err := c.usableKeys(keyPassword, now, t)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", store.name, err)
	}
	return keys, nil
}

func (s *sources) trust() (trust, error) {
	store, err := either(s.trustStore, s.inlineTrust)
	if err != nil || !store.set() {
		return trust{}, err
	}
	c, err := decode(store.data, s.trustPassword)
	if err != nil {
		return trust{}, fmt.Errorf("%s: %w", store.name, err)
	}
	var anchors []*x509.Certificate
	var skipped []error
	for _, der := range c.trusted {
		// Public bundles hold old certificates that Go rejects. Skipping one only narrows the trust.
		if cert, err := x509.ParseCertificate(der); err != nil {
			skipped = append(skipped, err)
		} else {
			anchors = append(anchors, cert)
		}
	}
	if c.unread != nil {
		skipped = append(skipped, c.unread)
	}
	if len(anchors) == 0 {
		cause := cmp.Or(append(skipped, errors.New("found no certificate to trust"))...)
		return trust{}, fmt.Errorf("%s: %w", store.name, cause)
	}
	return newTrust(anchors, skipped), nil
}

// contents is a store of any format. Certificates are DER.
type contents struct {
	keys    []keyEntry
	trusted [][]byte // what counts when the store is a trust store
	unread  error    // why some certificates are missing from trusted
}

// keyEntry is a private key that may still be encrypted, so that a trust store needs no key password.
type keyEntry struct {
	open         func(password) (crypto.PrivateKey, error)
	certificates [][]byte // the key's certificate and its issuers are among these, in any order
}

var (
	errEmpty         = errors.New("the file is empty")
	errUnknownFormat = errors.New("the content is not PEM, PKCS12 or JKS")
)

// decode recognises the format by the first bytes, because Java writes PKCS12 into files named .jks.
func decode(data []byte, storePassword password) (contents, error) {
	switch {
	case len(data) == 0:
		return contents{}, errEmpty
	case bytes.HasPrefix(data, []byte(jksMagic)):
		return decodeJKS(data, storePassword)
	case bytes.HasPrefix(data, []byte(jceksMagic)):
		return contents{}, errors.New("JCEKS is not supported: convert it to PKCS12 with keytool -importkeystore")
	case len(data) > 1 && data[0] == 0x30 && data[1] >= 0x80: // an ASN.1 sequence of 128 bytes or more
		if _, err := x509.ParseCertificate(data); err == nil { // as keytool -exportcert writes it
			return contents{trusted: [][]byte{data}}, nil
		}
		return decodePKCS12(data, storePassword)
	}
	// Not charset.Decode: OpenSSL writes names in Latin-1 between the blocks.
	text, err := io.ReadAll(charset.NewReader(bytes.NewReader(data)))
	if err != nil {
		return contents{}, err
	}
	if !bytes.Contains(text, []byte(pemBegin)) {
		return contents{}, errUnknownFormat
	}
	return decodePEM(text)
}

var errNotYetValid = errors.New("is not valid until")

// usableKeys leaves out entries whose algorithm is not supported or whose certificate is not valid now.
// It is an error if none remains, unless the trust store holds the certificate itself: peers with
// that trust store ignore its dates.
func (c contents) usableKeys(keyPassword password, now time.Time, t trust) ([]tls.Certificate, error) {
	var keys, pinned []tls.Certificate
	invalid := errors.New("found no private key")
	for _, entry := range c.keys {
		key, err := entry.load(keyPassword)
		switch {
		case errors.Is(err, errUnsupportedKey):
			invalid = err
		case err != nil:
			return nil, err
		case now.After(key.Leaf.NotAfter) && t.pins(key.Leaf):
			pinned = append(pinned, key)
		case now.After(key.Leaf.NotAfter):
			invalid = fmt.Errorf("certificate %q expired on %s: renew it", subjectOf(key.Leaf), date(key.Leaf.NotAfter))
		case now.Before(key.Leaf.NotBefore):
			invalid = fmt.Errorf("certificate %q %w %s: check the clock", subjectOf(key.Leaf), errNotYetValid,
				date(key.Leaf.NotBefore))
		default:
			keys = append(keys, key)
		}
	}
	switch {
	case len(keys) > 0:
		return keys, nil
	case len(pinned) > 0:
		return pinned, nil
	}
	return nil, invalid
}

func (e keyEntry) load(keyPassword password) (tls.Certificate, error) {
	private, err := e.open(keyPassword)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("cannot read the private key: %w", err)
	}
	key, err := withChain(private, e.certificates)
	if err != nil {
		return key, err
	}
	return key, checkKey(key.Leaf.PublicKey)
}

func date(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// withChain finds the certificate of a key, and its issuers, among the candidates.
func withChain(private crypto.PrivateKey, candidates [][]byte) (tls.Certificate, error) {
	signer, ok := private.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, fmt.Errorf("the private key cannot sign: %w", errUnsupportedKey)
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
