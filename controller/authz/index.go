package authz

import (
	"slices"
	"sync"

	"ottla/controller/image"
	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// index holds the ACLs and the teams of an image in the form in which they are evaluated. It is immutable.
type index struct {
	source *image.ACLs
	byType [protocol.ResourceUser + 1]typeIndex

	teams  *team.Directory
	owners map[*team.Team]*rules

	mentioned     map[protocol.Principal]*mentions // see mentionsOf
	mentionedOnce sync.Once
}

func (x *index) isOf(img *image.Image) bool { return x.source == img.ACLs() && x.teams == img.Teams() }

// typeIndex holds the ACLs of one resource type.
type typeIndex struct {
	wildcard      *rules
	literal       map[string]*rules
	prefixed      map[string]*rules
	prefixLengths []int // of the keys of prefixed: sorted, each once

	// granted lists, for each principal that an Allow names, the patterns of those ACLs, except the
	// wildcard. Only evaluateAny needs it, and fills it at its first call.
	granted     map[protocol.Principal][]acl.Pattern
	grantedOnce sync.Once
}

// newIndex takes over from previous the rules of the patterns that have not changed.
func newIndex(img *image.Image, previous *index) *index {
	acls := img.ACLs()
	x := &index{source: acls, teams: img.Teams(), owners: previous.owners}
	if x.teams != previous.teams {
		x.owners = ownerRules(x.teams)
	}
	for i := range x.byType {
		x.byType[i].literal = make(map[string]*rules, len(previous.byType[i].literal))
		x.byType[i].prefixed = make(map[string]*rules, len(previous.byType[i].prefixed))
	}
	for pattern, entries := range acls.Patterns() {
		rs := previous.byType[pattern.Resource].get(pattern)
		if !rs.compiledFrom(entries) {
			rs = compile(entries)
		}
		x.byType[pattern.Resource].add(pattern, rs)
	}
	return x
}

func (t *typeIndex) get(p acl.Pattern) *rules {
	switch {
	case p.Type == acl.Prefixed:
		return t.prefixed[p.Name]
	case p.Name == acl.Wildcard:
		return t.wildcard
	}
	return t.literal[p.Name]
}

func (t *typeIndex) add(p acl.Pattern, rs *rules) {
	switch {
	case p.Type == acl.Prefixed:
		t.prefixed[p.Name] = rs
		if at, found := slices.BinarySearch(t.prefixLengths, len(p.Name)); !found {
			t.prefixLengths = slices.Insert(t.prefixLengths, at, len(p.Name))
		}
	case p.Name == acl.Wildcard:
		t.wildcard = rs
	default:
		t.literal[p.Name] = rs
	}
}

func (t *typeIndex) listGrants() {
	t.granted = map[protocol.Principal][]acl.Pattern{}
	for kind, byName := range map[acl.PatternType]map[string]*rules{acl.Literal: t.literal, acl.Prefixed: t.prefixed} {
		for name, rs := range byName {
			p := acl.Pattern{Type: kind, Name: name}
			for _, r := range slices.Concat(rs.everyone, rs.groups, rs.named) {
				if listed := t.granted[r.principal]; !r.deny && (len(listed) == 0 || listed[len(listed)-1] != p) {
					t.granted[r.principal] = append(listed, p)
				}
			}
		}
	}
}

// evaluate combines the verdicts of all patterns that match the resource, and that of its team.
func (x *index) evaluate(q *query, on protocol.Resource) verdict {
	if on.Type < 0 || int(on.Type) >= len(x.byType) {
		return denied
	}
	t := &x.byType[on.Type]
	v := max(t.wildcard.evaluate(q), t.literal[on.Name].evaluate(q), t.evaluatePrefixes(q, on.Name))
	if x.teams == nil || v >= allowed {
		return v
	}
	return max(v, x.owners[x.teams.Of(on)].evaluate(q))
}

func (t *typeIndex) evaluatePrefixes(q *query, name string) verdict {
	v := noACL
	for _, length := range t.prefixLengths {
		if length > len(name) {
			break
		}
		v = max(v, t.prefixed[name[:length]].evaluate(q))
	}
	return v
}

// evaluateAny returns allowed if an ACL allows the operation on a pattern that no Deny covers as a
// whole. Otherwise it returns the verdict for a name that only the wildcard matches.
func (x *index) evaluateAny(q *query, of protocol.ResourceType) verdict {
	if of < 0 || int(of) >= len(x.byType) {
		return denied
	}
	t := &x.byType[of]
	wildcard := t.wildcard.evaluate(q)
	if wildcard == allowed || wildcard == denied {
		return wildcard
	}
	t.grantedOnce.Do(t.listGrants)
	for _, principal := range q.appendGroups([]protocol.Principal{q.principal, everyone}) {
		for _, p := range t.granted[principal] {
			v := t.evaluatePrefixes(q, p.Name)
			if p.Type == acl.Literal {
				v = max(v, t.literal[p.Name].evaluate(q))
			}
			if v == allowed {
				return allowed
			}
		}
	}
	for owned, owners := range x.owners {
		inside := protocol.Resource{Type: of, Name: owned.Prefix}
		if owners.evaluate(q) == allowed && x.teams.Of(inside) != nil && t.evaluatePrefixes(q, inside.Name) != denied {
			return allowed
		}
	}
	return wildcard
}
