package kraft

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// ACLs is the name under which State.Skipped counts the ACL records that cannot be decoded.
const ACLs = "ACLs"

// The other names in State.Skipped.
const (
	scramCredentials = "SCRAM credentials"
	delegationTokens = "delegation tokens"
	clientQuotas     = "client quotas"
)

// Kafka's API keys of the metadata records about access.
const (
	keyToken       = 10
	keySCRAM       = 11
	keyQuota       = 14
	keyACL         = 18
	keyRemoveACL   = 19
	keyRemoveSCRAM = 22
	keyRemoveToken = 26
)

// Access is what the cluster stores about its clients. Read does not validate it. The keys of the
// maps only tell the entries apart.
type Access struct {
	ACLs        map[string]acl.ACL
	Credentials map[string]*image.ScramCredential
	Tokens      map[string]*image.DelegationToken
	Quotas      map[string]Quota
}

// Quota is one quota of one entity.
type Quota struct {
	// Entity maps "user", "client-id" or "ip" to a name, or to nil for the default.
	Entity map[string]*string
	Key    string
	Value  float64
}

func newAccess() Access {
	return Access{
		ACLs: map[string]acl.ACL{}, Credentials: map[string]*image.ScramCredential{},
		Tokens: map[string]*image.DelegationToken{}, Quotas: map[string]Quota{},
	}
}

// applyAccess applies a record about access, and counts one that it cannot decode. Records about the
// old cluster's nodes and features mean nothing to the new cluster and are not counted.
func (s *State) applyAccess(kind uint64, f *fields) {
	a, name := &s.Access, ""
	switch kind {
	case keyACL:
		name = ACLs
		id := f.id().String()
		put(a.ACLs, id, readACL(f), f)
	case keyRemoveACL:
		name = ACLs
		remove(a.ACLs, f.id().String(), f)
	case keySCRAM:
		name = scramCredentials
		c := readCredential(f)
		put(a.Credentials, credentialKey(c.User, c.Mechanism), c, f)
	case keyRemoveSCRAM:
		name = scramCredentials
		remove(a.Credentials, credentialKey(f.string(), f.int8()), f)
	case keyToken:
		name = delegationTokens
		t := readToken(f)
		put(a.Tokens, t.ID, t, f)
	case keyRemoveToken:
		name = delegationTokens
		remove(a.Tokens, f.string(), f)
	case keyQuota:
		name = clientQuotas
		if q, removed := readQuota(f); removed {
			remove(a.Quotas, q.String(), f)
		} else {
			put(a.Quotas, q.String(), q, f)
		}
	default:
		if kind > lastKnownKey {
			s.Skipped[fmt.Sprintf("metadata records of unknown type %d", kind)]++
		}
	}
	if name != "" && f.err != nil {
		s.Skipped[name]++
	}
}

// put and remove change m unless the record in f was malformed.
func put[V any](m map[string]V, key string, v V, f *fields) {
	if f.err == nil {
		m[key] = v
	}
}

func remove[V any](m map[string]V, key string, f *fields) {
	if f.err == nil {
		delete(m, key)
	}
}

// readACL reads an AccessControlEntryRecord after its id.
func readACL(f *fields) (a acl.ACL) {
	a.Resource, a.Name, a.Type = protocol.ResourceType(f.int8()), f.string(), acl.PatternType(f.int8())
	a.Principal, a.Host = f.string(), f.string()
	a.Operation, a.Permission = protocol.Operation(f.int8()), acl.Permission(f.int8())
	return a
}

func credentialKey(user string, mechanism int8) string { return fmt.Sprintf("%q %d", user, mechanism) }

// readCredential reads a UserScramCredentialRecord.
func readCredential(f *fields) *image.ScramCredential {
	return &image.ScramCredential{
		User: f.string(), Mechanism: f.int8(),
		Salt: []byte(f.string()), StoredKey: []byte(f.string()), ServerKey: []byte(f.string()), Iterations: f.int32(),
	}
}

// readToken reads a DelegationTokenRecord.
func readToken(f *fields) *image.DelegationToken {
	t := &image.DelegationToken{Owner: f.string(), Requester: f.string()}
	for n, _ := f.count(1); n > 0 && f.err == nil; n-- {
		t.Renewers = append(t.Renewers, f.string())
	}
	t.IssueTimestampMs, t.MaxTimestampMs, t.ExpiryTimestampMs, t.ID = f.int64(), f.int64(), f.int64(), f.string()
	return t
}

// readQuota reads a ClientQuotaRecord.
func readQuota(f *fields) (q Quota, removed bool) {
	q.Entity = map[string]*string{}
	for n, _ := f.count(1); n > 0 && f.err == nil; n-- {
		kind := f.string()
		q.Entity[kind] = nil
		if name, named := f.nullable(); named {
			q.Entity[kind] = &name
		}
		f.skipTags()
	}
	q.Key, q.Value = f.string(), math.Float64frombits(uint64(f.int64()))
	return q, f.int8() != 0
}

// String names the quota and its entity, such as `producer_byte_rate of user "alice"`.
func (q Quota) String() string {
	var parts []string
	for kind, name := range q.Entity {
		if name == nil {
			parts = append(parts, "the default "+kind)
		} else {
			parts = append(parts, fmt.Sprintf("%s %q", kind, *name))
		}
	}
	slices.Sort(parts)
	return q.Key + " of " + strings.Join(parts, " and ")
}
