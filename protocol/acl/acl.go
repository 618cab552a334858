// Package acl defines access control lists as Kafka's protocol has them: an ACL, the filters that
// select ACLs, and the rules for valid ones. It holds no state. The metadata image stores the ACLs
// and package controller/authz evaluates them.
package acl

import (
	"cmp"
	"strings"

	"ottla/protocol"
)

// PatternType says how a pattern's name is compared. The numbers are Kafka's wire codes.
type PatternType int8

const (
	Match    PatternType = 2 // only in a filter: every pattern that applies to the name
	Literal  PatternType = 3
	Prefixed PatternType = 4
)

// Permission says whether an ACL grants or forbids. The numbers are Kafka's wire codes.
type Permission int8

const (
	Deny  Permission = 2
	Allow Permission = 3
)

const (
	// Wildcard is the literal name that stands for all resources of a type, and the host that
	// stands for all hosts.
	Wildcard = "*"
	// Everyone is the principal that stands for all principals.
	Everyone = "User:*"
)

// IsShared reports whether a principal may stand for any user: it is Everyone, or a group.
func IsShared(principal string) bool {
	return principal == Everyone || strings.HasPrefix(principal, protocol.GroupType+":")
}

// MayMeet reports whether one user may be subject to the ACLs of two principals.
func MayMeet(a, b string) bool { return a == b || IsShared(a) || IsShared(b) }

// Pattern is the set of resources that an ACL applies to.
type Pattern struct {
	Resource protocol.ResourceType
	Type     PatternType
	Name     string
}

// Entry is the part of an ACL that says who may or may not do what, and from where.
type Entry struct {
	Principal  string // "User:alice"
	Host       string // Wildcard, an IP address or a CIDR range
	Operation  protocol.Operation
	Permission Permission
}

// ACL is one rule. Two ACLs with equal fields are the same ACL.
type ACL struct {
	Pattern
	Entry
}

// ComparePatterns orders patterns by resource type, name and pattern type.
func ComparePatterns(a, b Pattern) int {
	return cmp.Or(cmp.Compare(a.Resource, b.Resource), strings.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type))
}

// CompareEntries orders entries by principal first, so that a principal's entries are adjacent.
func CompareEntries(a, b Entry) int {
	return cmp.Or(strings.Compare(a.Principal, b.Principal), strings.Compare(a.Host, b.Host),
		cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission))
}
