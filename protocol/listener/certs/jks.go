package certs

import (
	"crypto/sha1"
	"crypto/subtle"
	"errors"
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

// A JKS file, with big-endian integers and strings that have a 16-bit length:
//
//	magic | version | count | entry … | SHA-1 of password, jksSalt and all that precedes
//	entry:       tag | alias | time (8) | key entry or certificate
//	key entry:   length | EncryptedPrivateKeyInfo | count | certificate …
//	certificate: type (version 2 only) | length | DER
const (
	jksMagic   = "\xfe\xed\xfe\xed"
	jceksMagic = "\xce\xce\xce\xce"
	jksSalt    = "Mighty Aphrodite"

	jksKeyTag         = 1
	jksCertificateTag = 2
)

var errCorruptJKS = errors.New("the JKS file is truncated or corrupt")

// decodeJKS checks the file's digest only if there is a password, as Java does.
func decodeJKS(data []byte, storePassword password) (contents, error) {
	if len(data) < len(jksMagic)+sha1.Size {
		return contents{}, errCorruptJKS
	}
	body, digest := data[:len(data)-sha1.Size], data[len(data)-sha1.Size:]
	r := jksReader{String: body[len(jksMagic):]}
	var count uint32
	if !r.ReadUint32(&r.version) || r.version < 1 || r.version > 2 || !r.ReadUint32(&count) {
		return contents{}, errCorruptJKS
	}
	for range count {
		if !r.readEntry() {
			return contents{}, errCorruptJKS
		}
	}
	want := sha1.Sum(slices.Concat(utf16Bytes(storePassword.value), []byte(jksSalt), body))
	if storePassword.value != "" && subtle.ConstantTimeCompare(want[:], digest) != 1 {
		return contents{}, storePassword.wrong()
	}
	return r.contents, nil
}

// jksReader's methods return false if the data ends too early.
type jksReader struct {
	cryptobyte.String
	version  uint32
	contents contents
}

func (r *jksReader) readEntry() bool {
	var tag, count uint32
	var der []byte
	if !r.ReadUint32(&tag) || !r.skipString() || !r.Skip(8) {
		return false
	}
	if tag == jksCertificateTag {
		return r.readCertificate(&r.contents.trusted)
	}
	if tag != jksKeyTag || !r.readBlock(&der) || !r.ReadUint32(&count) {
		return false
	}
	entry := encryptedKey(der)
	for range count {
		if !r.readCertificate(&entry.certificates) {
			return false
		}
	}
	r.contents.keys = append(r.contents.keys, entry)
	if count > 0 { // Java trusts a key entry's own certificate, but not its issuers
		r.contents.trusted = append(r.contents.trusted, entry.certificates[0])
	}
	return true
}

func (r *jksReader) readCertificate(list *[][]byte) bool {
	var der []byte
	if r.version == 2 && !r.skipString() || !r.readBlock(&der) {
		return false
	}
	*list = append(*list, der)
	return true
}

func (r *jksReader) skipString() bool { return r.ReadUint16LengthPrefixed(new(cryptobyte.String)) }

func (r *jksReader) readBlock(out *[]byte) bool {
	var length uint32
	return r.ReadUint32(&length) && r.ReadBytes(out, int(length))
}

// decryptJKSKey undoes Java's key protector. data is a salt, the key XORed with a chain of SHA-1
// digests, and a checksum.
func decryptJKSKey(data []byte, p password) ([]byte, error) {
	if len(data) < 2*sha1.Size {
		return nil, errCorruptJKS
	}
	secret := utf16Bytes(p.value)
	stream := [sha1.Size]byte(data)
	key := slices.Clone(data[sha1.Size : len(data)-sha1.Size])
	for part := range slices.Chunk(key, sha1.Size) {
		stream = sha1.Sum(slices.Concat(secret, stream[:]))
		subtle.XORBytes(part, part, stream[:])
	}
	if sum := sha1.Sum(slices.Concat(secret, key)); subtle.ConstantTimeCompare(sum[:], data[len(data)-sha1.Size:]) != 1 {
		return nil, p.wrong()
	}
	return key, nil
}
