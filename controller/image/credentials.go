package image

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/maphash"
	"log/slog"
	"strings"

	"ottla/controller/record"
)

// ScramCredential is what the cluster stores of a user's password for one mechanism (RFC 5802).
// It is immutable. Printing or logging it shows neither the salt nor the keys.
type ScramCredential struct {
	User       string
	Mechanism  int8 // Kafka's code: 1 SCRAM-SHA-256, 2 SCRAM-SHA-512
	Iterations int32
	Salt       []byte `json:"-"`
	StoredKey  []byte `json:"-"`
	ServerKey  []byte `json:"-"`
}

// Format prints the credential without its secrets, whatever the verb.
func (c ScramCredential) Format(f fmt.State, _ rune) {
	fmt.Fprintf(f, "SCRAM credential of %q, mechanism %d, %d iterations", c.User, c.Mechanism, c.Iterations)
}

// LogValue implements slog.LogValuer.
func (c ScramCredential) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(c)) }

// Record returns the record that sets the credential.
func (c *ScramCredential) Record() *record.Record {
	return record.Of(&record.ScramCredential{
		User: c.User, Mechanism: int32(c.Mechanism), Iterations: c.Iterations,
		Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey,
	})
}

type scramKey struct {
	user      string
	mechanism int8
}

func (k scramKey) hash() uint64 { return maphash.String(seed, k.user) }

// ScramCredential returns a user's credential for a mechanism; nil if there is none.
func (i *Image) ScramCredential(user string, mechanism int8) *ScramCredential {
	key := scramKey{user, mechanism}
	return i.scram.shard(key.hash())[key]
}

// ScramCredentials returns all credentials, sorted by user and mechanism.
func (i *Image) ScramCredentials() []*ScramCredential {
	return i.scram.sorted(func(a, b *ScramCredential) int {
		return cmp.Or(strings.Compare(a.User, b.User), cmp.Compare(a.Mechanism, b.Mechanism))
	})
}

// ScramCredentialCount returns the number of credentials.
func (i *Image) ScramCredentialCount() int { return i.scram.count }

func (i *Image) scramRecords() (rs []*record.Record) {
	for _, c := range i.ScramCredentials() {
		rs = append(rs, c.Record())
	}
	return rs
}

func (e *editor) setScramCredential(k *record.ScramCredential) {
	key := scramKey{k.User, int8(k.Mechanism)}
	e.scram.set(key.hash(), key, &ScramCredential{
		User: k.User, Mechanism: key.mechanism, Iterations: k.Iterations,
		Salt: bytes.Clone(k.Salt), StoredKey: bytes.Clone(k.StoredKey), ServerKey: bytes.Clone(k.ServerKey),
	})
}

func (e *editor) removeScramCredential(k *record.ScramCredentialRemoval) {
	key := scramKey{k.User, int8(k.Mechanism)}
	e.scram.remove(key.hash(), key)
}

// DelegationToken is a token without its HMAC (KIP-48). It is immutable.
type DelegationToken struct {
	ID        string
	Owner     string   // a principal, such as "User:alice"
	Requester string   // a principal
	Renewers  []string // principals; at most record.MaxRenewers

	IssueTimestampMs, MaxTimestampMs, ExpiryTimestampMs int64
}

// Record returns the record that creates the token, or replaces the one with its id.
func (t *DelegationToken) Record() *record.Record {
	return record.Of(&record.DelegationToken{
		Id: t.ID, Owner: t.Owner, Requester: t.Requester, Renewers: t.Renewers,
		IssueTimestampMs: t.IssueTimestampMs, MaxTimestampMs: t.MaxTimestampMs, ExpiryTimestampMs: t.ExpiryTimestampMs,
	})
}

// DelegationToken returns the token with that id, even if it has expired; nil if there is none.
func (i *Image) DelegationToken(id string) *DelegationToken {
	return i.tokens.shard(maphash.String(seed, id))[id]
}

// DelegationTokens returns all tokens, sorted by id.
func (i *Image) DelegationTokens() []*DelegationToken {
	return i.tokens.sorted(func(a, b *DelegationToken) int { return strings.Compare(a.ID, b.ID) })
}

// DelegationTokenCount returns the number of tokens.
func (i *Image) DelegationTokenCount() int { return i.tokens.count }

func (i *Image) tokenRecords() (rs []*record.Record) {
	for _, t := range i.DelegationTokens() {
		rs = append(rs, t.Record())
	}
	return rs
}

func (e *editor) setToken(k *record.DelegationToken) {
	e.tokens.set(maphash.String(seed, k.Id), k.Id, &DelegationToken{
		ID: k.Id, Owner: k.Owner, Requester: k.Requester, Renewers: append([]string(nil), k.Renewers...),
		IssueTimestampMs: k.IssueTimestampMs, MaxTimestampMs: k.MaxTimestampMs, ExpiryTimestampMs: k.ExpiryTimestampMs,
	})
}

func (e *editor) removeToken(k *record.DelegationTokenRemoval) {
	e.tokens.remove(maphash.String(seed, k.Id), k.Id)
}
