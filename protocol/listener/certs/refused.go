package certs

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file names the algorithms that are refused on purpose. docs/operate/security.md lists them.

var errUnsupportedKey = errors.New("use an RSA, EC (P-256, P-384 or P-521) or Ed25519 key")

func unsupportedKey(kind string) error {
	return fmt.Errorf("%s keys are not supported: %w", kind, errUnsupportedKey)
}

const oidECPublicKey = "1.2.840.10045.2.1"

// refusedKeys are key algorithms and curves by their object identifier.
var refusedKeys = map[string]string{
	"1.2.840.10040.4.1": "DSA", "1.2.840.113549.1.1.10": "RSASSA-PSS", "1.3.101.113": "Ed448",
	"1.3.132.0.10": "secp256k1", "1.3.36.3.3.2.8.1.1.7": "brainpoolP256r1",
	"1.3.36.3.3.2.8.1.1.11": "brainpoolP384r1", "1.3.36.3.3.2.8.1.1.13": "brainpoolP512r1",
}

// parsePKCS8 is x509.ParsePKCS8PrivateKey with an error that names an unsupported algorithm.
func parsePKCS8(der []byte) (crypto.PrivateKey, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	var info struct {
		Version   int
		Algorithm pkix.AlgorithmIdentifier
	}
	if err == nil || !parseDER(der, &info) {
		return key, err
	}
	id := info.Algorithm.Algorithm
	if id.String() == oidECPublicKey && info.Algorithm.Parameters.Tag == asn1.TagSequence {
		return nil, errors.New("the EC key has explicit curve parameters: " +
			"create the key and its certificate with a named curve")
	}
	if id.String() == oidECPublicKey && !parseDER(info.Algorithm.Parameters.FullBytes, &id) {
		return nil, err
	}
	if kind := refusedKeys[id.String()]; kind != "" {
		return nil, unsupportedKey(kind)
	}
	return nil, err
}

// minRSABits is the limit of crypto/rsa, and Java's too.
const minRSABits = 1024

// checkKey refuses a key that can be read, but with which every handshake would fail.
func checkKey(public crypto.PublicKey) error {
	switch key := public.(type) {
	case *rsa.PublicKey:
		if bits := key.N.BitLen(); bits < minRSABits {
			return unsupportedKey(fmt.Sprintf("%d-bit RSA", bits))
		}
	case *ecdsa.PublicKey:
		if key.Curve == elliptic.P224() {
			return unsupportedKey("P-224")
		}
	}
	return nil
}

// refusedSignature names the algorithm with which cert is signed if it is refused, and is otherwise "".
func refusedSignature(cert *x509.Certificate) string {
	switch cert.SignatureAlgorithm {
	case x509.SHA1WithRSA, x509.ECDSAWithSHA1:
		return "SHA-1"
	case x509.MD5WithRSA:
		return "MD5"
	case x509.DSAWithSHA1, x509.DSAWithSHA256:
		return "DSA"
	case x509.UnknownSignatureAlgorithm:
		return "SHA-224, SHA-3, Ed448, RSASSA-PSS with an unusual salt length or an unknown algorithm"
	}
	return ""
}

// checkSignatures names the first certificate of a chain whose signature is refused. The signature of
// a root authority does not count, because nothing verifies it.
func checkSignatures(chain []*x509.Certificate) error {
	for _, cert := range chain {
		if algorithm := refusedSignature(cert); algorithm != "" && !isSelfSigned(cert) {
			return fmt.Errorf("certificate %.120q is signed with %s, which is refused: "+
				"have it signed again with SHA-256, by an RSA or EC authority", subjectOf(cert), algorithm)
		}
	}
	return nil
}

// warnAboutContent logs what does not stop the stores from loading, but can make handshakes fail.
func (s *Store) warnAboutContent(m *material) {
	log := s.o.Logger.With("listener", s.o.Name)
	for _, key := range m.keys {
		path := m.path(key)
		if i := slices.IndexFunc(path, m.pins); i >= 0 {
			path = path[:i] // nothing verifies the signature of a certificate in the trust store
		}
		if len(path) == 0 {
			continue
		}
		if err := cmp.Or(checkSignatures(path), m.checkIssuerName(path[len(path)-1])); err != nil {
			log.Warn("other nodes, ottla's commands and many clients will refuse the TLS certificate", "cause", err)
		}
	}
	unusable := slices.Clone(m.skipped)
	var expired []*x509.Certificate
	for _, cert := range m.anchors {
		if cert.PublicKeyAlgorithm == x509.DSA {
			unusable = append(unusable, fmt.Errorf("certificate %q: %w", subjectOf(cert), unsupportedKey("DSA")))
		} else if time.Now().After(cert.NotAfter) {
			expired = append(expired, cert)
		}
	}
	if len(unusable) > 0 {
		log.Warn("the trust store has certificates that cannot be used", "count", len(unusable), "first", unusable[0])
	}
	if len(expired) > 0 {
		log.Warn("the trust store has expired certificates: as in Kafka, they stay trusted until they are removed",
			"count", len(expired), "first", subjectOf(expired[0]), "expired", expired[0].NotAfter)
	}
}
