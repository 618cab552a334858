package main

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/accessadmin"
)

const aclArguments = `A PRINCIPAL is a user name, or a principal with its type such as User:CN=billing or Group:sales.
User:* is everybody. Case matters, and a name is neither a pattern nor a list. No ACL denies
anything to a principal in super.users.

OPERATIONS is a comma-separated list of read, write, create, delete, alter, describe,
describe-configs, alter-configs, cluster-action, idempotent-write, create-tokens, describe-tokens
and all. To allow read, write, delete or alter also allows describe.

A RESOURCE is topic/NAME, group/NAME, txn/ID, token/ID, user/User:NAME or cluster. A name that
ends in * is a prefix, and * alone is every name.`

func newACL() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "acl",
		Short: "List, add and delete ACLs",
		Long:  "List, add and delete ACLs. The cluster needs an authorizer.\n\n" + aclArguments,
	}
	to.flag(c)
	allow := newACLAdd(&to, kmsg.ACLPermissionTypeAllow, "Allow a principal operations on resources",
		`  ottla acl allow alice write topic/orders
  ottla acl allow bob read topic/orders 'group/billing-*' --host 10.0.0.0/8`)
	deny := newACLAdd(&to, kmsg.ACLPermissionTypeDeny, "Deny a principal operations, whatever other ACLs allow",
		"  ottla acl deny bob read topic/salaries")
	c.AddCommand(newACLList(&to), allow, deny, newACLDelete(&to), newACLWho(&to))
	return c
}

func aclTable(acls []accessadmin.ACL) table {
	accessadmin.SortACLs(acls)
	t := table{columns: []string{"principal", "permission", "operation", "resource", "host"}}
	for _, a := range acls {
		t.rows = append(t.rows,
			[]any{a.Principal, accessadmin.Keyword(a.PermissionType), accessadmin.Keyword(a.Operation),
				accessadmin.ACLResource(a), a.Host})
	}
	return t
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
			filter, err := accessadmin.ParseACLFilter(principal, resource)
			if err != nil {
				return usageErrorf(c, "%w", err)
			}
			return to.use(c, func(cl *kgo.Client) error {
				acls, err := accessadmin.ListACLs(c.Context(), cl, filter)
				if err != nil {
					return err
				}
				warnOfUnmatchable(c, filter.Principal, acls)
				return out.print(c, aclTable(acls))
			})
		},
	}
	c.Flags().StringVar(&principal, "principal", "", "only the ACLs that name this `PRINCIPAL`")
	c.Flags().StringVar(&resource, "resource", "", "only the ACLs that apply to this `RESOURCE`, by name, prefix or *")
	out.flag(c)
	return c
}

// warnOfUnmatchable names the listed ACLs that can match nothing, which other tools add without a
// word, or else a principal that explains an empty list.
func warnOfUnmatchable(c *cobra.Command, principal *string, acls []accessadmin.ACL) {
	if principal != nil && len(acls) == 0 {
		if err := accessadmin.CheckPrincipal(*principal); err != nil {
			warnf(c, "%v", err)
		}
	}
	for _, a := range acls {
		if err := accessadmin.CheckACL(a); err != nil {
			warnf(c, "%s is ineffective: %v", cell(accessadmin.DescribeACL(a)), err)
		}
	}
}

func newACLAdd(to *connection, permission kmsg.ACLPermissionType, short, example string) *cobra.Command {
	var out output
	var host string
	c := &cobra.Command{
		Use:     accessadmin.Keyword(permission) + " PRINCIPAL OPERATIONS RESOURCE...",
		Short:   short,
		Long:    short + ".\n\n" + aclArguments,
		Example: example,
		Args:    cobra.MinimumNArgs(3),
		RunE: func(c *cobra.Command, args []string) error {
			acls, err := accessadmin.ParseACLs(args[0], args[1], args[2:], host, permission)
			if err != nil {
				return usageErrorf(c, "%w", err)
			}
			warnings, err := accessadmin.CheckNewACLs(acls)
			if err != nil {
				return usageErrorf(c, "%w", err)
			}
			return to.use(c, func(cl *kgo.Client) error {
				ofType, err := accessadmin.CheckPrincipalType(c.Context(), cl, acls[0])
				if err != nil {
					return err
				}
				added, ofBroker, err := accessadmin.AddACLs(c.Context(), cl, acls)
				warnEach(c, slices.Concat(warnings, ofType, ofBroker, accessadmin.ACLConflicts(c.Context(), cl, added)))
				return errors.Join(err, printACLs(c, out, added))
			})
		},
	}
	c.Flags().StringVar(&host, "host", "*", "the client's IP `ADDRESS`, a CIDR range, or * for any")
	out.flag(c)
	return c
}

// printACLs prints the ACLs that a command has changed, if there are any.
func printACLs(c *cobra.Command, out output, acls []accessadmin.ACL) error {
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
			acls, err := accessadmin.ParseACLs(args[0], args[1], args[2:], host, permission)
			if err != nil {
				return usageErrorf(c, "%w", err)
			}
			return to.use(c, func(cl *kgo.Client) error {
				deleted, err := accessadmin.DeleteACLs(c.Context(), cl, acls)
				return errors.Join(err, printACLs(c, out, deleted))
			})
		},
	}
	c.Flags().StringVar(&host, "host", "*", "the `ADDRESS` or range that the ACLs name")
	c.Flags().BoolVar(&deny, "deny", false, "delete ACLs that deny, not those that allow")
	out.flag(c)
	return c
}

func newACLWho(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "who RESOURCE",
		Short: "Show who may do what with a resource, and why",
		Long: `Show who may do what with one resource, through ACLs, groups, teams and super.users. A group's row
stands for its members. Only the identity provider knows those that get the group from a token.`,
		Example: "  ottla acl who topic/pay.orders",
		Args:    cobra.ExactArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			rights, err := accessadmin.ListRights(c.Context(), cl, args[0])
			if err != nil {
				return err
			}
			t := table{columns: []string{"principal", "operations", "through"}}
			for _, r := range rights {
				t.rows = append(t.rows, []any{r.Principal, wordList(r.Operations), wordList(r.Through)})
			}
			return out.print(c, t)
		}),
	}
	out.flag(c)
	return c
}
