package survey

import (
	"slices"
	"strings"

	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// warnings says where access here differs from that on the source.
func (s *aclScope) warnings(listed sourceACLs, chosen []acl.ACL) (warnings findings) {
	if !enforcesACLs(s.here) {
		warnings.addf("", "the source checks ACLs, but this cluster enforces none, so every client can read the "+
			"copied topics: set authorizer.class.name")
		return warnings
	}
	if listed.invalid > 0 {
		warnings.addf("", "ACLs that Apache Kafka would not accept are not copied: the source has %d", listed.invalid)
	}
	ofRole := func(a acl.ACL) bool { return !strings.HasPrefix(a.Principal, "User:") }
	if roles := principalsOf(chosen, ofRole); roles != nil {
		warnings.addf("", "the ACLs of %s%s neither allow nor deny anything here, where every principal is a User",
			roles[0], andMore(len(roles)))
	}
	if admins := principalsOf(s.listed, s.leftToOperator); admins != nil {
		warnings.addf("", "ACLs on the cluster, users and tokens are not copied: grant %s%s here what they need",
			admins[0], andMore(len(admins)))
	}
	if i := slices.IndexFunc(s.confined, func(a acl.ACL) bool { return s.pending.match(a.Pattern) }); i >= 0 {
		warnings.addf("", "ACLs such as %q are copied for each mirrored topic, because they also match topic %s here; "+
			"create them here if they are to cover other topics", s.confined[i], s.foreign.matching(s.confined[i].Pattern)[0])
	}
	if extra := slices.DeleteFunc(s.extraReaders(), s.img.MirrorOwnsACL); len(extra) > 0 {
		warnings.addf("", "mirrored topics can also be read under this cluster's own ACL %q%s", extra[0], andMore(len(extra)))
	}
	warnings.addRemarks(s.withoutACL(chosen))
	return warnings
}

// leftToOperator reports whether a client may miss an administrative ACL here.
func (s *aclScope) leftToOperator(a acl.ACL) bool {
	switch a.Operation {
	case protocol.OpDescribe, protocol.OpDescribeConfigs, // the mirror's own user has these
		protocol.OpClusterAction, protocol.OpIdempotentWrite: // and no client of ottla needs these
		return false
	}
	return administrative(a) && a.Permission == acl.Allow && !s.img.ACLs().Contains(a) &&
		(s.allTopics() || s.users.include(a.Principal))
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
