package survey

// This file decides which of the source's ACLs are copied, and which of the copied ones are removed.

import (
	"maps"
	"slices"

	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// aclScope relates ACLs to the mirror's topics.
type aclScope struct {
	*view
	listed   []acl.ACL // the source's, with the parts of the confined ones in their place
	confined []acl.ACL
	withheld []acl.ACL // on the cluster; listed lacks them, so earlier copies are revoked
	tooMany  bool      // listed lacks parts that this cluster has no space for
	copied   []acl.ACL // those that the mirror owns here

	onSource, promoted names
	pending            names // mirrored, or yet to be created
	foreign            names // here, and not of this mirror
	users, producers   grants
	// usesPending has the principals with a grant on a topic of the mirror, and whether any of those is pending.
	usesPending map[string]bool
}

func (v *view) scope(listed []acl.ACL) *aclScope {
	s := &aclScope{view: v, users: grants{}, producers: grants{}, usesPending: map[string]bool{}}
	s.onSource = slices.Sorted(maps.Keys(v.cluster.Topics))
	for name, t := range v.own {
		if t.Mirrored() {
			s.pending = append(s.pending, name)
		} else {
			s.promoted = append(s.promoted, name)
		}
	}
	for _, t := range v.topics {
		if v.own[t.Name] == nil && v.obstacle(t) == nil {
			s.pending = append(s.pending, t.Name)
		}
	}
	for t := range v.img.Topics() {
		if v.own[t.Name] == nil && !v.img.IsInternal(t.Name) {
			s.foreign = append(s.foreign, t.Name)
		}
	}
	slices.Sort(s.pending)
	slices.Sort(s.promoted)
	slices.Sort(s.foreign)
	s.copied = slices.Collect(v.img.MirrorACLs(v.mirror.Name).All())
	listed = withPartsOfAll(listed)
	s.withheld = s.lockingOut(listed)
	s.confine(without(listed, s.withheld))
	for _, a := range slices.Concat(s.listed, s.copied) {
		if a.Resource == protocol.ResourceTopic && a.Permission == acl.Allow && s.selectsTopics(a.Pattern) {
			s.noteGrant(a)
		}
	}
	return s
}

func (s *aclScope) noteGrant(a acl.ACL) {
	s.users.add(a)
	if covers(a, protocol.OpWrite) {
		s.producers.add(a)
	}
	if pending := s.pending.match(a.Pattern); pending || s.promoted.match(a.Pattern) {
		s.usesPending[a.Principal] = s.usesPending[a.Principal] || pending
	}
}

// allTopics reports whether the mirror is of the whole cluster.
func (v *view) allTopics() bool {
	return v.mirror.Settings.Topics == "" && v.mirror.Settings.ExcludeTopics == ""
}

func (s *aclScope) selectsTopics(p acl.Pattern) bool {
	switch {
	case isWildcard(p) || s.pending.match(p) || s.promoted.match(p):
		return true
	case p.Type == acl.Literal: // a topic of the same name here is not the source's to open
		return s.selection.Topic(p.Name) && (s.img.Topic(p.Name) == nil || s.img.IsInternal(p.Name))
	}
	return s.allTopics() || !s.onSource.match(p) && s.selection.Topic(p.Name)
}

// selects reports whether an ACL concerns the selected topics and groups, or what their producers need.
func (s *aclScope) selects(a acl.ACL) bool {
	switch {
	case onTokens(a), administers(a):
		return false
	case onCluster(a):
		return s.unfiltered() && a.Operation != protocol.OpClusterAction
	case a.Resource == protocol.ResourceTopic:
		return s.selectsTopics(a.Pattern)
	case a.Resource == protocol.ResourceGroup:
		selected := isWildcard(a.Pattern) || s.selection.Group(a.Name) ||
			a.Type == acl.Prefixed && s.selection.MayHaveGroupPrefix(a.Name)
		return selected && (s.allTopics() || s.users.include(a.Principal))
	}
	return s.allTopics() || s.producers.include(a.Principal)
}

// handedOver reports whether all topics that an ACL concerns are promoted. The operator may then clean up the
// source, or lock clients out of it. An ACL on another resource concerns the topics of its principal.
func (s *aclScope) handedOver(a acl.ACL) bool {
	if a.Resource == protocol.ResourceTopic {
		return s.promoted.match(a.Pattern) && !s.pending.match(a.Pattern)
	}
	if pending, hasTopics := s.usesPending[a.Principal]; hasTopics && a.Principal != acl.Everyone {
		return !pending
	}
	return len(s.promoted) > 0 && len(s.pending) == 0
}

// chosen returns the ACLs that this cluster is to have. An allow never comes without the denies that limit it.
func (s *aclScope) chosen() (chosen []acl.ACL) {
	all, added := grants{}, grants{}
	for _, a := range only(acl.Allow, s.copied) { // also those that the patterns no longer select
		all.add(a)
	}
	for _, a := range s.listed {
		if a.Permission == acl.Allow && s.selects(a) && !s.handedOver(a) {
			chosen = append(chosen, a)
			all.add(a)
			if !s.img.ACLs().Contains(a) {
				added.add(a)
			}
		}
	}
	for _, a := range s.listed {
		if a.Permission == acl.Deny && (!s.handedOver(a) && (s.selects(a) || all.limitedBy(a)) || added.limitedBy(a)) {
			chosen = append(chosen, a)
		}
	}
	return chosen
}

// revoked returns the copied ACLs that the source has removed. An allow that stays without the source keeps its denies.
func (s *aclScope) revoked() []acl.ACL {
	gone, kept := without(slices.Clone(s.copied), s.listed), grants{}
	for _, a := range gone {
		if a.Permission == acl.Allow && s.handedOver(a) {
			kept.add(a)
		}
	}
	return slices.DeleteFunc(gone, func(a acl.ACL) bool {
		return s.handedOver(a) || a.Permission == acl.Deny && kept.limitedBy(a)
	})
}

// missing returns those of the ACLs that this cluster lacks.
func (v *view) missing(acls []acl.ACL) []acl.ACL {
	return slices.DeleteFunc(slices.Clone(acls), v.img.ACLs().Contains)
}

// without removes the others from acls, in place.
func without(acls, others []acl.ACL) []acl.ACL {
	set := setOf(others)
	return slices.DeleteFunc(acls, func(a acl.ACL) bool { return set[a] })
}

func setOf(acls []acl.ACL) map[acl.ACL]bool {
	set := make(map[acl.ACL]bool, len(acls))
	for _, a := range acls {
		set[a] = true
	}
	return set
}

// aclsPerChange keeps a change of the longest ACLs at 2 MB.
const aclsPerChange = 500

// aclChanges splits a difference so that no step allows what neither the old nor the new ACLs allow.
func aclChanges(add, remove []acl.ACL) (changes []state.ACLChange) {
	count := 0
	next := func() *state.ACLChange {
		if count%aclsPerChange == 0 {
			changes = append(changes, state.ACLChange{})
		}
		count++
		return &changes[len(changes)-1]
	}
	for _, step := range []struct{ add, remove acl.Permission }{{acl.Deny, acl.Allow}, {acl.Allow, acl.Deny}} {
		for _, a := range only(step.add, add) {
			c := next()
			c.Add = append(c.Add, a)
		}
		for _, a := range only(step.remove, remove) {
			c := next()
			c.Remove = append(c.Remove, a)
		}
	}
	return changes
}

func only(p acl.Permission, acls []acl.ACL) []acl.ACL {
	return slices.DeleteFunc(slices.Clone(acls), func(a acl.ACL) bool { return a.Permission != p })
}
