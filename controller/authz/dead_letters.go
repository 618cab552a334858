package authz

import (
	"fmt"
	"net/netip"

	"ottla/controller/image"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// CheckDeadLetters returns why a share group must not write its dead letters from one topic to another,
// or nil. copies says that they hold the records. The broker writes them without a client, so two rules
// take the place of a client's rights:
//
//  1. The group's owner (image.DeadLetterOwner), if it has one, must be allowed to write to the
//     dead-letter topic, and to read the source if the letters are copies.
//  2. No user may be able to alter the group's configs and read the copies, but not the source. Such a
//     user could have every record expire into the dead-letter topic.
//
// A user has a right if it has it from any host.
func (a *Authorizer) CheckDeadLetters(group, from, to string, copies bool) error {
	x := a.index()
	if x == nil {
		return fmt.Errorf("the ACLs of dead-letter topic %q are not known yet", to)
	}
	theGroup := protocol.Resource{Type: protocol.ResourceGroup, Name: group}
	source := protocol.Resource{Type: protocol.ResourceTopic, Name: from}
	letters := protocol.Resource{Type: protocol.ResourceTopic, Name: to}
	if owner, ok := a.images().DeadLetterOwner(group, to); ok {
		if image.IsDeleted(owner) {
			return image.DeletedOwnerError(owner, "configured the group's dead letters")
		}
		lacks := func(op protocol.Operation, topic string) error {
			return fmt.Errorf("%s, who configured the group's dead letters, lacks %s on topic %q: grant it, or set "+
				"the group's errors.deadletterqueue.topic.name again as a user who has it",
				protocol.Printable(owner.String()), op.Name(), topic)
		}
		if copies && !a.allowedAnywhere(x, owner, protocol.OpRead, source) {
			return lacks(protocol.OpRead, from)
		}
		// A user with AlterConfigs decides whether the topic takes dead letters at all.
		write := x.query(owner, otherHost, protocol.OpWrite)
		if !a.allowedAnywhere(x, owner, protocol.OpWrite, letters) &&
			(x.evaluate(&write, letters) == denied || !a.allowedAnywhere(x, owner, protocol.OpAlterConfigs, letters)) {
			return lacks(protocol.OpWrite, to)
		}
	}
	if !copies {
		return nil
	}
	for _, user := range x.usersOf(theGroup, letters, source) {
		if a.allowedAnywhere(x, user, protocol.OpAlterConfigs, theGroup) &&
			a.allowedAnywhere(x, user, protocol.OpRead, letters) && !a.allowedAnywhere(x, user, protocol.OpRead, source) {
			return fmt.Errorf("%s may alter the group's configs and read dead-letter topic %q, but lacks Read on topic "+
				"%q: grant that, take one of the other two rights away, or choose another dead-letter topic",
				protocol.Printable(user.String()), to, from)
		}
	}
	return nil
}

// otherHost stands for the hosts that no ACL names. It is from a range for documentation.
var otherHost = netip.MustParseAddr("2001:db8::")

// allowedAnywhere reports whether there is a host from which p may perform op.
func (a *Authorizer) allowedAnywhere(x *index, p protocol.Principal, op protocol.Operation, on protocol.Resource) bool {
	// "User:*" would match these, but not the denies of the user behind them.
	if p.Type == state.PrincipalType || image.IsDeleted(p) {
		return false
	}
	allowedFrom := func(host netip.Addr) bool {
		q := x.query(p, host, op)
		return a.permits(x.evaluate(&q, on))
	}
	if a.isSuper(x, p) || allowedFrom(otherHost) {
		return true
	}
	for _, e := range x.entriesOf(on) {
		if hosts := acl.HostRange(e.Host); hosts.IsValid() && e.Permission == acl.Allow && allowedFrom(hosts.Addr()) {
			return true
		}
	}
	return false
}

// entriesOf is aclsOf with the entries that stand for the owners of the resource's team.
func (x *index) entriesOf(on protocol.Resource) []acl.Entry {
	if owners := x.owners[x.teams.Of(on)]; owners != nil {
		return append(x.aclsOf(on), owners.source...)
	}
	return x.aclsOf(on)
}

// aclsOf returns the ACLs whose pattern matches a resource.
func (x *index) aclsOf(on protocol.Resource) (entries []acl.Entry) {
	t := &x.byType[on.Type]
	matching := []*rules{t.wildcard, t.literal[on.Name]}
	for _, length := range t.prefixLengths {
		if length <= len(on.Name) {
			matching = append(matching, t.prefixed[on.Name[:length]])
		}
	}
	for _, rs := range matching {
		if rs != nil {
			entries = append(entries, rs.source...)
		}
	}
	return entries
}

// usersOf returns those whom the ACLs and teams of some resources name, the listed members of those groups, and
// "User:*" for all other users.
func (x *index) usersOf(resources ...protocol.Resource) []protocol.Principal {
	named := []protocol.Principal{everyone}
	for _, on := range resources {
		for _, e := range x.entriesOf(on) {
			named = append(named, protocol.ParsePrincipal(e.Principal))
		}
	}
	return x.withMembers(named)
}

// withMembers returns each principal once, and after a group its listed members.
func (x *index) withMembers(principals []protocol.Principal) (all []protocol.Principal) {
	seen := map[protocol.Principal]bool{}
	add := func(p protocol.Principal) (isNew bool) {
		if isNew = !seen[p]; isNew {
			all, seen[p] = append(all, p), true
		}
		return isNew
	}
	for _, p := range principals {
		if add(p) && p.Type == protocol.GroupType {
			for _, member := range x.teams.Members(p.Name) {
				add(protocol.Principal{Type: everyone.Type, Name: member})
			}
		}
	}
	return all
}
