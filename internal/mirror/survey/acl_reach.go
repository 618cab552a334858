package survey

// This file keeps the source's ACLs from deciding about what is not the mirror's. An operator who wants one as it
// is creates it here.

import (
	"cmp"
	"fmt"
	"slices"

	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// onTokens reports whether an ACL is about delegation tokens, which are not copied, and let one user act as another.
func onTokens(a acl.ACL) bool {
	return a.Resource == protocol.ResourceUser || a.Resource == protocol.ResourceDelegationToken
}

// established reports whether this cluster has an ACL, and no other mirror can take it away.
func (v *view) established(a acl.ACL) bool {
	return v.img.MirrorACLs(v.mirror.Name).Contains(a) || v.img.ACLs().Contains(a) && !v.img.MirrorOwnsACL(a)
}

// confine sets s.listed. It replaces each new ACL that matches a foreign topic with one for each topic of the mirror.
// An established one stays, because the applications that have moved create topics under it.
func (s *aclScope) confine(listed []acl.ACL) {
	whole := grants{}
	for _, a := range listed {
		if a.Resource == protocol.ResourceTopic && s.foreign.match(a.Pattern) && !s.established(a) {
			s.confined = append(s.confined, a)
			continue
		}
		s.listed = append(s.listed, a)
	}
	for _, a := range only(acl.Allow, slices.Concat(s.listed, s.copied)) {
		if a.Resource == protocol.ResourceTopic && (s.selectsTopics(a.Pattern) || s.established(a)) {
			whole.add(a)
		}
	}
	seen, limit := setOf(s.listed), len(s.listed)+int(s.here.Int(config.MaxACLs))
	for _, a := range s.confined {
		for _, a.Pattern = range s.partsOf(a, whole) {
			switch {
			case seen[a]:
			case len(s.listed) >= limit && !s.img.ACLs().Contains(a):
				s.tooMany = true
			default:
				s.listed, seen[a] = append(s.listed, a), true
			}
		}
	}
}

// partsOf returns the patterns to which an ACL is confined. A deny still covers all that it takes from the grants.
func (s *aclScope) partsOf(a acl.ACL, g grants) (parts []acl.Pattern) {
	for _, name := range slices.Concat(s.pending.matching(a.Pattern), s.promoted.matching(a.Pattern)) {
		parts = append(parts, acl.Pattern{Resource: protocol.ResourceTopic, Type: acl.Literal, Name: name})
	}
	if a.Permission == acl.Deny {
		for p := range g.limited(a) {
			parts = append(parts, narrower(p, a.Pattern))
		}
	}
	return parts
}

// locksOut reports whether a new ACL would stop clients of foreign topics that it does not name. Their groups and
// transactional ids are not known, so only a wildcard counts there.
func (s *aclScope) locksOut(a acl.ACL) bool {
	deniesAll := a.Permission == acl.Deny && a.Principal == acl.Everyone
	switch {
	case !enforcesACLs(s.here):
		return false
	case a.Resource == protocol.ResourceTopic:
		return deniesAll && s.foreign.match(a.Pattern)
	}
	closes := allowsIfNoACL(s.here) && s.img.ACLs().Entries(a.Pattern) == nil
	return len(s.foreign) > 0 && isWildcard(a.Pattern) && (deniesAll || closes)
}

// extraReaders returns the ACLs here that allow reading a pending topic, and that the source has not given.
func (s *aclScope) extraReaders() (extra []acl.ACL) {
	for p, entries := range s.img.ACLs().Patterns() {
		if p.Resource != protocol.ResourceTopic || !s.pending.match(p) {
			continue
		}
		for _, e := range entries {
			if a := (acl.ACL{Pattern: p, Entry: e}); a.Permission == acl.Allow && covers(a, protocol.OpRead) {
				extra = append(extra, a)
			}
		}
	}
	extra = without(extra, slices.Concat(s.listed, s.confined, s.copied))
	slices.SortFunc(extra, func(a, b acl.ACL) int {
		return cmp.Or(acl.ComparePatterns(a.Pattern, b.Pattern), acl.CompareEntries(a.Entry, b.Entry))
	})
	return extra
}

// conflicts returns what the operator must decide before the mirror allows more, or creates a topic.
func (s *aclScope) conflicts(added []acl.ACL) (conflicts []error) {
	if s.tooMany {
		conflicts = append(conflicts, fmt.Errorf("the source's ACLs, copied for each topic, exceed %s: raise it, or "+
			"use --skip-acls", config.MaxACLs))
	}
	for _, a := range added {
		if s.locksOut(a) {
			conflicts = append(conflicts, fmt.Errorf("the source's ACL %q could lock out the clients of this "+
				"cluster's other topics: create it here to accept that, or use --skip-acls", a))
		}
	}
	for _, a := range s.extraReaders() {
		if enforcesACLs(s.here) && s.img.MirrorOwnsACL(a) {
			conflicts = append(conflicts, fmt.Errorf("the ACL %q, which another mirror has copied, opens topic %s: "+
				"narrow it at that mirror's source, or create it here to accept that", a, s.pending.matching(a.Pattern)[0]))
		}
	}
	return conflicts
}
