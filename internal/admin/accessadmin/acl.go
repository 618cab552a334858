package accessadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/protocol"
)

// ACL is one access control entry with its resource pattern.
type ACL = kmsg.CreateACLsRequestCreation

var aclResourceTypes = map[string]kmsg.ACLResourceType{
	"topic": kmsg.ACLResourceTypeTopic, "group": kmsg.ACLResourceTypeGroup, "cluster": kmsg.ACLResourceTypeCluster,
	"txn": kmsg.ACLResourceTypeTransactionalId, "token": kmsg.ACLResourceTypeDelegationToken,
	"user": kmsg.ACLResourceTypeUser,
}

// parsePrincipal adds the type User to a bare name.
func parsePrincipal(s string) string {
	if kind, _, typed := strings.Cut(s, ":"); typed && !strings.Contains(kind, "=") {
		return s
	}
	return "User:" + s
}

// parseResource fills in the resource pattern of an ACL.
func parseResource(s string) (ACL, error) {
	kind, name, _ := strings.Cut(s, "/")
	a := ACL{ResourceType: aclResourceTypes[kind], ResourceName: name}
	a.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
	prefix, prefixed := strings.CutSuffix(name, "*")
	switch {
	case s == "cluster":
		a.ResourceName = "kafka-cluster"
	case a.ResourceType == kmsg.ACLResourceTypeUnknown || kind == "cluster" || name == "":
		return ACL{}, fmt.Errorf("invalid resource %q: use topic/NAME, group/NAME, txn/ID, token/ID, "+
			"user/PRINCIPAL or cluster", s)
	case strings.Contains(prefix, "*"):
		return ACL{}, fmt.Errorf("invalid resource %q: * can stand only at the end of a name", s)
	case prefixed && prefix != "":
		a.ResourceName, a.ResourcePatternType = prefix, kmsg.ACLResourcePatternTypePrefixed
	}
	return a, nil
}

// ParseACLs returns one ACL for each of the comma-separated operations and each resource, such as
// topic/orders, group/billing-* or cluster.
func ParseACLs(principal, operations string, resources []string, host string,
	permission kmsg.ACLPermissionType) ([]ACL, error) {
	var acls []ACL
	for _, resource := range resources {
		a, err := parseResource(resource)
		if err != nil {
			return nil, err
		}
		a.Principal, a.Host, a.PermissionType = parsePrincipal(principal), host, permission
		for name := range strings.SplitSeq(operations, ",") {
			if a.Operation, err = kmsg.ParseACLOperation(name); err != nil || a.Operation <= kmsg.ACLOperationAny {
				return nil, fmt.Errorf("unknown operation %q", name)
			}
			acls = append(acls, a)
		}
	}
	return acls, nil
}

// Keyword spells an enumeration of Kafka's as the command line does: DESCRIBE_CONFIGS is describe-configs.
func Keyword(v fmt.Stringer) string { return strings.ReplaceAll(strings.ToLower(v.String()), "_", "-") }

// ACLResource spells the resource pattern of an ACL as ParseACLs reads it.
func ACLResource(a ACL) string {
	if a.ResourceType == kmsg.ACLResourceTypeCluster {
		return "cluster"
	}
	kind := Keyword(a.ResourceType)
	for short, t := range aclResourceTypes {
		if t == a.ResourceType {
			kind = short
		}
	}
	if a.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
		return kind + "/" + a.ResourceName + "*"
	}
	return kind + "/" + a.ResourceName
}

// DescribeACL names an ACL in a sentence.
func DescribeACL(a ACL) string {
	return fmt.Sprintf("the ACL \"%s %s %s %s\" for host %s",
		Keyword(a.PermissionType), a.Principal, Keyword(a.Operation), ACLResource(a), a.Host)
}

// SortACLs orders ACLs by principal, resource, operation, permission and host.
func SortACLs(acls []ACL) {
	admin.Sort(acls, func(a, b ACL) int {
		if a.Principal != b.Principal {
			return cmp.Compare(a.Principal, b.Principal)
		}
		return cmp.Or(cmp.Compare(ACLResource(a), ACLResource(b)), cmp.Compare(a.Operation, b.Operation),
			cmp.Compare(a.PermissionType, b.PermissionType), cmp.Compare(a.Host, b.Host))
	})
}

// ParseACLFilter selects the ACLs that name a principal and apply to a resource, by its name, a
// prefix or *. An empty principal or resource matches all.
func ParseACLFilter(principal, resource string) (*kmsg.DescribeACLsRequest, error) {
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	if principal != "" {
		req.Principal = new(parsePrincipal(principal))
	}
	if resource != "" {
		a, err := parseResource(resource)
		if err != nil {
			return nil, err
		}
		req.ResourceType, req.ResourceName = a.ResourceType, &a.ResourceName
		req.ResourcePatternType = kmsg.ACLResourcePatternTypeMatch
	}
	return req, nil
}

// ListACLs returns the ACLs that match a filter, in no order.
func ListACLs(ctx context.Context, cl *kgo.Client, filter *kmsg.DescribeACLsRequest) ([]ACL, error) {
	resp, err := filter.RequestWith(ctx, cl)
	if err != nil {
		return nil, admin.Cannot("list ACLs", err, "")
	}
	var acls []ACL
	for _, r := range resp.Resources {
		for _, e := range r.ACLs {
			acls = append(acls, ACL{
				ResourceType: r.ResourceType, ResourceName: r.ResourceName, ResourcePatternType: r.ResourcePatternType,
				Principal: e.Principal, Host: e.Host, Operation: e.Operation, PermissionType: e.PermissionType,
			})
		}
	}
	return acls, admin.ToDescribe.CannotCode("list ACLs", resp.ErrorCode, resp.ErrorMessage)
}

// AddACLs returns the ACLs that it has added, the broker's warnings about them, and an error for the others.
func AddACLs(ctx context.Context, cl *kgo.Client, acls []ACL) (added []ACL, warnings []string, _ error) {
	resp, err := (&kmsg.CreateACLsRequest{Creations: acls}).RequestWith(ctx, cl)
	if err != nil {
		return nil, nil, admin.ToAlter.Cannot("add ACLs", err, "")
	}
	if len(resp.Results) != len(acls) {
		return nil, nil, fmt.Errorf("cannot add ACLs: the broker answered %d of %d", len(resp.Results), len(acls))
	}
	var failed []error
	for i, r := range resp.Results {
		failed = append(failed, admin.ToAlter.CannotCode("add "+DescribeACL(acls[i]), r.ErrorCode, r.ErrorMessage))
		if r.ErrorCode == 0 {
			added = append(added, acls[i])
			if r.ErrorMessage != nil && *r.ErrorMessage != "" {
				warnings = append(warnings, protocol.Printable(*r.ErrorMessage))
			}
		}
	}
	return added, slices.Compact(warnings), errors.Join(failed...)
}

// DeleteACLs deletes exactly the given ACLs. It returns those that are gone, and an error for the others.
func DeleteACLs(ctx context.Context, cl *kgo.Client, acls []ACL) ([]ACL, error) {
	req := &kmsg.DeleteACLsRequest{}
	for _, a := range acls {
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: a.ResourceType, ResourceName: &a.ResourceName, ResourcePatternType: a.ResourcePatternType,
			Principal: &a.Principal, Host: &a.Host, Operation: a.Operation, PermissionType: a.PermissionType,
		})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, admin.ToAlter.Cannot("delete ACLs", err, "")
	}
	return deletedACLs(acls, resp)
}

// deletedACLs splits the ACLs into those that are gone and an error for the others.
func deletedACLs(acls []ACL, resp *kmsg.DeleteACLsResponse) (deleted []ACL, err error) {
	if len(resp.Results) != len(acls) {
		return nil, fmt.Errorf("cannot delete ACLs: the broker answered %d of %d", len(resp.Results), len(acls))
	}
	var failed []error
	for i, r := range resp.Results {
		operation := "delete " + DescribeACL(acls[i])
		switch {
		case r.ErrorCode != 0:
			failed = append(failed, admin.ToAlter.CannotCode(operation, r.ErrorCode, r.ErrorMessage))
		case len(r.MatchingACLs) == 0:
			failed = append(failed,
				fmt.Errorf(`cannot %s: it does not exist; "ottla acl list" shows the ACLs`, operation))
		case r.MatchingACLs[0].ErrorCode != 0:
			m := r.MatchingACLs[0]
			failed = append(failed, admin.ToAlter.CannotCode(operation, m.ErrorCode, m.ErrorMessage))
		default:
			deleted = append(deleted, acls[i])
		}
	}
	return deleted, errors.Join(failed...)
}
