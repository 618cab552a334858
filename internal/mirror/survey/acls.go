package survey

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/mirror/source"
	"ottla/protocol"
	"ottla/protocol/acl"
)

var errACLsDenied = errors.New("cannot read the source's ACLs: give the mirror's user the permission Describe on " +
	"the source cluster, or do without ACLs with --skip-acls")

var errAuthorizersDiffer = errors.New("only some brokers of the source have an authorizer")

// sourceACLs is a complete listing of the source's ACLs.
type sourceACLs struct {
	enforced bool // false: the source has no authorizer, and the listing says nothing
	valid    []acl.ACL
	invalid  int // such as those of a vendor's own resource types
}

func readACLs(ctx context.Context, from kmsg.Requestor) (sourceACLs, error) {
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	resp, err := req.RequestWith(ctx, from)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		return sourceACLs{}, nil
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return sourceACLs{}, errACLsDenied
	case err != nil:
		return sourceACLs{}, fmt.Errorf("cannot read the source's ACLs (--skip-acls does without them): %w",
			source.Explain(err))
	}
	all := sourceACLs{enforced: true}
	for _, r := range resp.Resources {
		for _, e := range r.ACLs {
			a := acl.FromCreation(&kmsg.CreateACLsRequestCreation{
				ResourceType: r.ResourceType, ResourceName: r.ResourceName, ResourcePatternType: r.ResourcePatternType,
				Principal: e.Principal, Host: e.Host, Operation: e.Operation, PermissionType: e.PermissionType,
			})
			if a.Validate() == nil {
				all.valid = append(all.valid, a)
			} else {
				all.invalid++
			}
		}
	}
	return all, nil
}

func covers(a acl.ACL, op protocol.Operation) bool {
	return a.Operation == op || a.Operation == protocol.OpAll
}

// principalsOf returns the distinct principals of the ACLs that match, in order.
func principalsOf(acls []acl.ACL, matches func(acl.ACL) bool) (principals []string) {
	for _, a := range acls {
		if matches(a) {
			principals = append(principals, a.Principal)
		}
	}
	slices.Sort(principals)
	return slices.Compact(principals)
}
