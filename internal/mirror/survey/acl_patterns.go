package survey

import (
	"iter"
	"maps"
	"slices"
	"sort"
	"strings"

	"ottla/protocol/acl"
)

func isWildcard(p acl.Pattern) bool { return p.Type == acl.Literal && p.Name == acl.Wildcard }

func matches(p acl.Pattern, name string) bool {
	return p.Name == name || isWildcard(p) || p.Type == acl.Prefixed && strings.HasPrefix(name, p.Name)
}

// overlap reports whether some resource matches both patterns.
func overlap(a, b acl.Pattern) bool {
	return a.Resource == b.Resource && (matches(a, b.Name) || matches(b, a.Name))
}

// narrower returns the intersection of two patterns that overlap.
func narrower(a, b acl.Pattern) acl.Pattern {
	if isWildcard(a) || !isWildcard(b) && a.Type == acl.Prefixed && matches(a, b.Name) {
		return b
	}
	return a
}

// names is a sorted list of topics.
type names []string

func (n names) matching(p acl.Pattern) names {
	if isWildcard(p) {
		return n
	}
	first, _ := slices.BinarySearch(n, p.Name)
	n = n[first:]
	return n[:sort.Search(len(n), func(i int) bool { return !matches(p, n[i]) })]
}

func (n names) match(p acl.Pattern) bool { return len(n.matching(p)) > 0 }

// grants has the patterns on which each principal is allowed something. The members of a group are not known, so a
// group counts as everyone.
type grants map[string][]acl.Pattern

func (g grants) add(a acl.ACL) {
	g[widest(a.Principal)] = append(g[widest(a.Principal)], a.Pattern)
}

func widest(principal string) string {
	if acl.IsShared(principal) {
		return acl.Everyone
	}
	return principal
}

// include reports whether a user whom the principal stands for has a grant.
func (g grants) include(principal string) bool {
	return g[principal] != nil || g[acl.Everyone] != nil || acl.IsShared(principal)
}

// limited yields the grants from which a deny may make an exception.
func (g grants) limited(deny acl.ACL) iter.Seq[acl.Pattern] {
	principals := slices.Values([]string{deny.Principal, acl.Everyone})
	if acl.IsShared(deny.Principal) {
		principals = maps.Keys(g)
	}
	return func(yield func(acl.Pattern) bool) {
		for principal := range principals {
			for _, p := range g[principal] {
				if overlap(p, deny.Pattern) && !yield(p) {
					return
				}
			}
		}
	}
}

func (g grants) limitedBy(deny acl.ACL) bool {
	for range g.limited(deny) {
		return true
	}
	return false
}
