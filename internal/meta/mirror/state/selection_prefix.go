package state

import "strings"

// MayHaveGroupPrefix is false if the start of the pattern shows that no selected group begins with prefix.
func (s Selection) MayHaveGroupPrefix(prefix string) bool {
	if s.groups == nil {
		return true
	}
	fixed, whole := s.groups.LiteralPrefix()
	return strings.HasPrefix(fixed, prefix) || !whole && strings.HasPrefix(prefix, fixed)
}
