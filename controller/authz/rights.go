package authz

import (
	"cmp"
	"maps"
	"slices"

	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// Rights answers who may perform which of some operations on a resource, by principal. It lists the principals that
// are named by a matching ACL, by the resource's team or as super users, and the listed members of those groups. Only
// the identity provider knows the other members of a group.
func (a *Authorizer) Rights(on protocol.Resource, ops []protocol.Operation) (rights []team.Right) {
	x := a.index()
	if x == nil {
		return nil
	}
	for _, p := range x.withMembers(slices.AppendSeq(x.usersOf(on), maps.Keys(a.superUsers))) {
		right := team.Right{Principal: p.String()}
		for _, op := range ops {
			if a.allowedAnywhere(x, p, op, on) {
				right.Operations = append(right.Operations, op.Name())
			}
		}
		right.Through = a.sourcesOf(x, p, on)
		if len(right.Operations) > 0 && len(right.Through) > 0 {
			rights = append(rights, right)
		}
	}
	rights = append(rights, a.rightsThroughTeamUsers(x, rights, on)...)
	slices.SortStableFunc(rights, func(a, b team.Right) int { return cmp.Compare(a.Principal, b.Principal) })
	return rights
}

// sourcesOf names what allows p anything on a resource, apart from what everyone is allowed.
func (a *Authorizer) sourcesOf(x *index, p protocol.Principal, on protocol.Resource) (sources []string) {
	of, entries := x.teams.Of(on), x.aclsOf(on)
	for _, id := range x.identities(p) {
		as := ""
		if id != p {
			as = " as " + id.String()
		}
		if a.superUsers[id] {
			sources = append(sources, config.SuperUsers+as)
		}
		if of != nil && slices.Contains(of.Owners, id.String()) {
			sources = append(sources, "owns team "+of.Name+as)
		}
		for _, e := range entries {
			if e.Principal == id.String() && e.Permission == acl.Allow {
				sources = append(sources, "ACL"+as+fromHost(e.Host))
			}
		}
	}
	if q := x.query(p, otherHost, protocol.OpAll); p == everyone && a.allowIfNoACL && x.evaluate(&q, on) == noACL {
		sources = append(sources, config.AllowIfNoACL)
	}
	slices.Sort(sources)
	return slices.Compact(sources)
}

func fromHost(host string) string {
	if host == acl.Wildcard {
		return ""
	}
	return " from " + host
}

// rightsThroughTeamUsers adds the owners of other teams, who can log in as their users and join their groups.
func (a *Authorizer) rightsThroughTeamUsers(x *index, direct []team.Right, on protocol.Resource) (rights []team.Right) {
	for _, r := range direct {
		target := protocol.ParsePrincipal(r.Principal)
		t := x.teams.OfName(target.Name)
		if t == nil || t == x.teams.Of(on) {
			continue
		}
		for _, owner := range t.Owners {
			if owner != r.Principal && a.CheckPrincipalChange(protocol.ParsePrincipal(owner), target) == nil {
				through := "manages " + r.Principal + " in team " + t.Name
				rights = append(rights, team.Right{Principal: owner, Operations: r.Operations, Through: []string{through}})
			}
		}
	}
	return rights
}
