package handlers

// DescribeACLs (key 29), versions 0 to 3: lists the ACLs that match a filter (KIP-140).
//
//	v0  only literal patterns
//	v1  pattern types (KIP-290)
//	v2  flexible (KIP-482)
//	v3  the resource type User (KIP-373)
//
// A node without an authorizer answers SECURITY_DISABLED. The ACLs come from this node's image.
// The owner of a team sees the ACLs inside its prefix.
//
// Differs from Apache Kafka: a filter with an unknown code is INVALID_REQUEST, where Kafka closes
// the connection or finds nothing.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/acl"
)

func describeACLs(r *request, req *kmsg.DescribeACLsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeACLsResponse()
	filter := acl.DescribeFilter(req)
	s, err := r.checkACLAccess(protocol.OpDescribe, "No Authorizer is configured on the broker")
	if err == nil {
		err = filter.Validate()
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = r.code(err), protocol.ErrorMessage(err)
		return resp
	}
	resp.ErrorMessage = new(string) // empty and not null, as Kafka sends it
	var current acl.Pattern
	for a := range r.Controller.Image().ACLs().Matching(&filter) {
		if !s.hasPattern(a.Pattern) {
			continue
		}
		if a.Pattern != current {
			current = a.Pattern
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: kmsg.ACLResourceType(a.Resource), ResourceName: a.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(a.Type),
			})
		}
		resource := &resp.Resources[len(resp.Resources)-1]
		resource.ACLs = append(resource.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: a.Principal, Host: a.Host,
			Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
		})
	}
	return resp
}

// checkACLAccess fails unless the caller may perform op on the cluster or owns a team, and this node enforces ACLs.
// disabled is the message for the latter, which Kafka words differently for each API.
func (r *request) checkACLAccess(op protocol.Operation, disabled string) (reach, error) {
	s, err := r.reachOf(op)
	if err == nil && !r.Authorizer.EnforcesACLs() {
		err = protocol.Errorf(kerr.SecurityDisabled, "%s", disabled)
	}
	return s, err
}
