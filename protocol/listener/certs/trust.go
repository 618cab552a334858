package certs

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// This file verifies a peer's certificates. It uses crypto/x509, and follows Java where the two differ:
//
//   - The dates and the extended key usage of a certificate in the trust store are not checked
//     (RFC 5280, 6.1.1 d), also if it is the peer's own certificate.
//   - A certificate without a DNS name among its subject alternative names is valid for the host name
//     in its common name (RFC 6125, 6.4.4).
//
// Unlike Java, it ignores a client's key usage and nsCertType, because earlier releases do.

// trust is the content of a trust store. The zero value trusts the system's authorities.
type trust struct {
	anchors []*x509.Certificate
	roots   *x509.CertPool // the anchors without their dates and extended key usage; nil: the system's
	skipped []error        // why each certificate that is not among the anchors could not be read
}

// endOfTime is RFC 5280's date for a certificate that does not expire.
var endOfTime = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)

func newTrust(anchors []*x509.Certificate, skipped []error) trust {
	t := trust{anchors: anchors, roots: x509.NewCertPool(), skipped: skipped}
	for _, cert := range anchors {
		t.roots.AddCert(asAnchor(cert))
	}
	return t
}

// asAnchor returns a copy that crypto/x509 accepts at any time and for any purpose.
func asAnchor(cert *x509.Certificate) *x509.Certificate {
	anchor := *cert
	anchor.NotBefore, anchor.NotAfter = time.Time{}, endOfTime
	anchor.ExtKeyUsage, anchor.UnknownExtKeyUsage, anchor.UnhandledCriticalExtensions = nil, nil, nil
	return &anchor
}

// pins reports whether the trust store holds cert itself.
func (t trust) pins(cert *x509.Certificate) bool { return slices.ContainsFunc(t.anchors, cert.Equal) }

// pinsIrregularClient reports whether the trust store holds a certificate that verify accepts from a
// client, and the verification in crypto/tls does not.
func (t trust) pinsIrregularClient(now time.Time) bool {
	return slices.ContainsFunc(t.anchors, func(cert *x509.Certificate) bool {
		return now.After(cert.NotAfter) || now.Before(cert.NotBefore) || !permits(cert, x509.ExtKeyUsageClientAuth)
	})
}

// permits reports whether a certificate's own extended key usage allows a purpose.
func permits(cert *x509.Certificate, usage x509.ExtKeyUsage) bool {
	return len(cert.ExtKeyUsage)+len(cert.UnknownExtKeyUsage) == 0 ||
		slices.Contains(cert.ExtKeyUsage, usage) || slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// verify checks the chain that a peer has sent and, unless host is empty, that it is valid for host.
func (t trust) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage, host string) error {
	if len(chain) == 0 {
		return errors.New("the peer sent no certificate")
	}
	leaf := chain[0]
	if t.pins(leaf) {
		leaf = asAnchor(leaf)
	}
	if host != "" && len(leaf.DNSNames) == 0 && leaf.VerifyHostname(host) != nil {
		leaf = withCommonName(leaf)
	}
	options := x509.VerifyOptions{
		Roots: t.roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}, DNSName: host,
	}
	for _, cert := range chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	if _, err := leaf.Verify(options); err != nil {
		if errors.As(err, new(x509.UnknownAuthorityError)) {
			err = cmp.Or(t.checkIssuerName(chain[len(chain)-1]), err)
		}
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

// checkIssuerName reports an authority that Java would take for the issuer of cert, and crypto/x509
// does not, because it compares names byte by byte.
func (t trust) checkIssuerName(cert *x509.Certificate) error {
	if slices.ContainsFunc(t.anchors, func(a *x509.Certificate) bool { return hasIssued(a, cert) }) {
		return nil
	}
	for _, anchor := range t.anchors {
		if strings.EqualFold(anchor.Subject.String(), cert.Issuer.String()) &&
			anchor.CheckSignature(cert.SignatureAlgorithm, cert.RawTBSCertificate, cert.Signature) == nil {
			return fmt.Errorf("the trust store has the issuer of %.120q, but its name differs in case or string type: "+
				"add the authority's original certificate", subjectOf(cert))
		}
	}
	return nil
}

var oidSubjectAltName = asn1.ObjectIdentifier{2, 5, 29, 17}

// withCommonName returns a copy that has its common name as a subject alternative name, so that the
// name constraints of its issuers apply to it. As in Java, a common name never matches an IP address.
func withCommonName(cert *x509.Certificate) *x509.Certificate {
	name := cert.Subject.CommonName
	if name == "" || net.ParseIP(name) != nil {
		return cert
	}
	named := *cert
	named.DNSNames = []string{name}
	// crypto/x509 applies name constraints only to a certificate that has the extension.
	named.Extensions = append(slices.Clip(cert.Extensions), pkix.Extension{Id: oidSubjectAltName})
	return &named
}

// path returns a key's certificate and its issuers, from the key store or the trust store. Of an issuer
// that was renewed or cross-signed, it takes the version that expires last.
func (t trust) path(key tls.Certificate) []*x509.Certificate {
	candidates := slices.Clone(t.anchors)
	for _, der := range key.Certificate[1:] {
		if cert, err := x509.ParseCertificate(der); err == nil { // withChain has parsed it before
			candidates = append(candidates, cert)
		}
	}
	path := []*x509.Certificate{key.Leaf}
	for child := key.Leaf; !isSelfSigned(child); {
		var issuer *x509.Certificate
		for _, cert := range candidates {
			if hasIssued(cert, child) && !slices.Contains(path, cert) &&
				(issuer == nil || cert.NotAfter.After(issuer.NotAfter)) {
				issuer = cert
			}
		}
		if issuer == nil {
			break
		}
		path, child = append(path, issuer), issuer
	}
	return path
}

func isSelfSigned(cert *x509.Certificate) bool { return hasIssued(cert, cert) }

// hasIssued tells issuers of the same name apart by the signature. It decides nothing about trust, so
// the name is enough if the algorithm is not supported.
func hasIssued(issuer, cert *x509.Certificate) bool {
	if !bytes.Equal(issuer.RawSubject, cert.RawIssuer) {
		return false
	}
	return refusedSignature(cert) != "" ||
		issuer.CheckSignature(cert.SignatureAlgorithm, cert.RawTBSCertificate, cert.Signature) == nil
}
