package kraft

import (
	"fmt"
	"slices"
	"strings"
)

// ACLs is the name under which State.Skipped counts access control entries.
const ACLs = "ACLs"

// The other names in State.Skipped.
const (
	scramCredentials = "SCRAM credentials"
	delegationTokens = "delegation tokens"
	clientQuotas     = "client quotas"
)

// Kafka's API keys of the metadata records that are only counted.
const (
	keyToken       = 10
	keySCRAM       = 11
	keyQuota       = 14
	keyACL         = 18
	keyRemoveACL   = 19
	keyRemoveSCRAM = 22
	keyRemoveToken = 26
)

// entry identifies one ACL, credential, token or quota: its name in State.Skipped, and its key.
type entry struct{ name, key string }

// skip counts a record that is not imported. Records about the old cluster's nodes and features
// mean nothing to the new cluster and are not counted.
func (s *State) skip(kind uint64, f *fields) {
	var e entry
	removed := kind == keyRemoveACL || kind == keyRemoveSCRAM || kind == keyRemoveToken
	switch kind {
	case keyACL, keyRemoveACL:
		e = entry{ACLs, f.id().String()}
	case keySCRAM, keyRemoveSCRAM:
		e = entry{scramCredentials, fmt.Sprintf("%q %d", f.string(), f.int8())}
	case keyToken:
		e = entry{delegationTokens, readTokenID(f)}
	case keyRemoveToken:
		e = entry{delegationTokens, f.string()}
	case keyQuota:
		e.name = clientQuotas
		e.key, removed = readQuota(f)
	default:
		if kind > lastKnownKey {
			s.Skipped[fmt.Sprintf("metadata records of unknown type %d", kind)]++
		}
		return
	}
	switch {
	case f.err != nil: // a record that cannot be read counts, and removes nothing
		s.Skipped[e.name]++
	case removed && s.live[e]:
		delete(s.live, e)
		if s.Skipped[e.name]--; s.Skipped[e.name] == 0 {
			delete(s.Skipped, e.name)
		}
	case !removed && !s.live[e]:
		s.live[e] = true
		s.Skipped[e.name]++
	}
}

// readTokenID reads a DelegationTokenRecord.
func readTokenID(f *fields) string {
	f.string() // owner
	f.string() // requester
	for renewers, _ := f.count(1); renewers > 0 && f.err == nil; renewers-- {
		f.string()
	}
	f.take(3 * 8) // timestamps
	return f.string()
}

// readQuota reads a ClientQuotaRecord. The key stands for its entity and the kind of quota.
func readQuota(f *fields) (key string, removed bool) {
	var parts []string
	for n, _ := f.count(1); n > 0 && f.err == nil; n-- {
		kind := f.string()
		name, named := f.nullable()
		f.skipTags()
		parts = append(parts, fmt.Sprintf("%q %q %t", kind, name, named))
	}
	slices.Sort(parts)
	key = strings.Join(append(parts, f.string()), " ")
	f.int64() // value
	return key, f.int8() != 0
}
