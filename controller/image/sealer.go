package image

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"strings"
)

const (
	// sealedPrefix is followed by a nonce and the AES-GCM ciphertext, in base64.
	sealedPrefix  = "\x00sealed.1."
	nonceBytes    = 12
	keyIterations = 200_000 // of PBKDF2, because an operator may have chosen the secret
)

// SealingKey is an AES-256 key, followed by the key from which nonces are derived.
type SealingKey [64]byte

// DeriveSealingKey returns the key for a cluster secret. It takes tens of milliseconds. The salt is constant,
// because a recovery changes the cluster's id.
func DeriveSealingKey(secret string) SealingKey {
	key, err := pbkdf2.Key(sha256.New, strings.TrimSpace(secret), []byte("ottla metadata secrets"), keyIterations,
		len(SealingKey{}))
	if err != nil {
		panic(err) // the lengths are constant
	}
	return SealingKey(key)
}

// Sealer encrypts the secrets in metadata records. Equal secrets give equal bytes, so that nodes write equal
// snapshots. It is safe for concurrent use.
type Sealer struct {
	// Key returns the key of the node's secret. It is called for each value, and is nil without a secret.
	Key func() SealingKey
	// Seals says that every node has that secret. Otherwise values are only opened.
	Seals bool
	// Previous has the keys of the node's earlier secrets.
	Previous []SealingKey
	// Unreadable is called for each value that no key opens. Such a value stays as it is; see IsSealed.
	Unreadable func()
}

// IsSealed reports whether a value is still encrypted.
func IsSealed(value string) bool { return strings.HasPrefix(value, sealedPrefix) }

func (k SealingKey) aead() cipher.AEAD {
	block, err := aes.NewCipher(k[:32])
	if err != nil {
		panic(err) // the length is constant
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		panic(err)
	}
	return aead
}

// seal binds the value to its place, so that it cannot be opened as another one.
func (k SealingKey) seal(place, value string) string {
	mac := hmac.New(sha256.New, k[32:])
	mac.Write([]byte(place + "\x00" + value))
	nonce := mac.Sum(nil)[:nonceBytes:nonceBytes]
	return sealedPrefix + base64.RawStdEncoding.EncodeToString(k.aead().Seal(nonce, nonce, []byte(value), []byte(place)))
}

func (k SealingKey) open(place, sealed string) (value string, ok bool) {
	data, err := base64.RawStdEncoding.DecodeString(strings.TrimPrefix(sealed, sealedPrefix))
	if err != nil || len(data) < nonceBytes {
		return "", false
	}
	plain, err := k.aead().Open(nil, data[:nonceBytes], data[nonceBytes:], []byte(place))
	return string(plain), err == nil
}

// open returns the value, and whether it is stored otherwise than the node would store it now.
func (s *Sealer) open(place, stored string, seals bool) (value string, outdated bool) {
	if !IsSealed(stored) {
		return stored, seals
	}
	if s.Key != nil {
		if value, ok := s.Key().open(place, stored); ok {
			return value, !seals
		}
	}
	for _, k := range s.Previous {
		if value, ok := k.open(place, stored); ok {
			return value, true
		}
	}
	s.Unreadable()
	return stored, false
}
