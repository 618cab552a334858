package sasl

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"log/slog"
	"time"

	"ottla/protocol/config"
)

// ScramMechanism is a SCRAM hash function, by Kafka's wire code.
type ScramMechanism int8

// The SCRAM mechanisms.
const (
	SHA256 ScramMechanism = 1
	SHA512 ScramMechanism = 2
)

// The iteration counts that a credential may have, as in Kafka.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// scramMechanismOf returns the mechanism of this name, and false if it is not a SCRAM mechanism.
func scramMechanismOf(name string) (ScramMechanism, bool) {
	switch name {
	case ScramSHA256:
		return SHA256, true
	case ScramSHA512:
		return SHA512, true
	}
	return 0, false
}

// Valid tells whether m is a known code. The other methods require that it is.
func (m ScramMechanism) Valid() bool { return m == SHA256 || m == SHA512 }

func (m ScramMechanism) String() string {
	if m == SHA256 {
		return ScramSHA256
	}
	return ScramSHA512
}

func (m ScramMechanism) newHash() hash.Hash {
	if m == SHA256 {
		return sha256.New()
	}
	return sha512.New()
}

func (m ScramMechanism) digest(b []byte) []byte {
	h := m.newHash()
	h.Write(b)
	return h.Sum(nil)
}

func (m ScramMechanism) mac(key []byte, text string) []byte {
	h := hmac.New(m.newHash, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// SaltPassword is RFC 5802's Hi over the password's UTF-8 bytes. Like Kafka it skips SASLprep.
func (m ScramMechanism) SaltPassword(password string, salt []byte, iterations int) ([]byte, error) {
	return pbkdf2.Key(m.newHash, password, salt, iterations, m.newHash().Size())
}

// Credential returns what a server stores for a salted password.
func (m ScramMechanism) Credential(saltedPassword, salt []byte, iterations int) Credential {
	return Credential{
		Salt: salt, Iterations: iterations,
		StoredKey: m.digest(m.mac(saltedPassword, "Client Key")), ServerKey: m.mac(saltedPassword, "Server Key"),
	}
}

// Credential verifies a SCRAM password. It prints as stars.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int
}

// Format hides the credential, whatever the verb.
func (Credential) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(config.Hidden)) }

// LogValue hides the credential from structured logs.
func (Credential) LogValue() slog.Value { return slog.StringValue(config.Hidden) }

// Credentials is the cluster's SCRAM users and delegation tokens as they are at the moment.
type Credentials interface {
	// UseInitialUsers is true while the node has no metadata and the initial users stand in for it.
	UseInitialUsers() bool
	User(m ScramMechanism, name string) (Credential, bool)
	// Forms returns the result of CommonForms for the users of a mechanism. The slice is shared.
	Forms(m ScramMechanism) []Form
	// Token returns the user name of a delegation token's owner, and when the token expires.
	Token(id string) (owner string, expires time.Time, ok bool)
	// DecoyKey returns a secret that all nodes share. Unknown users get salts derived from it.
	DecoyKey() []byte
}

type noCredentials struct{}

func (noCredentials) UseInitialUsers() bool                          { return false }
func (noCredentials) User(ScramMechanism, string) (Credential, bool) { return Credential{}, false }
func (noCredentials) Forms(ScramMechanism) []Form                    { return nil }
func (noCredentials) Token(string) (string, time.Time, bool)         { return "", time.Time{}, false }
func (noCredentials) DecoyKey() []byte                               { return nil }
