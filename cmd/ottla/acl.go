package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const aclArguments = `A PRINCIPAL is a user name, or a principal with its type such as User:CN=billing. User:* is
everybody.

OPERATIONS is a comma-separated list of read, write, create, delete, alter, describe,
describe-configs, alter-configs, cluster-action, idempotent-write, create-tokens, describe-tokens
and all. To allow read, write, delete or alter also allows describe.

A RESOURCE is topic/NAME, group/NAME, txn/ID, token/ID, user/PRINCIPAL or cluster. A name that
ends in * is a prefix, and * alone is every name.`

func newACL() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "acl",
		Short: "List, add and delete ACLs",
		Long:  "List, add and delete ACLs. The cluster needs an authorizer.\n\n" + aclArguments,
		Args:  cobra.NoArgs,
		RunE:  showHelp,
	}
	to.flag(c)
	allow := newACLAdd(&to, kmsg.ACLPermissionTypeAllow, "Allow a principal operations on resources",
		`  ottla acl allow alice write topic/orders
  ottla acl allow bob read topic/orders 'group/billing-*' --host 10.0.0.0/8`)
	deny := newACLAdd(&to, kmsg.ACLPermissionTypeDeny, "Deny a principal operations, whatever other ACLs allow",
		"  ottla acl deny bob read topic/salaries")
	c.AddCommand(newACLList(&to), allow, deny, newACLDelete(&to))
	return c
}

// acl is one access control entry with its resource pattern.
type acl = kmsg.CreateACLsRequestCreation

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
func parseResource(s string) (acl, error) {
	kind, name, _ := strings.Cut(s, "/")
	a := acl{ResourceType: aclResourceTypes[kind], ResourceName: name}
	a.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
	prefix, prefixed := strings.CutSuffix(name, "*")
	switch {
	case s == "cluster":
		a.ResourceName = "kafka-cluster"
	case a.ResourceType == kmsg.ACLResourceTypeUnknown || kind == "cluster" || name == "":
		return acl{}, fmt.Errorf("invalid resource %q: use topic/NAME, group/NAME, txn/ID, token/ID, "+
			"user/PRINCIPAL or cluster", s)
	case strings.Contains(prefix, "*"):
		return acl{}, fmt.Errorf("invalid resource %q: * can stand only at the end of a name", s)
	case prefixed && prefix != "":
		a.ResourceName, a.ResourcePatternType = prefix, kmsg.ACLResourcePatternTypePrefixed
	}
	return a, nil
}

// parseACLs expands PRINCIPAL OPERATIONS RESOURCE... into one ACL per operation and resource.
func parseACLs(args []string, host string, permission kmsg.ACLPermissionType) ([]acl, error) {
	var acls []acl
	for _, resource := range args[2:] {
		a, err := parseResource(resource)
		if err != nil {
			return nil, err
		}
		a.Principal, a.Host, a.PermissionType = parsePrincipal(args[0]), host, permission
		for name := range strings.SplitSeq(args[1], ",") {
			if a.Operation, err = kmsg.ParseACLOperation(name); err != nil || a.Operation <= kmsg.ACLOperationAny {
				return nil, fmt.Errorf("unknown operation %q", name)
			}
			acls = append(acls, a)
		}
	}
	return acls, nil
}

// keyword spells an enumeration of Kafka's as the command line does: DESCRIBE_CONFIGS is describe-configs.
func keyword(v fmt.Stringer) string { return strings.ReplaceAll(strings.ToLower(v.String()), "_", "-") }

// resourceOf is the inverse of parseResource.
func resourceOf(a acl) string {
	if a.ResourceType == kmsg.ACLResourceTypeCluster {
		return "cluster"
	}
	kind := keyword(a.ResourceType)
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

func describeACL(a acl) string {
	return fmt.Sprintf("the ACL \"%s %s %s %s\" for host %s",
		keyword(a.PermissionType), a.Principal, keyword(a.Operation), resourceOf(a), a.Host)
}

func aclTable(acls []acl) table {
	slices.SortFunc(acls, func(a, b acl) int {
		return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(resourceOf(a), resourceOf(b)),
			cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.PermissionType, b.PermissionType),
			cmp.Compare(a.Host, b.Host))
	})
	t := table{columns: []string{"principal", "permission", "operation", "resource", "host"}}
	for _, a := range acls {
		t.rows = append(t.rows,
			[]any{a.Principal, keyword(a.PermissionType), keyword(a.Operation), resourceOf(a), a.Host})
	}
	return t
}

// cannotCode is cannot for the error code and message of a raw response.
func cannotCode(operation string, code int16, message *string) error {
	if message == nil {
		message = new("")
	}
	return cannot(operation, kerr.ErrorForCode(code), *message)
}

func newACLList(to *connection) *cobra.Command {
	var out output
	var principal, resource string
	c := &cobra.Command{
		Use:     "list",
		Short:   "List ACLs",
		Example: "  ottla acl list\n  ottla acl list --principal alice --resource topic/orders",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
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
					return usageErrorf(c, "%w", err)
				}
				req.ResourceType, req.ResourceName = a.ResourceType, &a.ResourceName
				req.ResourcePatternType = kmsg.ACLResourcePatternTypeMatch
			}
			resp, err := ask[*kmsg.DescribeACLsResponse](c.Context(), to, "list ACLs", req)
			if err != nil {
				return err
			}
			if err := cannotCode("list ACLs", resp.ErrorCode, resp.ErrorMessage); err != nil {
				return err
			}
			var acls []acl
			for _, r := range resp.Resources {
				for _, e := range r.ACLs {
					acls = append(acls, acl{
						ResourceType: r.ResourceType, ResourceName: r.ResourceName,
						ResourcePatternType: r.ResourcePatternType,
						Principal:           e.Principal, Host: e.Host, Operation: e.Operation, PermissionType: e.PermissionType,
					})
				}
			}
			return out.print(c, aclTable(acls))
		},
	}
	c.Flags().StringVar(&principal, "principal", "", "only the ACLs that name this `PRINCIPAL`")
	c.Flags().StringVar(&resource, "resource", "", "only the ACLs that apply to this `RESOURCE`, by name, prefix or *")
	out.flag(c)
	return c
}

func newACLAdd(to *connection, permission kmsg.ACLPermissionType, short, example string) *cobra.Command {
	var out output
	var host string
	c := &cobra.Command{
		Use:     keyword(permission) + " PRINCIPAL OPERATIONS RESOURCE...",
		Short:   short,
		Long:    short + ".\n\n" + aclArguments,
		Example: example,
		Args:    cobra.MinimumNArgs(3),
		RunE: func(c *cobra.Command, args []string) error {
			acls, err := parseACLs(args, host, permission)
			if err != nil {
				return usageErrorf(c, "%w", err)
			}
			req := &kmsg.CreateACLsRequest{Creations: acls}
			resp, err := ask[*kmsg.CreateACLsResponse](c.Context(), to, "add ACLs", req)
			if err != nil {
				return err
			}
			if len(resp.Results) != len(acls) {
				return fmt.Errorf("cannot add ACLs: the broker answered %d of %d", len(resp.Results), len(acls))
			}
			var added []acl
			var failed []error
			for i, r := range resp.Results {
				failed = append(failed, cannotCode("add "+describeACL(acls[i]), r.ErrorCode, r.ErrorMessage))
				if r.ErrorCode == 0 {
					added = append(added, acls[i])
				}
			}
			return errors.Join(append(failed, printACLs(c, out, added))...)
		},
	}
	c.Flags().StringVar(&host, "host", "*", "the client's IP `ADDRESS`, a CIDR range, or * for any")
	out.flag(c)
	return c
}

// printACLs prints the ACLs that a command has changed, if there are any.
func printACLs(c *cobra.Command, out output, acls []acl) error {
	if len(acls) == 0 {
		return nil
	}
	return out.print(c, aclTable(acls))
}

func newACLDelete(to *connection) *cobra.Command {
	var out output
	var host string
	var deny bool
	c := &cobra.Command{
		Use:     "delete PRINCIPAL OPERATIONS RESOURCE...",
		Short:   "Delete ACLs, named as they were added",
		Long:    "Delete ACLs, named as they were added.\n\n" + aclArguments,
		Example: "  ottla acl delete alice write topic/orders\n  ottla acl delete --deny bob read topic/salaries",
		Args:    cobra.MinimumNArgs(3),
		RunE: func(c *cobra.Command, args []string) error {
			permission := kmsg.ACLPermissionTypeAllow
			if deny {
				permission = kmsg.ACLPermissionTypeDeny
			}
			acls, err := parseACLs(args, host, permission)
			if err != nil {
				return usageErrorf(c, "%w", err)
			}
			req := &kmsg.DeleteACLsRequest{}
			for _, a := range acls {
				req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
					ResourceType: a.ResourceType, ResourceName: &a.ResourceName,
					ResourcePatternType: a.ResourcePatternType,
					Principal:           &a.Principal, Host: &a.Host, Operation: a.Operation, PermissionType: a.PermissionType,
				})
			}
			resp, err := ask[*kmsg.DeleteACLsResponse](c.Context(), to, "delete ACLs", req)
			if err != nil {
				return err
			}
			deleted, err := deletedACLs(acls, resp)
			return errors.Join(err, printACLs(c, out, deleted))
		},
	}
	c.Flags().StringVar(&host, "host", "*", "the `ADDRESS` or range that the ACLs name")
	c.Flags().BoolVar(&deny, "deny", false, "delete ACLs that deny, not those that allow")
	out.flag(c)
	return c
}

// deletedACLs splits the ACLs into those that are gone and an error for the others.
func deletedACLs(acls []acl, resp *kmsg.DeleteACLsResponse) (deleted []acl, err error) {
	if len(resp.Results) != len(acls) {
		return nil, fmt.Errorf("cannot delete ACLs: the broker answered %d of %d", len(resp.Results), len(acls))
	}
	var failed []error
	for i, r := range resp.Results {
		operation := "delete " + describeACL(acls[i])
		switch {
		case r.ErrorCode != 0:
			failed = append(failed, cannotCode(operation, r.ErrorCode, r.ErrorMessage))
		case len(r.MatchingACLs) == 0:
			failed = append(failed,
				fmt.Errorf(`cannot %s: it does not exist; "ottla acl list" shows the ACLs`, operation))
		case r.MatchingACLs[0].ErrorCode != 0:
			failed = append(failed, cannotCode(operation, r.MatchingACLs[0].ErrorCode, r.MatchingACLs[0].ErrorMessage))
		default:
			deleted = append(deleted, acls[i])
		}
	}
	return deleted, errors.Join(failed...)
}
