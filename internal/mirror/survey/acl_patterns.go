package survey

import (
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

// grants has the patterns on which each principal is allowed something.
type grants map[string][]acl.Pattern

func (g grants) add(a acl.ACL) { g[a.Principal] = append(g[a.Principal], a.Pattern) }

// include reports whether a user whom the principal stands for has a grant.
func (g grants) include(principal string) bool {
	return g[principal] != nil || g[acl.Everyone] != nil || principal == acl.Everyone
}

// limitedBy reports whether a deny may make an exception from one of the grants.
func (g grants) limitedBy(deny acl.ACL) bool {
	limits := func(principal string) bool {
		return slices.ContainsFunc(g[principal], func(p acl.Pattern) bool { return overlap(p, deny.Pattern) })
	}
	if deny.Principal != acl.Everyone {
		return limits(deny.Principal) || limits(acl.Everyone)
	}
	for principal := range g {
		if limits(principal) {
			return true
		}
	}
	return false
}
