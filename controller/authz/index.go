package authz

import (
	"slices"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// index holds a set of ACLs in the form in which they are evaluated. It is immutable.
type index struct {
	source *image.ACLs
	byType [protocol.ResourceUser + 1]typeIndex
}

// typeIndex holds the ACLs of one resource type.
type typeIndex struct {
	wildcard      rules
	literal       map[string]rules
	prefixed      map[string]rules
	prefixLengths []int // of the keys of prefixed: sorted, each once
	// granted lists, for each principal that is named in an Allow, the patterns of those ACLs.
	granted map[protocol.Principal][]acl.Pattern
}

func newIndex(acls *image.ACLs) *index {
	x := &index{source: acls}
	for pattern, entries := range acls.Patterns() {
		x.byType[pattern.Resource].add(pattern, compile(entries))
	}
	for i := range x.byType {
		t := &x.byType[i]
		slices.Sort(t.prefixLengths)
		t.prefixLengths = slices.Clone(slices.Compact(t.prefixLengths))
	}
	return x
}

func (t *typeIndex) add(p acl.Pattern, rs rules) {
	if t.literal == nil {
		t.literal, t.prefixed, t.granted = map[string]rules{}, map[string]rules{}, map[protocol.Principal][]acl.Pattern{}
	}
	switch {
	case p.Type == acl.Prefixed:
		t.prefixed[p.Name] = rs
		t.prefixLengths = append(t.prefixLengths, len(p.Name))
	case p.Name == acl.Wildcard:
		t.wildcard = rs
		return
	default:
		t.literal[p.Name] = rs
	}
	for _, r := range rs {
		if patterns := t.granted[r.principal]; !r.deny && (len(patterns) == 0 || patterns[len(patterns)-1] != p) {
			t.granted[r.principal] = append(patterns, p)
		}
	}
}

// evaluate combines the verdicts of all patterns that match the resource.
func (x *index) evaluate(q *query, on protocol.Resource) verdict {
	if on.Type < 0 || int(on.Type) >= len(x.byType) {
		return denied
	}
	t := &x.byType[on.Type]
	return max(t.wildcard.evaluate(q), t.literal[on.Name].evaluate(q), t.evaluatePrefixes(q, on.Name))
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
	for _, principal := range [...]protocol.Principal{q.principal, everyone} {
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
	return wildcard
}
