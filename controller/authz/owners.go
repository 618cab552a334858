package authz

// This file says what the owners of a team may do beyond using its resources: change its ACLs, users and groups. None
// of that may give them a right outside the team, or one that an ACL denies them.

import (
	"net/netip"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// ownerRules returns the rights of each team's owners, in the form of ACLs.
func ownerRules(teams *team.Directory) map[*team.Team]*rules {
	byTeam := map[*team.Team]*rules{}
	for _, t := range teams.Teams() {
		var entries []acl.Entry
		for _, owner := range t.Owners {
			entries = append(entries,
				acl.Entry{Principal: owner, Host: acl.Wildcard, Operation: protocol.OpAll, Permission: acl.Allow})
		}
		byTeam[t] = compile(entries)
	}
	return byTeam
}

// Owned returns the teams that p owns, by name.
func (a *Authorizer) Owned(p protocol.Principal) (teams []*team.Team) {
	x := a.index()
	if x == nil {
		return nil
	}
	for _, t := range x.teams.Teams() {
		if x.owns(p, t) {
			teams = append(teams, t)
		}
	}
	return teams
}

// Owns reports whether p owns the team of a name.
func (a *Authorizer) Owns(p protocol.Principal, name string) bool {
	x := a.index()
	return x != nil && x.owns(p, x.teams.Team(name))
}

func (x *index) owns(p protocol.Principal, t *team.Team) bool {
	q := x.query(p, netip.Addr{}, protocol.OpAlter)
	return x.owners[t].evaluate(&q) == allowed
}

// mention says that an ACL of a permission names a principal, on the resources of a team, or outside all teams.
type mention struct {
	principal  protocol.Principal
	team       *team.Team
	permission acl.Permission
}

// mentions reports whether there is such an ACL. The first call lists them all.
func (x *index) mentions(p protocol.Principal, in *team.Team, permission acl.Permission) bool {
	x.mentionedOnce.Do(func() {
		x.mentioned = map[mention]bool{}
		for pattern, entries := range x.source.Patterns() {
			of := x.teams.OfPattern(pattern)
			for _, e := range entries {
				if e.Operation != protocol.OpIdempotentWrite { // Kafka's tools grant it to every producer
					x.mentioned[mention{protocol.ParsePrincipal(e.Principal), of, e.Permission}] = true
				}
			}
		}
	})
	return x.mentioned[mention{p, in, permission}]
}

// identities returns a principal and its groups, as ACLs name them.
func (x *index) identities(p protocol.Principal) []protocol.Principal {
	all := []protocol.Principal{p.WithoutGroups()}
	q := x.query(p, netip.Addr{}, protocol.OpAll)
	for _, name := range (q.claimed + q.listed).Names() {
		all = append(all, protocol.Principal{Type: protocol.GroupType, Name: name})
	}
	return all
}

func refuse(format string, args ...any) error {
	return protocol.Errorf(kerr.ClusterAuthorizationFailed, protocol.BeyondTeam+format, args...)
}

// checkManages returns an error unless p may change the ACLs, users and groups of a team. An owner to whom something
// is denied may not, because a new user would not be subject to that. What another team denies does not count, or
// that team could lock the owner out.
func (x *index) checkManages(p protocol.Principal, t *team.Team, what string) error {
	if !x.owns(p, t) {
		return refuse("%s is not inside the prefix of a team of yours.", protocol.Printable(what))
	}
	for _, id := range x.identities(p) {
		if x.mentions(id, t, acl.Deny) || x.mentions(id, nil, acl.Deny) {
			return refuse("an ACL denies something to %s, so you cannot change the ACLs and users of team %s.",
				protocol.Printable(id.String()), t.Name)
		}
	}
	return nil
}

// CheckACLChange returns CLUSTER_AUTHORIZATION_FAILED unless p may create and delete an ACL as an owner.
func (a *Authorizer) CheckACLChange(p protocol.Principal, change acl.ACL) error {
	x := a.index()
	if x == nil {
		return kerr.ClusterAuthorizationFailed
	}
	what := "the resource " + change.Name
	if err := x.checkManages(p, x.teams.OfPattern(change.Pattern), what); err != nil {
		return err
	}
	q := x.query(p, netip.Addr{}, protocol.OpAll)
	q.operation = ^operations(0)
	if compile([]acl.Entry{change.Entry}).evaluate(&q) == denied {
		return refuse("only an administrator changes a Deny that applies to you.")
	}
	return nil
}

// CheckPrincipalChange returns CLUSTER_AUTHORIZATION_FAILED unless p may, as an owner, change the credentials of a
// user or the members of a group. That gives p the rights of the target. They may include what another team has
// shared, since that team has chosen to trust this one.
func (a *Authorizer) CheckPrincipalChange(p, target protocol.Principal) error {
	x, name := a.index(), protocol.Printable(target.String())
	if x == nil {
		return kerr.ClusterAuthorizationFailed
	}
	own := x.teams.OfName(target.Name)
	if err := x.checkManages(p, own, name); err != nil {
		return err
	}
	if a.isSuper(x, target) {
		return refuse("%s is a super user.", name)
	}
	for _, t := range a.Owned(target) {
		if t != own {
			return refuse("%s owns team %s.", name, t.Name)
		}
	}
	for _, id := range x.identities(target) {
		if x.mentions(id, nil, acl.Allow) || x.mentions(id, nil, acl.Deny) {
			return refuse("%s has ACLs outside the teams, so only an administrator can change it.", name)
		}
	}
	return nil
}

// DeniesGroupOfToken reports whether an ACL denies anything to one of the groups that p has from its token.
func (a *Authorizer) DeniesGroupOfToken(p protocol.Principal) bool {
	x := a.index()
	if x == nil || p.Groups == "" {
		return x == nil
	}
	for _, entries := range x.source.Patterns() {
		for _, e := range entries {
			named := protocol.ParsePrincipal(e.Principal)
			if e.Permission == acl.Deny && named.Type == protocol.GroupType && p.Groups.Has(protocol.OneGroup(named.Name)) {
				return true
			}
		}
	}
	return false
}
