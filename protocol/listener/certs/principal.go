package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"ottla/protocol"
)

// NodeProtocol is the ALPN name that a node offers when it dials another. The listener
// then asks for a certificate even if ssl.client.auth is none. See Store.NodePrincipal.
const NodeProtocol = "ottla-node"

// Principal maps a client's verified certificate to a user by ssl.principal.mapping.rules. A client
// without one is protocol.Anonymous, as is every client if ssl.client.auth is none. It is an error if
// no rule matches.
func (s *Store) Principal(state tls.ConnectionState) (protocol.Principal, error) {
	switch {
	case len(state.VerifiedChains) > 0:
		return s.principalOf(state.VerifiedChains[0][0])
	case len(state.PeerCertificates) == 0 || s.policy.clientAuth == tls.NoClientCert:
		return protocol.Anonymous, nil
	}
	return s.verifiedPrincipal(state.PeerCertificates) // the handshake has used serverWithPins
}

// NodePrincipal is Principal for a peer that offered NodeProtocol. If ssl.client.auth is none, the
// handshake has only proved that the peer owns the certificate, so it is verified here. A node that
// authenticates in another way thus needs no certificate that is valid for clients.
func (s *Store) NodePrincipal(state tls.ConnectionState) (protocol.Principal, error) {
	if len(state.VerifiedChains) > 0 || len(state.PeerCertificates) == 0 || s.current.Load().roots == nil {
		return s.Principal(state)
	}
	return s.verifiedPrincipal(state.PeerCertificates)
}

func (s *Store) verifiedPrincipal(chain []*x509.Certificate) (protocol.Principal, error) {
	if err := s.current.Load().verify(chain, x509.ExtKeyUsageClientAuth, ""); err != nil {
		return protocol.Principal{}, ExplainClientFailure(err)
	}
	return s.principalOf(chain[0])
}

// IsAnonymousServer reports whether ssl.client.auth is none, and the peer has shown a certificate that
// this Store would accept from a server, for whatever host. Such a certificate names no user.
func (s *Store) IsAnonymousServer(state tls.ConnectionState) bool {
	return s.policy.clientAuth == tls.NoClientCert &&
		s.current.Load().verify(state.PeerCertificates, x509.ExtKeyUsageServerAuth, "") == nil
}

// OwnPrincipal returns the user that this Store's first certificate maps to, or protocol.Anonymous
// if it has none.
func (s *Store) OwnPrincipal() (protocol.Principal, error) {
	keys := s.current.Load().keys
	if len(keys) == 0 {
		return protocol.Anonymous, nil
	}
	return s.principalOf(keys[0].Leaf)
}

func (s *Store) principalOf(cert *x509.Certificate) (protocol.Principal, error) {
	subject, err := DistinguishedName(cert.RawSubject)
	if err != nil {
		return protocol.Principal{}, err
	}
	name, ok := s.policy.rules.Apply(subject)
	if !ok {
		return protocol.Principal{}, fmt.Errorf("no rule in %s matches the certificate %q", rulesKey, subject)
	}
	return protocol.Principal{Type: "User", Name: name}, nil
}
