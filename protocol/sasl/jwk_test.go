package sasl

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
)

var urlBase64, stdBase64 = base64.RawURLEncoding.EncodeToString, base64.StdEncoding.EncodeToString

// changed returns the key with these members replaced, or removed if they are nil.
func (k jwk) changed(changes jwk) jwk {
	k = maps.Clone(k)
	maps.Copy(k, changes)
	maps.DeleteFunc(k, func(_ string, value any) bool { return value == nil })
	return k
}

func jwkOf(key crypto.Signer) (k jwk) {
	text := must(jose.JSONWebKey{Key: key.Public(), KeyID: "k", Use: "sig"}.MarshalJSON())
	if err := json.Unmarshal(text, &k); err != nil {
		panic(err)
	}
	return k
}

func certificateOf(key crypto.Signer) []byte {
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	return must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
}

// causeOf returns what the audit log would say about a check, or "" if it has succeeded.
func causeOf(_ Identity, err error) string {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f.Cause
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

func TestLooselyWrittenKeysVerifyTokensAndUnusableOnesAreNamed(t *testing.T) {
	rsaKey := must(rsa.GenerateKey(rand.Reader, 2048))
	_, edKey, _ := ed25519.GenerateKey(nil)
	smallKey := must(ecdsa.GenerateKey(elliptic.P224(), rand.Reader))
	var ecKey *ecdsa.PrivateKey
	var point []byte
	for point == nil || point[1] != 0 { // every second x on this curve begins with a zero
		ecKey = must(ecdsa.GenerateKey(elliptic.P521(), rand.Reader))
		point = must(ecKey.PublicKey.Bytes())
	}
	n, x, y := rsaKey.N.Bytes(), point[1:67], point[67:]
	signers := map[jose.SignatureAlgorithm]crypto.Signer{jose.RS256: rsaKey, jose.ES512: ecKey, jose.EdDSA: edKey}
	for name, c := range map[string]struct {
		algorithm jose.SignatureAlgorithm
		changes   jwk
		cause     string
	}{
		"padding":                   {jose.RS256, jwk{"n": base64.URLEncoding.EncodeToString(n)}, ""},
		"standard base64":           {jose.RS256, jwk{"n": stdBase64(n)}, ""},
		"leading zeros":             {jose.RS256, jwk{"n": urlBase64(append([]byte{0}, n...)), "e": "AAEAAQ=="}, ""},
		"line breaks":               {jose.RS256, jwk{"n": urlBase64(n)[:64] + "\r\n " + urlBase64(n)[64:]}, ""},
		"no use or kid":             {jose.RS256, jwk{"use": nil, "kid": nil}, ""},
		"alg is a label":            {jose.RS256, jwk{"alg": "RSA"}, ""},
		"alg of another key type":   {jose.ES512, jwk{"alg": "RS256"}, ""},
		"odd thumbprints":           {jose.RS256, jwk{"x5t": "AB:CD==", "x5t#S256": "", "x5u": "::"}, ""},
		"unreadable certificate":    {jose.RS256, jwk{"x5c": []string{"AAAA"}}, ""},
		"certificate":               {jose.RS256, jwk{"x5c": []string{stdBase64(certificateOf(rsaKey))}}, ""},
		"only a certificate":        {jose.RS256, jwk{"x5c": urlBase64(certificateOf(rsaKey)), "n": nil, "e": nil}, ""},
		"part of the private key":   {jose.RS256, jwk{"d": "AQAB", "key_ops": []string{"verify"}}, ""},
		"short and long coordinate": {jose.ES512, jwk{"x": urlBase64(x[1:]), "y": stdBase64(append([]byte{0}, y...))}, ""},
		"padded Ed25519":            {jose.EdDSA, jwk{"x": stdBase64(edKey.Public().(ed25519.PublicKey))}, ""},

		"for encryption":      {jose.RS256, jwk{"use": "enc"}, "not for signatures"},
		"for key wrapping":    {jose.RS256, jwk{"key_ops": []string{"wrapKey"}}, "not for signatures"},
		"alg for encryption":  {jose.RS256, jwk{"use": nil, "alg": "RSA-OAEP-256"}, "not for signatures"},
		"small curve":         {jose.ES512, jwk{"x": nil, "x5c": stdBase64(certificateOf(smallKey))}, "is not supported"},
		"too short":           {jose.RS256, jwk{"n": urlBase64(n[128:])}, "needs 2048 bits"},
		"no exponent":         {jose.RS256, jwk{"e": nil}, "its e is missing"},
		"exponent one":        {jose.RS256, jwk{"e": "AQ"}, "its e is not"},
		"another certificate": {jose.RS256, jwk{"x5c": []string{stdBase64(certificateOf(edKey))}}, "for another key"},
		"secret":              {jose.RS256, jwk{"kty": "oct", "k": "aHVudGVyMg"}, "HMAC secret"},
		"unknown type":        {jose.RS256, jwk{"kty": "AKP"}, "is not RSA, EC or OKP"},
		"unknown curve":       {jose.ES512, jwk{"crv": "secp256k1"}, "is not supported"},
		"off the curve":       {jose.ES512, jwk{"y": urlBase64(x)}, "not a point on P-521"},
		"short Ed25519":       {jose.EdDSA, jwk{"x": "AQAB"}, "has 3 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProvider(t)
			document := must(json.Marshal(jwk{"keys": []jwk{jwkOf(signers[c.algorithm]).changed(c.changes)}}))
			writeFile(t, p.path, string(document))
			o, log := logged(optionsOf(p.settings()...))
			token := signedToken(c.algorithm, jose.JSONWebKey{Key: signers[c.algorithm], KeyID: "k"}, nil)
			cause := causeOf(Servers{serverOf(t, o)}.CheckToken(t.Context(), token, somewhere))
			if (cause == "") != (c.cause == "") || !strings.Contains(cause, c.cause) {
				t.Errorf("the login's result is %q, want %q", cause, c.cause)
			}
			// The login with an unusable key has fetched the keys again, which must not repeat the line.
			if lines := strings.Count(log.String(), "kid=k "); lines != min(len(c.cause), 1) ||
				!strings.Contains(log.String(), c.cause) {
				t.Errorf("want %q once in the log:\n%s", c.cause, log)
			}
		})
	}
}

func TestKeySetsAsPeopleWriteThem(t *testing.T) {
	key := string(must(newProvider(t).key.Public().MarshalJSON()))
	for document, want := range map[string]string{
		"\ufeff{\"keys\": [" + key + "\r\n]}": "",
		`{"keys": [` + key + ",]}":            "no comma before a closing bracket",
		"{\"keys\": [\"\n\"]}":                "no line break in a string",
		`{"issuer": "a", "jwks_uri": "b"}`:    "use the URL in its jwks_uri",
		key:                                   `no "keys" array`,
		"<html>":                              "not a JSON Web Key Set",
	} {
		keys, err := parseKeys([]byte(document))
		if want == "" && (len(keys) != 1 || keys[0].unusable != nil) || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, %v; want %q", document, keys, err, want)
		}
	}
}

func TestEmptyingTheKeyFileWithdrawsTheLastKeyAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProvider(t)
		o, log := logged(optionsOf(p.settings()...))
		all := Servers{serverOf(t, o)}
		writeFile(t, p.path, `{"keys":[]}`)
		time.Sleep(2 * filePollInterval)
		cause := causeOf(all.CheckToken(t.Context(), p.token(), somewhere))
		if !strings.Contains(cause, "not in the JWKS") || strings.Count(log.String(), "no usable signing key") != 1 {
			t.Errorf("the login's result is %q, and the log is\n%s", cause, log)
		}
	})
}

func FuzzKeySet(f *testing.F) {
	f.Add(`{"keys":[{"kty":"EC","crv":"P-256","x":"AA==","y":"+/"},{"kty":"RSA","n":"AQ","e":"AQAB","x5c":["AA"]},],}`)
	f.Fuzz(func(t *testing.T, document string) {
		keys, _ := parseKeys([]byte(document))
		for _, key := range keys {
			if (key.public == nil) == (key.unusable == nil) {
				t.Fatalf("a key is both usable and unusable, or neither: %+v", key)
			}
		}
	})
}
