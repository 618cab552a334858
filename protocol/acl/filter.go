package acl

import (
	"strings"

	"ottla/protocol"
)

// Any is the wire code with which a filter accepts every resource type, pattern type, operation or
// permission.
const Any = 1

// Filter selects ACLs. A nil string accepts every value. Apart from the pattern type Match, a filter
// compares what the ACLs say and not what they mean: the operation Read does not select All, and an
// address does not select a range that contains it.
type Filter struct {
	Resource   protocol.ResourceType
	Type       PatternType
	Name       *string
	Principal  *string
	Host       *string
	Operation  protocol.Operation
	Permission Permission
}

// MatchesPattern reports whether the filter accepts ACLs with the pattern p.
func (f *Filter) MatchesPattern(p Pattern) bool {
	switch {
	case f.Resource != Any && f.Resource != p.Resource, f.Type != Any && f.Type != Match && f.Type != p.Type:
		return false
	case f.Name == nil || *f.Name == p.Name:
		return true
	case f.Type != Match:
		return false
	case p.Type == Prefixed:
		return strings.HasPrefix(*f.Name, p.Name)
	}
	return p.Name == Wildcard
}

// MatchesEntry reports whether the filter accepts ACLs with the entry e.
func (f *Filter) MatchesEntry(e Entry) bool {
	return (f.Principal == nil || *f.Principal == e.Principal) && (f.Host == nil || *f.Host == e.Host) &&
		(f.Operation == Any || f.Operation == e.Operation) && (f.Permission == Any || f.Permission == e.Permission)
}

// OnlyPattern returns the pattern if the filter accepts exactly one.
func (f *Filter) OnlyPattern() (Pattern, bool) {
	if f.Resource == Any || f.Type == Any || f.Type == Match || f.Name == nil {
		return Pattern{}, false
	}
	return Pattern{Resource: f.Resource, Type: f.Type, Name: *f.Name}, true
}

// OnlyACL returns the one ACL that the filter can match, if it leaves nothing open.
func (f *Filter) OnlyACL() (_ ACL, isExact bool) {
	pattern, only := f.OnlyPattern()
	if !only || f.Principal == nil || f.Host == nil || f.Operation == Any || f.Permission == Any {
		return ACL{}, false
	}
	return ACL{pattern, Entry{*f.Principal, *f.Host, f.Operation, f.Permission}}, true
}
