package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

// Pair is a certificate and its unencrypted PKCS#8 private key, both as PEM.
type Pair struct{ Certificate, Key []byte }

// KeyStore returns the content of a PEM key store, for ssl.keystore.location.
func (p Pair) KeyStore() []byte { return slices.Concat(p.Key, p.Certificate) }

// TLS returns the pair for tls.Config.Certificates.
func (p Pair) TLS() (tls.Certificate, error) { return tls.X509KeyPair(p.Certificate, p.Key) }

// Authority is a certificate authority that issues ECDSA P-256 certificates. Its Certificate is the
// content of a PEM trust store.
type Authority struct {
	Pair
	cert *x509.Certificate
	key  crypto.PrivateKey
}

// clockSkew is how far a new certificate is backdated, for peers whose clocks are behind.
const clockSkew = time.Hour

// NewAuthority creates a self-signed authority with the given common name.
func NewAuthority(name string, validFor time.Duration) (*Authority, error) {
	now := time.Now()
	pair, err := sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-clockSkew), NotAfter: now.Add(validFor),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, nil, nil)
	if err != nil {
		return nil, err
	}
	return LoadAuthority(pair)
}

// LoadAuthority returns the authority whose Pair was saved earlier.
func LoadAuthority(pair Pair) (*Authority, error) {
	loaded, err := pair.TLS()
	if err != nil {
		return nil, fmt.Errorf("load certificate authority: %w", err)
	}
	if !loaded.Leaf.IsCA {
		return nil, errors.New("load certificate authority: the certificate is not a CA certificate")
	}
	return &Authority{Pair: pair, cert: loaded.Leaf, key: loaded.PrivateKey}, nil
}

// Pool returns a pool that trusts only this authority.
func (a *Authority) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.cert)
	return pool
}

// Request describes a certificate to issue.
type Request struct {
	Subject pkix.Name
	// Hosts are a server's DNS names and IP addresses. With hosts, the certificate is valid for both
	// ends of a connection, as a node needs. Without, it is valid only for a client.
	Hosts []string
	// NotBefore defaults to an hour ago, and NotAfter to the end of the authority's validity.
	NotBefore, NotAfter time.Time
}

// Issue creates a key and signs a certificate for it.
func (a *Authority) Issue(r Request) (Pair, error) {
	template := &x509.Certificate{
		Subject: r.Subject, NotBefore: r.NotBefore, NotAfter: r.NotAfter, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if r.NotBefore.IsZero() {
		template.NotBefore = time.Now().Add(-clockSkew)
	}
	if r.NotAfter.IsZero() {
		template.NotAfter = a.cert.NotAfter
	}
	if len(r.Hosts) > 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range r.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return sign(template, a.cert, a.key)
}

// sign makes a key and its certificate, which is self-signed if issuer is nil.
func sign(template, issuer *x509.Certificate, issuerKey crypto.PrivateKey) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, fmt.Errorf("generate key: %w", err)
	}
	if issuer == nil {
		issuer, issuerKey = template, key
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, issuer, key.Public(), issuerKey)
	if err != nil {
		return Pair{}, fmt.Errorf("sign certificate for %s: %w", template.Subject, err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, fmt.Errorf("encode key: %w", err)
	}
	return Pair{
		Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}),
		Key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
	}, nil
}
