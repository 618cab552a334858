package sasl

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"ottla/internal/base/charset"
)

// This file reads a JSON Web Key Set (RFC 7517). Identity providers bend that format, and Kafka's
// library accepts what they publish. So only what defines a key is checked here, not its spelling.

const minRSABits = 2048

// signingKey is one entry of a key set.
type signingKey struct {
	id        string // may be empty
	algorithm string // "" if the entry names none that fits the key
	public    crypto.PublicKey
	unusable  error // why public is nil
}

// errNotForSignatures marks an entry that a healthy key set may have.
var errNotForSignatures = errors.New("it is not for signatures")

// parseKeys returns every entry of a key set, usable or not.
func parseKeys(document []byte) ([]signingKey, error) {
	var set struct {
		Keys []any
		URL  string `json:"jwks_uri"`
	}
	text, err := charset.Decode(document, "")
	if err == nil {
		err = json.Unmarshal(text, &set)
	}
	syntax, malformed := errors.AsType[*json.SyntaxError](err)
	switch {
	case malformed:
		return nil, fmt.Errorf("the document is not a JSON Web Key Set: %w, at byte %d; make it valid JSON, which has "+
			"no comma before a closing bracket and no line break in a string", err, syntax.Offset)
	case err != nil:
		return nil, fmt.Errorf("the document is not a JSON Web Key Set: %w", err)
	case set.Keys == nil && set.URL != "":
		return nil, errors.New("the document is the provider's OpenID configuration: use the URL in its jwks_uri")
	case set.Keys == nil:
		return nil, errors.New(`the document is not a JSON Web Key Set: it has no "keys" array`)
	}
	keys := make([]signingKey, len(set.Keys))
	for i, entry := range set.Keys {
		members, _ := entry.(map[string]any)
		k := jwk(members)
		keys[i].id = k.text("kid")
		keys[i].public, keys[i].unusable = k.verificationKey()
		if alg := k.text("alg"); canVerify(keys[i].public, alg) {
			keys[i].algorithm = alg
		}
	}
	return keys, nil
}

// canVerify reports whether a key is of the kind that an algorithm needs.
func canVerify(key crypto.PublicKey, algorithm string) bool {
	switch key := key.(type) {
	case *rsa.PublicKey:
		return slices.Contains([]string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}, algorithm)
	case *ecdsa.PublicKey:
		return algorithm == map[string]string{"P-256": "ES256", "P-384": "ES384", "P-521": "ES512"}[key.Params().Name]
	}
	return algorithm == "EdDSA"
}

// jwk is the members of a JSON Web Key.
type jwk map[string]any

func (k jwk) text(name string) string {
	text, _ := k[name].(string)
	return text
}

func (k jwk) verificationKey() (crypto.PublicKey, error) {
	if use := k.text("use"); use != "" && !strings.EqualFold(use, "sig") {
		return nil, fmt.Errorf("%w: its use is %q", errNotForSignatures, shorten(use))
	}
	operations := claims(k).list("key_ops")
	if len(operations) > 0 && !slices.Contains(operations, "verify") && !slices.Contains(operations, "sign") {
		return nil, fmt.Errorf("%w: its key_ops lack verify", errNotForSignatures)
	}
	alg := strings.ToUpper(k.text("alg"))
	forEncryption := alg == "RSA1_5" || strings.HasPrefix(alg, "RSA-OAEP") || strings.HasPrefix(alg, "ECDH-")
	if forEncryption && k.text("use") == "" && len(operations) == 0 {
		return nil, fmt.Errorf("%w: its alg %q is for encryption", errNotForSignatures, shorten(alg))
	}
	key, err := k.bareKey()
	switch certified := k.certifiedKey(); {
	case certified == nil:
	case k["n"] == nil && k["x"] == nil:
		key, err = certified, nil
	case err == nil && !certified.Equal(key):
		err = errors.New("the certificate in x5c is for another key")
	}
	if err != nil {
		return nil, err
	}
	if public, isRSA := key.(*rsa.PublicKey); isRSA && public.N.BitLen() < minRSABits {
		return nil, fmt.Errorf("an RSA key needs %d bits, and it has %d", minRSABits, public.N.BitLen())
	}
	if public, isEC := key.(*ecdsa.PublicKey); isEC && public.Curve == elliptic.P224() { // from a certificate
		return nil, errors.New(`its curve "P-224" is not supported: use P-256, P-384 or P-521`)
	}
	return key, nil
}

type comparableKey interface{ Equal(crypto.PublicKey) bool }

// certifiedKey returns the key of the first certificate in x5c, or nil if there is none that Go can
// read. The trust in a key comes from the key set's URL, so the certificate is not verified.
func (k jwk) certifiedKey() comparableKey {
	chain := claims(k).list("x5c")
	if len(chain) == 0 {
		return nil
	}
	der, err := decodeLoosely(chain[0])
	if err != nil {
		return nil
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil
	}
	key, _ := certificate.PublicKey.(comparableKey)
	return key
}

func (k jwk) bareKey() (crypto.PublicKey, error) {
	switch kind := k.text("kty"); strings.ToUpper(kind) {
	case "RSA":
		return k.rsaKey()
	case "EC":
		return k.ecdsaKey()
	case "OKP":
		if k.text("crv") != "Ed25519" {
			return nil, fmt.Errorf("its curve %q is not supported: use Ed25519", shorten(k.text("crv")))
		}
		x, err := k.bytes("x")
		if err == nil && len(x) != ed25519.PublicKeySize {
			err = fmt.Errorf("its x has %d bytes instead of %d", len(x), ed25519.PublicKeySize)
		}
		return ed25519.PublicKey(x), err
	case "OCT":
		return nil, errors.New("it is an HMAC secret, with which every reader of the key set could sign tokens")
	default:
		return nil, fmt.Errorf("its type (kty) %q is not RSA, EC or OKP", shorten(kind))
	}
}

func (k jwk) rsaKey() (crypto.PublicKey, error) {
	n, err := k.bytes("n")
	if err != nil {
		return nil, err
	}
	e, err := k.bytes("e")
	if err != nil {
		return nil, err
	}
	modulus, exponent := new(big.Int).SetBytes(n), new(big.Int).SetBytes(e)
	switch {
	case modulus.Bit(0) == 0:
		return nil, errors.New("its n is not an RSA modulus")
	case exponent.BitLen() < 2 || exponent.BitLen() > 31 || exponent.Bit(0) == 0:
		return nil, errors.New("its e is not an odd number from 3 to 2^31")
	}
	return &rsa.PublicKey{N: modulus, E: int(exponent.Int64())}, nil
}

func (k jwk) ecdsaKey() (crypto.PublicKey, error) {
	name := k.text("crv")
	curve := map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}[name]
	if curve == nil {
		return nil, fmt.Errorf("its curve %q is not supported: use P-256, P-384 or P-521", shorten(name))
	}
	point, size := []byte{4}, (curve.Params().BitSize+7)/8 // 4 begins an uncompressed point
	for _, member := range []string{"x", "y"} {
		coordinate, err := k.bytes(member)
		if err != nil {
			return nil, err
		}
		coordinate = bytes.TrimLeft(coordinate, "\x00")
		point = slices.Concat(point, make([]byte, max(size-len(coordinate), 0)), coordinate)
	}
	key, err := ecdsa.ParseUncompressedPublicKey(curve, point)
	if err != nil {
		return nil, fmt.Errorf("its x and y are not a point on %s", name)
	}
	return key, nil
}

func (k jwk) bytes(name string) ([]byte, error) {
	b, err := decodeLoosely(k.text(name))
	if err != nil || len(b) == 0 {
		return nil, fmt.Errorf("its %s is missing or not base64", name)
	}
	return b, nil
}

// decodeLoosely reads base64 in either alphabet, with or without padding. Like Kafka's library, it
// skips characters that are in neither.
func decodeLoosely(text string) ([]byte, error) {
	return base64.RawURLEncoding.DecodeString(strings.Map(func(r rune) rune {
		switch {
		case r == '+':
			return '-'
		case r == '/':
			return '_'
		case r == '-' || r == '_' || '0' <= r && r <= '9' || 'A' <= r && r <= 'Z' || 'a' <= r && r <= 'z':
			return r
		}
		return -1
	}, text))
}
