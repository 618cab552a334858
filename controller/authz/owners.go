package authz

// This file says what the owners of a team may do beyond using its resources: change its ACLs, users and groups. None
// of that may give them a right outside the team, or one that an ACL denies them.

import (
	"cmp"
	"net/netip"
	"slices"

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

// mentions is where the ACLs name a principal.
type mentions struct {
	isAllowedOutside bool                // of all teams
	deniedIn         map[*team.Team]bool // nil stands for outside all teams
}

// isDeniedBeyond reports whether a Deny names the principal anywhere but in a team, which may be nil for none.
func (m *mentions) isDeniedBeyond(t *team.Team) bool {
	return len(m.deniedIn) > 1 || (len(m.deniedIn) == 1 && (t == nil || !m.deniedIn[t]))
}

// mentionsOf lists the mentions of all principals at its first call.
func (x *index) mentionsOf(p protocol.Principal) *mentions {
	x.mentionedOnce.Do(func() {
		x.mentioned = map[protocol.Principal]*mentions{}
		for pattern, entries := range x.source.Patterns() {
			for _, e := range entries {
				x.noteMention(e, x.teams.OfPattern(pattern))
			}
		}
	})
	return cmp.Or(x.mentioned[p], &mentions{})
}

func (x *index) noteMention(e acl.Entry, in *team.Team) {
	p := protocol.ParsePrincipal(e.Principal)
	if x.mentioned[p] == nil {
		x.mentioned[p] = &mentions{deniedIn: map[*team.Team]bool{}}
	}
	if m := x.mentioned[p]; e.Permission == acl.Deny {
		m.deniedIn[in] = true
	} else if in == nil && e.Operation != protocol.OpIdempotentWrite { // Kafka's tools grant that to every producer
		m.isAllowedOutside = true
	}
}

// identities returns a principal and its groups, as ACLs name them.
func (x *index) identities(p protocol.Principal) []protocol.Principal {
	q := x.query(p, netip.Addr{}, protocol.OpAll)
	return q.appendGroups([]protocol.Principal{q.principal})
}

func refuse(format string, args ...any) error {
	return protocol.Errorf(kerr.ClusterAuthorizationFailed, protocol.BeyondTeam+format, args...)
}

// checkManages returns an error unless p may change the ACLs, users and groups of a team. An owner to whom something
// is denied may not, because a new user would not be subject to that. What another team denies to its own users and
// groups does not count, or that team could lock the owner out.
func (x *index) checkManages(p protocol.Principal, t *team.Team, what string) error {
	if !x.owns(p, t) {
		return refuse("%s is not inside the prefix of a team of yours.", protocol.Printable(what))
	}
	for _, id := range x.identities(p) {
		other := x.teams.OfName(id.Name)
		if other == t {
			other = nil
		}
		if x.mentionsOf(id).isDeniedBeyond(other) {
			return refuse("an ACL denies something to %s, so you cannot change the ACLs and users of team %s.",
				protocol.Printable(id.String()), t.Name)
		}
	}
	return nil
}

// CheckACLChange returns CLUSTER_AUTHORIZATION_FAILED unless p may create and delete an ACL as an owner. The ACL need
// not be valid.
func (a *Authorizer) CheckACLChange(p protocol.Principal, change acl.ACL) error {
	x := a.index()
	if x == nil {
		return kerr.ClusterAuthorizationFailed
	}
	own, named := x.teams.OfPattern(change.Pattern), protocol.ParsePrincipal(change.Principal)
	if err := x.checkManages(p, own, "the resource "+change.Name); err != nil {
		return err
	}
	if change.Permission == acl.Deny && (x.teams.OfName(named.Name) != own || slices.Contains(x.identities(p), named)) {
		return refuse("a Deny must name a user or a group inside the prefix, and not you. Others are an administrator's.")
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
	if target.Type == protocol.GroupType && x.mentionsOf(target).isDeniedBeyond(own) {
		return refuse("a Deny outside the team names %s, so only an administrator can change it.", name)
	}
	for _, id := range x.identities(target) {
		if x.mentionsOf(id).isAllowedOutside {
			return refuse("%s has ACLs outside the teams, so only an administrator can change it.", name)
		}
		for _, t := range x.teams.Teams() {
			isShared := x.teams.OfName(id.Name) == t // that team has added the target to a group of its own
			if t != own && !isShared && slices.Contains(t.Owners, id.String()) {
				return refuse("%s owns team %s.", name, t.Name)
			}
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
	return slices.ContainsFunc(p.Groups.Names(), func(name string) bool {
		return x.mentionsOf(protocol.Principal{Type: protocol.GroupType, Name: name}).isDeniedBeyond(nil)
	})
}
