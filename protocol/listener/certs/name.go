package certs

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"unicode/utf16"
)

// keywords are the attribute types that Java names in RFC 2253 form. All others appear as numbers.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O",
	"2.5.4.11": "OU", "0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is one component of a name. The suffix makes encoding/asn1 expect a SET.
type attributeSET []attribute

// DistinguishedName spells a certificate's RawSubject as Java's X500Principal.getName does, which is
// the form in Kafka's ACLs. pkix.Name.String differs: it reorders attributes and escapes less.
func DistinguishedName(rawSubject []byte) (string, error) {
	var name []attributeSET
	if !parseDER(rawSubject, &name) {
		return "", errors.New("the certificate's subject is malformed")
	}
	components := make([]string, 0, len(name))
	for _, set := range slices.Backward(name) {
		attributes := make([]string, len(set))
		for i, a := range set {
			attributes[i] = a.String()
		}
		components = append(components, strings.Join(attributes, "+"))
	}
	return strings.Join(components, ","), nil
}

// subjectOf names a certificate in an error.
func subjectOf(cert *x509.Certificate) string {
	if name, err := DistinguishedName(cert.RawSubject); err == nil {
		return name
	}
	return cert.Subject.String()
}

func (a attribute) String() string {
	keyword, known := keywords[a.Type.String()]
	if !known {
		keyword = a.Type.String()
	}
	if text, ok := decodeString(a.Value); ok && known {
		return keyword + "=" + escapeValue(text)
	}
	return keyword + "=#" + hex.EncodeToString(a.Value.FullBytes)
}

func decodeString(v asn1.RawValue) (string, bool) {
	if v.Class != asn1.ClassUniversal {
		return "", false
	}
	var units []uint16
	switch v.Tag {
	case asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagGeneralString:
		return string(v.Bytes), true
	case asn1.TagT61String: // Latin-1
		for _, b := range v.Bytes {
			units = append(units, uint16(b))
		}
	case asn1.TagBMPString:
		if len(v.Bytes)%2 != 0 {
			return "", false
		}
		for pair := range slices.Chunk(v.Bytes, 2) {
			units = append(units, binary.BigEndian.Uint16(pair))
		}
	default:
		return "", false
	}
	return string(utf16.Decode(units)), true
}

func escapeValue(s string) string {
	const padding = " \r" // escaped at both ends only
	start, end := len(s)-len(strings.TrimLeft(s, padding)), len(strings.TrimRight(s, padding))
	var b strings.Builder
	for i, c := range []byte(s) {
		if c == 0 {
			b.WriteString(`\00`)
			continue
		}
		if i < start || i >= end || strings.IndexByte(`,=+<>#;"\`, c) >= 0 {
			b.WriteByte('\\')
		}
		b.WriteByte(c)
	}
	return b.String()
}
