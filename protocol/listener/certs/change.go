package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// CheckChange returns why the Store must not switch to the key store and trust store that settings
// names, by Kafka's rules for a dynamic update (KIP-226, KIP-978). It changes nothing. betweenNodes says
// that nodes use the listener among themselves, so that the old and the new stores must trust each other.
func (s *Store) CheckChange(settings func(name string) (string, bool), betweenNodes bool) error {
	l := lookup(settings)
	if err := l.checkStoreTypes(); err != nil {
		return err
	}
	from := readSources(l, readRegularFile)
	if err := s.checkFiles(from); err != nil {
		return err
	}
	next, err := s.prepare(from)
	if err != nil {
		return err
	}
	current := s.current.Load()
	switch {
	case (len(current.keys) == 0) != (len(next.keys) == 0):
		return errors.New("a key store cannot be added or removed dynamically: edit the node's properties and restart it")
	case current.roots == nil && next.roots != nil:
		return errors.New("a trust store cannot be added dynamically: edit the node's properties and restart it")
	}
	for _, key := range current.keys {
		if err := checkSuccessor(key.Leaf, next.keys, l); err != nil {
			return err
		}
	}
	if !betweenNodes {
		return nil
	}
	return s.checkMutualTrust(current, next)
}

// checkFiles gives one answer for every path that is not a store, so that, as in Kafka, a user who may
// alter configs cannot find out which other files the machine has.
func (s *Store) checkFiles(from *sources) error {
	for _, file := range []source{from.keyStore, from.keyFile, from.trustStore} {
		cause := file.err
		if cause == nil && file.set() {
			if _, err := decode(file.data, password{}); errors.Is(err, errEmpty) || errors.Is(err, errUnknownFormat) {
				cause = err
			}
		}
		if cause != nil {
			s.o.Logger.Warn("refused a dynamic change of the TLS stores", "listener", s.o.Name, "file", file.name,
				"cause", cause)
			return fmt.Errorf("%s is not a PEM, PKCS12 or JKS file that the node can read: its log has the cause",
				file.name)
		}
	}
	return nil
}

// checkSuccessor requires that one of the new keys has the names of an old certificate.
func checkSuccessor(old *x509.Certificate, keys []tls.Certificate, l lookup) (err error) {
	anySubject := strings.EqualFold(l.text("ssl.allow.dn.changes"), "true")
	anyNames := strings.EqualFold(l.text("ssl.allow.san.changes"), "true")
	for _, key := range keys {
		names := alternativeNames(key.Leaf)
		lost := slices.DeleteFunc(alternativeNames(old), func(name string) bool { return slices.Contains(names, name) })
		switch {
		case !anySubject && !strings.EqualFold(subjectOf(old), subjectOf(key.Leaf)):
			err = fmt.Errorf("the distinguished name would change from %q to %q: keep it, "+
				"or start the node with ssl.allow.dn.changes=true", subjectOf(old), subjectOf(key.Leaf))
		case !anyNames && len(lost) > 0:
			err = fmt.Errorf("the new certificate lacks the subject alternative names %s: keep them, "+
				"or start the node with ssl.allow.san.changes=true", strings.Join(lost, ", "))
		default:
			return nil
		}
	}
	return err
}

func alternativeNames(cert *x509.Certificate) []string {
	names := slices.Clone(cert.EmailAddresses)
	for _, name := range cert.DNSNames {
		names = append(names, strings.ToLower(name))
	}
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	for _, uri := range cert.URIs {
		names = append(names, uri.String())
	}
	return names
}

// checkMutualTrust takes the current stores for those of the other nodes. It does not ask for what the
// current stores fail at themselves, so that an expired certificate can be replaced.
func (s *Store) checkMutualTrust(current, next *material) error {
	if s.accepts(current, current) == nil {
		if err := s.accepts(next, current); err != nil {
			return fmt.Errorf("the new trust store would refuse other nodes: %w", err)
		}
		if err := s.accepts(current, next); err != nil {
			return fmt.Errorf("other nodes would refuse the new key store: %w", err)
		}
		return nil
	}
	if s.accepts(current, next) == nil {
		return nil
	}
	if err := s.accepts(next, next); err != nil && current.roots != nil {
		return fmt.Errorf("the node would refuse its own certificate: %w", err)
	}
	return nil
}

// CheckOwn returns why a node with the same stores could not connect to this one at host. An empty host is not
// compared with the certificate.
func (s *Store) CheckOwn(host string) error {
	if !s.policy.checkHost {
		host = ""
	}
	m := s.current.Load()
	anyKey := func(usage x509.ExtKeyUsage, host string) (err error) {
		for _, key := range m.keys {
			var chain []*x509.Certificate
			if chain, err = x509.ParseCertificates(slices.Concat(key.Certificate...)); err != nil {
				return err
			}
			if err = m.verify(chain, usage, host); err == nil {
				return nil
			}
		}
		return err
	}
	if err := anyKey(x509.ExtKeyUsageServerAuth, host); err != nil {
		return ExplainServerFailure(err)
	}
	required := s.policy.clientAuth == tls.RequireAndVerifyClientCert
	if err := anyKey(x509.ExtKeyUsageClientAuth, ""); err != nil && required {
		return ExplainClientFailure(err)
	}
	return nil
}

// accepts verifies the keys of one version of the stores with the trust store of another.
func (s *Store) accepts(verifier, peer *material) error {
	for _, key := range peer.keys {
		chain, err := x509.ParseCertificates(slices.Concat(key.Certificate...))
		if err != nil {
			return err
		}
		if err := verifier.verify(chain, x509.ExtKeyUsageServerAuth, ""); err != nil && s.server {
			return ExplainServerFailure(err)
		}
		if s.policy.clientAuth == tls.NoClientCert {
			continue
		}
		if err := verifier.verify(chain, x509.ExtKeyUsageClientAuth, ""); err != nil {
			return ExplainClientFailure(err)
		}
	}
	return nil
}
