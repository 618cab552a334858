package survey

// This file keeps the source's ACLs on the cluster from locking out this cluster's operators and nodes, and from
// adding to them.

import (
	"slices"

	"ottla/protocol"
	"ottla/protocol/acl"
)

func onCluster(a acl.ACL) bool { return a.Resource == protocol.ResourceCluster }

// administers reports whether an ACL lets its principal change a cluster's ACLs, users or settings.
func administers(a acl.ACL) bool {
	return onCluster(a) && a.Permission == acl.Allow && (covers(a, protocol.OpAlter) || covers(a, protocol.OpAlterConfigs))
}

// withPartsOfAll returns a copy of the ACLs, and adds the operations that applications need for each Allow of All on
// the cluster. That Allow is never chosen, but stays listed so that an earlier copy of it is not revoked.
func withPartsOfAll(listed []acl.ACL) []acl.ACL {
	all, seen := slices.Clone(listed), setOf(listed)
	for _, a := range listed {
		if !administers(a) || a.Operation != protocol.OpAll {
			continue
		}
		for _, a.Operation = range []protocol.Operation{
			protocol.OpCreate, protocol.OpDescribe, protocol.OpDescribeConfigs, protocol.OpIdempotentWrite,
		} {
			if !seen[a] {
				all = append(all, a)
			}
		}
	}
	return all
}

// unfiltered reports whether the mirror has no patterns, so that this cluster is to replace the source.
func (v *view) unfiltered() bool { return v.allTopics() && v.mirror.Settings.Groups == "" }

// clusterACLs returns the ACLs on this cluster.
func (v *view) clusterACLs() (acls []acl.ACL) {
	for p, entries := range v.img.ACLs().Patterns() {
		if p.Resource == protocol.ResourceCluster {
			for _, e := range entries {
				acls = append(acls, acl.ACL{Pattern: p, Entry: e})
			}
		}
	}
	return acls
}

// openToAll reports whether everyone administers this cluster, which the first ACL on it would end.
func (v *view) openToAll() bool { return allowsIfNoACL(v.here) && v.clusterACLs() == nil }

// lockingOut returns the ACLs on the cluster that would take a right from someone here. A deny comes with the allows
// that it limits.
func (s *aclScope) lockingOut(listed []acl.ACL) (withheld []acl.ACL) {
	theirs := slices.DeleteFunc(slices.Clone(listed), func(a acl.ACL) bool { return !onCluster(a) })
	if s.openToAll() {
		return theirs
	}
	ours, denied := grants{}, map[string]bool{}
	for _, a := range only(acl.Allow, without(s.clusterACLs(), s.copied)) {
		ours.add(a)
	}
	for _, a := range s.missing(only(acl.Deny, theirs)) {
		if ours.limitedBy(a) {
			withheld, denied[widest(a.Principal)] = append(withheld, a), true
		}
	}
	for _, a := range only(acl.Allow, theirs) {
		if denied[a.Principal] || denied[acl.Everyone] || (acl.IsShared(a.Principal) && len(denied) > 0) {
			withheld = append(withheld, a)
		}
	}
	return withheld
}
