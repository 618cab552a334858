package survey

import (
	"maps"
	"slices"
	"strings"

	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// warnings says where access here differs from that on the source.
func (s *aclScope) warnings(listed sourceACLs, chosen []acl.ACL) (warnings findings) {
	warnings = s.leftOut(listed, chosen)
	if admins := principalsOf(s.copied, administers); admins != nil { // release 1.0 has copied them
		warnings.addf("", "under the copied ACLs, %s%s may administer this cluster", admins[0], andMore(len(admins)))
	}
	if !enforcesACLs(s.here) {
		warnings.addf("", "the source checks ACLs, but this cluster enforces none, so every client can read the "+
			"copied topics: set authorizer.class.name")
		return warnings
	}
	ofRole := func(a acl.ACL) bool { return !strings.HasPrefix(a.Principal, "User:") }
	if roles := principalsOf(chosen, ofRole); roles != nil {
		warnings.addf("", "the ACLs of %s%s allow and deny only where a token or `ottla user group` gives "+
			"a user that Group",
			roles[0], andMore(len(roles)))
	}
	if extra := slices.DeleteFunc(s.extraReaders(), s.img.MirrorOwnsACL); len(extra) > 0 {
		warnings.addf("", "mirrored topics can also be read under this cluster's own ACL %q%s", extra[0], andMore(len(extra)))
	}
	warnings.addRemarks(s.withoutACL(chosen))
	return warnings
}

// leftOut accounts for each ACL of the source that does not arrive as it is.
func (s *aclScope) leftOut(listed sourceACLs, chosen []acl.ACL) (warnings findings) {
	if listed.invalid > 0 {
		warnings.addf("", "ACLs that Apache Kafka would not accept are not copied: the source has %d", listed.invalid)
	}
	split := slices.DeleteFunc(slices.Clone(s.confined), func(a acl.ACL) bool { return !s.pending.match(a.Pattern) })
	if len(split) > 0 {
		warnings.addf("", "ACLs such as %q are copied for each mirrored topic, because they also match topic %s here; "+
			"create them here if they are to cover other topics", split[0], s.foreign.matching(split[0].Pattern)[0])
	}
	byReason, withheld, open := map[string][]acl.ACL{}, setOf(s.withheld), s.openToAll()
	for _, a := range without(s.missing(listed.valid), slices.Concat(chosen, split)) {
		reason := s.whyLeftOut(a, withheld[a], open)
		byReason[reason] = append(byReason[reason], a)
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		users := principalsOf(byReason[reason], func(acl.ACL) bool { return true })
		warnings.addf("", "ACLs of %s%s are not copied (%d): %s", users[0], andMore(len(users)),
			len(byReason[reason]), reason)
	}
	return warnings
}

func (s *aclScope) whyLeftOut(a acl.ACL, withheld, openToAll bool) string {
	switch {
	case onTokens(a):
		return "they are about delegation tokens; create here those that are needed"
	case administers(a):
		return "they would make administrators of this cluster; create here those that are needed"
	case onCluster(a) && !s.unfiltered():
		return "they are on the cluster, and the mirror selects only a part of it; create here those that are needed"
	case withheld && openToAll:
		return "with " + config.AllowIfNoACL + ", the first ACL on this cluster locks out everyone else; they are " +
			"copied once you have given its operators and nodes such ACLs"
	case withheld:
		return "a deny among them would limit an ACL on this cluster; create that deny here to accept this"
	case onCluster(a) && a.Operation == protocol.OpClusterAction:
		return "ClusterAction is for the source's own brokers"
	case s.handedOver(a):
		return "their topics are promoted"
	}
	return "they do not concern the mirror's topics and groups"
}

// withoutACL has a remark for each topic that no ACL matches. Kafka does not tell whether it opens those to everyone.
func (s *aclScope) withoutACL(chosen []acl.ACL) map[string][]string {
	remark := "no ACL matches, so only super users have access here"
	if allowsIfNoACL(s.here) {
		remark = "no ACL matches, so " + config.AllowIfNoACL + " lets every client here read it; add an ACL unless " +
			"the source does that too"
	}
	remarks, patterns := map[string][]string{}, map[acl.Pattern]bool{}
	for _, name := range s.pending {
		remarks[name] = []string{remark}
	}
	for _, a := range chosen {
		patterns[a.Pattern] = true
	}
	for p := range s.img.ACLs().Patterns() {
		patterns[p] = true
	}
	for p := range patterns {
		if p.Resource == protocol.ResourceTopic {
			for _, name := range s.pending.matching(p) {
				delete(remarks, name)
			}
		}
	}
	return remarks
}
