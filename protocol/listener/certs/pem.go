package certs

import (
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

const (
	pemBegin  = "-----BEGIN "
	pemDashes = "-----"
)

// decodePEM reads certificates and private keys. Unlike encoding/pem it needs no line breaks, which a
// properties file removes, and it fails on a broken block instead of skipping it.
func decodePEM(data []byte) (contents, error) {
	var c contents
	for _, block := range strings.Split(string(data), pemBegin)[1:] {
		label, rest, _ := strings.Cut(block, pemDashes)
		body, _, complete := strings.Cut(rest, "-----END "+label+pemDashes)
		if !complete {
			return c, errors.New("a PEM block has no END line")
		}
		if strings.Contains(body, "Proc-Type:") {
			return c, errors.New("the key has OpenSSL's traditional encryption: convert it with openssl pkcs8 -topk8")
		}
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
		if err != nil {
			return c, fmt.Errorf("a PEM block is corrupt: %w", err)
		}
		switch label {
		case "CERTIFICATE", "X509 CERTIFICATE":
			c.trusted = append(c.trusted, der)
		case "DSA PRIVATE KEY":
			refuse := func([]byte) (crypto.PrivateKey, error) { return nil, unsupportedKey("DSA") }
			c.keys = append(c.keys, plainKey(der, refuse))
		case "TRUSTED CERTIFICATE", "PKCS7":
			c.unread = fmt.Errorf("PEM blocks of type %s are not supported: convert them to CERTIFICATE with "+
				"openssl x509 or openssl pkcs7 -print_certs", label)
		case "PRIVATE KEY":
			c.keys = append(c.keys, plainKey(der, parsePKCS8))
		case "RSA PRIVATE KEY":
			c.keys = append(c.keys, plainKey(der, x509.ParsePKCS1PrivateKey))
		case "EC PRIVATE KEY":
			c.keys = append(c.keys, plainKey(der, x509.ParseECPrivateKey))
		case "ENCRYPTED PRIVATE KEY":
			c.keys = append(c.keys, encryptedKey(der))
		}
	}
	for i := range c.keys {
		c.keys[i].certificates = c.trusted
	}
	return c, nil
}

func plainKey[K any](der []byte, parse func([]byte) (K, error)) keyEntry {
	return keyEntry{open: func(password) (crypto.PrivateKey, error) { return parse(der) }}
}
