package acl

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// FromCreation converts one element of a CreateAcls request, without validating it.
func FromCreation(c *kmsg.CreateACLsRequestCreation) ACL {
	return ACL{
		Pattern{protocol.ResourceType(c.ResourceType), PatternType(c.ResourcePatternType), c.ResourceName},
		Entry{c.Principal, c.Host, protocol.Operation(c.Operation), Permission(c.PermissionType)},
	}
}

// FromDeleted converts one ACL of a DeleteAcls response.
func FromDeleted(m *kmsg.DeleteACLsResponseResultMatchingACL) ACL {
	return ACL{
		Pattern{protocol.ResourceType(m.ResourceType), PatternType(m.ResourcePatternType), m.ResourceName},
		Entry{m.Principal, m.Host, protocol.Operation(m.Operation), Permission(m.PermissionType)},
	}
}

// Deleted converts a for a DeleteAcls response.
func (a ACL) Deleted() kmsg.DeleteACLsResponseResultMatchingACL {
	return kmsg.DeleteACLsResponseResultMatchingACL{
		ResourceType: kmsg.ACLResourceType(a.Resource), ResourcePatternType: kmsg.ACLResourcePatternType(a.Type),
		ResourceName: a.Name, Principal: a.Principal, Host: a.Host,
		Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
	}
}

// DeleteFilter converts one element of a DeleteAcls request, without validating it.
func DeleteFilter(f *kmsg.DeleteACLsRequestFilter) Filter {
	return Filter{
		Resource: protocol.ResourceType(f.ResourceType), Type: PatternType(f.ResourcePatternType), Name: f.ResourceName,
		Principal: f.Principal, Host: f.Host,
		Operation: protocol.Operation(f.Operation), Permission: Permission(f.PermissionType),
	}
}

// DescribeFilter converts a DescribeAcls request, without validating it.
func DescribeFilter(f *kmsg.DescribeACLsRequest) Filter {
	return Filter{
		Resource: protocol.ResourceType(f.ResourceType), Type: PatternType(f.ResourcePatternType), Name: f.ResourceName,
		Principal: f.Principal, Host: f.Host,
		Operation: protocol.Operation(f.Operation), Permission: Permission(f.PermissionType),
	}
}

// String describes a for people, such as "ALLOW User:alice Read on Topic:LITERAL:orders from *".
// It does not escape control characters.
func (a ACL) String() string {
	return fmt.Sprintf("%s %s %s on %s:%s:%s from %s", kmsg.ACLPermissionType(a.Permission), a.Principal,
		a.Operation.Name(), a.Resource.Name(), kmsg.ACLResourcePatternType(a.Type), a.Name, a.Host)
}

// DeleteFilter returns the filter that matches exactly a.
func (a ACL) DeleteFilter() kmsg.DeleteACLsRequestFilter {
	return kmsg.DeleteACLsRequestFilter{
		ResourceType: kmsg.ACLResourceType(a.Resource), ResourceName: &a.Name,
		ResourcePatternType: kmsg.ACLResourcePatternType(a.Type), Principal: &a.Principal, Host: &a.Host,
		Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
	}
}
