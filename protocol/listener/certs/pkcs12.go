package certs

import (
	"crypto/hmac"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

// The structures of RFC 7292, without the fields that are not needed.
type (
	pfx struct {
		Version  int
		AuthSafe contentInfo
		MAC      macData `asn1:"optional"`
	}
	contentInfo struct {
		Type    asn1.ObjectIdentifier
		Content asn1.RawValue `asn1:"tag:0,explicit,optional"`
	}
	macData struct {
		Digest struct {
			Algorithm pkix.AlgorithmIdentifier
			Value     []byte
		}
		Salt       []byte
		Iterations int `asn1:"optional,default:1"`
	}
	encryptedData struct {
		Version int
		Info    struct {
			Type      asn1.ObjectIdentifier
			Algorithm pkix.AlgorithmIdentifier
			Data      asn1.RawValue `asn1:"tag:0,optional"`
		}
	}
	safeBag struct {
		Type       asn1.ObjectIdentifier
		Value      asn1.RawValue  `asn1:"tag:0,explicit"`
		Attributes []bagAttribute `asn1:"set,optional"`
	}
	bagAttribute struct {
		Type  asn1.ObjectIdentifier
		Value asn1.RawValue `asn1:"set"`
	}
	certBag struct {
		Type asn1.ObjectIdentifier
		DER  []byte `asn1:"tag:0,explicit"`
	}
)

const (
	oidData           = "1.2.840.113549.1.7.1"
	oidEncryptedData  = "1.2.840.113549.1.7.6"
	oidKeyBag         = "1.2.840.113549.1.12.10.1.1"
	oidShroudedKeyBag = "1.2.840.113549.1.12.10.1.2"
	oidCertBag        = "1.2.840.113549.1.12.10.1.3"
	oidLocalKeyID     = "1.2.840.113549.1.9.21"
	oidJavaTrusted    = "2.16.840.1.113894.746875.1.1"
	oidPBMAC1         = "1.2.840.113549.1.5.14"
)

var errCorruptPKCS12 = errors.New("the file is not complete PKCS12: it is truncated or corrupt, or in another format")

// parseDER reports whether der is exactly one value of out's type.
func parseDER(der []byte, out any) bool {
	rest, err := asn1.Unmarshal(der, out)
	return err == nil && len(rest) == 0
}

// decodePKCS12 checks the file's MAC only if there is a password, as Java does.
func decodePKCS12(data []byte, storePassword password) (contents, error) {
	var file pfx
	var body []byte
	var parts []contentInfo
	if !parseBER(data, &file) || !parseDER(file.AuthSafe.Content.Bytes, &body) || !parseBER(body, &parts) {
		return contents{}, errCorruptPKCS12
	}
	if storePassword.value != "" && len(file.MAC.Digest.Value) > 0 {
		if err := file.MAC.verify(body, storePassword); err != nil {
			return contents{}, err
		}
	}
	var bags []safeBag
	for _, part := range parts {
		more, err := part.bags(storePassword)
		if err != nil {
			return contents{}, err
		}
		bags = append(bags, more...)
	}
	return sortBags(bags)
}

func (m macData) verify(body []byte, p password) error {
	var key []byte
	algorithm := m.Digest.Algorithm
	newHash, err := hashFor(algorithm.Algorithm)
	if algorithm.Algorithm.String() == oidPBMAC1 { // RFC 9579
		var params pbes2Params
		if !parseDER(algorithm.Parameters.FullBytes, &params) {
			return errCorruptPKCS12
		}
		if newHash, err = hashFor(params.Scheme.Algorithm); err == nil {
			key, err = derivePBKDF2(params.KDF, p.value, 0)
		}
	} else if err == nil {
		key, err = derivePKCS12(newHash, macKeyID, p.value, pbeParams{m.Salt, m.Iterations}, newHash().Size())
	}
	if err != nil {
		return err
	}
	mac := hmac.New(newHash, key)
	mac.Write(body)
	if !hmac.Equal(mac.Sum(nil), m.Digest.Value) {
		return p.wrong()
	}
	return nil
}

func (c contentInfo) bags(p password) ([]safeBag, error) {
	var bags []safeBag
	switch c.Type.String() {
	case oidData:
		var der []byte
		if !parseDER(c.Content.Bytes, &der) || !parseBER(der, &bags) {
			return nil, errCorruptPKCS12
		}
	case oidEncryptedData:
		var encrypted encryptedData
		if !parseDER(c.Content.Bytes, &encrypted) {
			return nil, errCorruptPKCS12
		}
		data, ok := joinPieces(encrypted.Info.Data)
		if !ok {
			return nil, errCorruptPKCS12
		}
		der, err := decrypt(encrypted.Info.Algorithm, data, p)
		if err != nil {
			return nil, err
		}
		if !parseBER(der, &bags) {
			return nil, p.wrong()
		}
	default:
		return nil, fmt.Errorf("PKCS12 content of type %s is not supported", c.Type)
	}
	return bags, nil
}

// sortBags trusts what Java trusts: certificates that keytool imported, and those of keys, but not
// their issuers. In a file without keys it trusts every certificate, because openssl marks none.
func sortBags(bags []safeBag) (contents, error) {
	var c contents
	var all [][]byte
	for _, bag := range bags {
		switch bag.Type.String() {
		case oidKeyBag:
			c.keys = append(c.keys, plainKey(bag.Value.Bytes, parsePKCS8))
		case oidShroudedKeyBag:
			c.keys = append(c.keys, encryptedKey(bag.Value.Bytes))
		case oidCertBag:
			var cert certBag
			if !parseDER(bag.Value.Bytes, &cert) {
				return c, errCorruptPKCS12
			}
			all = append(all, cert.DER)
			if bag.has(oidJavaTrusted) || bag.has(oidLocalKeyID) {
				c.trusted = append(c.trusted, cert.DER)
			}
		}
	}
	if len(c.keys) == 0 {
		c.trusted = all
	}
	for i := range c.keys {
		c.keys[i].certificates = all
	}
	return c, nil
}

func (b safeBag) has(attribute string) bool {
	return slices.ContainsFunc(b.Attributes, func(a bagAttribute) bool { return a.Type.String() == attribute })
}
