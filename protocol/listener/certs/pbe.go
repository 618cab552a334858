package certs

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"slices"
	"unicode/utf16"
)

// Password-based encryption (RFC 8018 and RFC 7292), for reading only. The weak schemes are here
// because older versions of keytool and openssl wrote them by default.
const (
	oidPBES2           = "1.2.840.113549.1.5.13"
	oidPBKDF2          = "1.2.840.113549.1.5.12"
	oidMD5AndDES       = "1.2.840.113549.1.5.3"
	oidSHA1And3DES     = "1.2.840.113549.1.12.1.3"
	oidSHA1AndRC2      = "1.2.840.113549.1.12.1.5"
	oidSHA1AndShortRC2 = "1.2.840.113549.1.12.1.6" // RC2 with a 40-bit key
	oidJKSKey          = "1.3.6.1.4.1.42.2.17.1.1"
)

type (
	pbeParams struct {
		Salt       []byte
		Iterations int
	}
	pbes2Params  struct{ KDF, Scheme pkix.AlgorithmIdentifier }
	pbkdf2Params struct {
		Salt       []byte
		Iterations int
		KeyLength  int                      `asn1:"optional"`
		PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
	}
)

// blockCipher is a cipher that is used in CBC mode.
type blockCipher struct {
	keySize int
	create  func(key []byte) (cipher.Block, error)
}

// ciphers has the schemes of PKCS12 and the ciphers of PBES2.
var ciphers = map[string]blockCipher{
	oidSHA1And3DES:            {24, des.NewTripleDESCipher},
	oidSHA1AndRC2:             {16, newRC2},
	oidSHA1AndShortRC2:        {5, newRC2},
	"1.2.840.113549.3.7":      {24, des.NewTripleDESCipher},
	"2.16.840.1.101.3.4.1.2":  {16, aes.NewCipher},
	"2.16.840.1.101.3.4.1.22": {24, aes.NewCipher},
	"2.16.840.1.101.3.4.1.42": {32, aes.NewCipher},
}

var errCorruptParams = errors.New("the encryption parameters are corrupt")

func unsupported(algorithm asn1.ObjectIdentifier) error {
	return fmt.Errorf("algorithm %s is not supported: write the file again with the defaults of keytool or openssl",
		algorithm)
}

// hashFor returns the hash of a digest algorithm or of an HMAC algorithm.
func hashFor(algorithm asn1.ObjectIdentifier) (func() hash.Hash, error) {
	switch algorithm.String() {
	case "", "1.3.14.3.2.26", "1.2.840.113549.2.7": // PBKDF2 without a PRF means SHA-1
		return sha1.New, nil
	case "2.16.840.1.101.3.4.2.1", "1.2.840.113549.2.9":
		return sha256.New, nil
	case "2.16.840.1.101.3.4.2.2", "1.2.840.113549.2.10":
		return sha512.New384, nil
	case "2.16.840.1.101.3.4.2.3", "1.2.840.113549.2.11":
		return sha512.New, nil
	}
	return nil, unsupported(algorithm)
}

// encryptedKey is the entry for a PKCS#8 EncryptedPrivateKeyInfo, which all three formats use.
func encryptedKey(der []byte) keyEntry {
	return keyEntry{open: func(p password) (crypto.PrivateKey, error) {
		var info struct {
			Algorithm pkix.AlgorithmIdentifier
			Data      []byte
		}
		if !parseDER(der, &info) {
			return nil, errCorruptParams
		}
		plain, err := decrypt(info.Algorithm, info.Data, p)
		if err != nil {
			return nil, err
		}
		if !parseDER(plain, new([]asn1.RawValue)) { // one wrong password in 256 gives valid padding
			return nil, p.wrong()
		}
		return parsePKCS8(plain)
	}}
}

func decrypt(algorithm pkix.AlgorithmIdentifier, data []byte, p password) ([]byte, error) {
	var block cipher.Block
	var iv []byte
	var err error
	switch algorithm.Algorithm.String() {
	case oidJKSKey:
		return decryptJKSKey(data, p)
	case oidPBES2:
		block, iv, err = pbes2Cipher(algorithm, p.value)
	case oidMD5AndDES:
		block, iv, err = pbes1Cipher(algorithm, p.value)
	case oidSHA1And3DES, oidSHA1AndRC2, oidSHA1AndShortRC2:
		block, iv, err = pkcs12Cipher(algorithm, p.value)
	default:
		err = unsupported(algorithm.Algorithm)
	}
	if err != nil {
		return nil, err
	}
	if len(iv) != block.BlockSize() || len(data) == 0 || len(data)%block.BlockSize() != 0 {
		return nil, errCorruptParams
	}
	plain := make([]byte, len(data))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, data)
	padding := int(plain[len(plain)-1])
	if padding == 0 || padding > block.BlockSize() ||
		!bytes.HasSuffix(plain, bytes.Repeat([]byte{byte(padding)}, padding)) {
		return nil, p.wrong()
	}
	return plain[:len(plain)-padding], nil
}

func pbes2Cipher(algorithm pkix.AlgorithmIdentifier, secret string) (cipher.Block, []byte, error) {
	var params pbes2Params
	if !parseDER(algorithm.Parameters.FullBytes, &params) {
		return nil, nil, errCorruptParams
	}
	c, ok := ciphers[params.Scheme.Algorithm.String()]
	if !ok {
		return nil, nil, unsupported(params.Scheme.Algorithm)
	}
	key, err := derivePBKDF2(params.KDF, secret, c.keySize)
	if err != nil {
		return nil, nil, err
	}
	block, err := c.create(key)
	return block, params.Scheme.Parameters.Bytes, err
}

func pbes1Cipher(algorithm pkix.AlgorithmIdentifier, secret string) (cipher.Block, []byte, error) {
	var params pbeParams
	if !parseDER(algorithm.Parameters.FullBytes, &params) || !validIterations(params.Iterations) {
		return nil, nil, errCorruptParams
	}
	sum := md5.Sum(append([]byte(secret), params.Salt...))
	for range params.Iterations - 1 {
		sum = md5.Sum(sum[:])
	}
	block, err := des.NewCipher(sum[:des.BlockSize])
	return block, sum[des.BlockSize:], err
}

func pkcs12Cipher(algorithm pkix.AlgorithmIdentifier, secret string) (cipher.Block, []byte, error) {
	var params pbeParams
	if !parseDER(algorithm.Parameters.FullBytes, &params) {
		return nil, nil, errCorruptParams
	}
	c := ciphers[algorithm.Algorithm.String()]
	key, err := derivePKCS12(sha1.New, cipherKeyID, secret, params, c.keySize)
	if err != nil {
		return nil, nil, err
	}
	block, err := c.create(key)
	if err != nil {
		return nil, nil, err
	}
	iv, err := derivePKCS12(sha1.New, ivID, secret, params, block.BlockSize())
	return block, iv, err
}

// validIterations has Java's limit, which keeps a corrupt file from stalling the start.
func validIterations(n int) bool { return n >= 1 && n <= 5_000_000 }

// derivePBKDF2 derives a key of the given size, or of the size in the parameters if that is 0.
func derivePBKDF2(kdf pkix.AlgorithmIdentifier, secret string, size int) ([]byte, error) {
	if kdf.Algorithm.String() != oidPBKDF2 {
		return nil, unsupported(kdf.Algorithm)
	}
	var params pbkdf2Params
	if !parseDER(kdf.Parameters.FullBytes, &params) || !validIterations(params.Iterations) ||
		params.KeyLength > sha512.Size {
		return nil, errCorruptParams
	}
	newHash, err := hashFor(params.PRF.Algorithm)
	if err != nil {
		return nil, err
	}
	size = cmp.Or(size, params.KeyLength)
	return pbkdf2.Key(newHash, secret, params.Salt, params.Iterations, size)
}

// What derivePKCS12 derives.
const (
	cipherKeyID = 1
	ivID        = 2
	macKeyID    = 3
)

// derivePKCS12 is the key derivation of RFC 7292, appendix B.2.
func derivePKCS12(newHash func() hash.Hash, id byte, secret string, params pbeParams, size int) ([]byte, error) {
	if !validIterations(params.Iterations) {
		return nil, errCorruptParams
	}
	h := newHash()
	v := h.BlockSize()
	fill := func(b []byte) []byte { return bytes.Repeat(b, v)[:(len(b)+v-1)/v*v] }
	input := slices.Concat(fill(params.Salt), fill(utf16Bytes(secret+"\x00")))
	var key []byte
	for len(key) < size {
		sum := slices.Concat(fill([]byte{id}), input)
		for range params.Iterations {
			h.Reset()
			h.Write(sum)
			sum = h.Sum(sum[:0])
		}
		key = append(key, sum...)
		addend := fill(sum)
		for block := range slices.Chunk(input, v) { // block += addend + 1, as big-endian integers
			for i, carry := v-1, 1; i >= 0; i-- {
				carry += int(block[i]) + int(addend[i])
				block[i], carry = byte(carry), carry>>8
			}
		}
	}
	return key[:size], nil
}

// utf16Bytes encodes a password as Java's characters, big-endian.
func utf16Bytes(s string) []byte {
	var b []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		b = binary.BigEndian.AppendUint16(b, unit)
	}
	return b
}
