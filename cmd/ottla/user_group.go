package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/base/phrase"
	"ottla/internal/meta/team"
)

func newUserGroup(to *connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "group",
		Short: "List and change the members of groups, which ACLs and teams name as Group:NAME",
		Long: `List and change the members of groups, which ACLs and teams name as Group:NAME. A user who logs in
with an OAuth token is also in the groups that the token names. A change applies to open connections.`,
	}
	c.AddCommand(newUserGroupList(to), newUserGroupAdd(to), newUserGroupRemove(to))
	return c
}

func newUserGroupList(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:     "list",
		Short:   "List the members of the groups",
		Example: "  ottla user group list",
		Args:    cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			answer, err := accessadmin.ListTeams(c.Context(), cl)
			if err != nil {
				return err
			}
			t := table{columns: []string{"group", "user"}}
			for _, g := range answer.Groups {
				for _, user := range g.Members {
					t.rows = append(t.rows, []any{g.Name, user})
				}
			}
			return out.print(c, t)
		}),
	}
	out.flag(c)
	return c
}

func newUserGroupAdd(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:     "add GROUP USER...",
		Short:   "Add users to a group, which need not exist yet",
		Example: "  ottla user group add payments alice bob",
		Args:    cobra.MinimumNArgs(2),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			name, users, err := accessadmin.ParseUserGroup(args[0], args[1:])
			if err != nil {
				return usageErrorf(c, "%w", err)
			}
			if err := accessadmin.ChangeUserGroup(c.Context(), cl, team.GroupChange{Name: name, Add: users}); err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "added %s to group %s\n", phrase.Quantity(len(users), "user"), cell(name))
			return err
		}),
	}
}

func newUserGroupRemove(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:     "remove GROUP USER...",
		Short:   "Remove users from a group",
		Example: "  ottla user group remove payments bob",
		Args:    cobra.MinimumNArgs(2),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			name, users, err := accessadmin.ParseUserGroup(args[0], args[1:])
			if err != nil {
				return usageErrorf(c, "%w", err)
			}
			answer, err := accessadmin.ListTeams(c.Context(), cl)
			if err != nil {
				return err
			}
			members := team.NewDirectory(nil, answer.Groups).Members(name)
			for _, user := range users {
				if !slices.Contains(members, user) { // a typo must not look like a revocation
					return fmt.Errorf("group %q lists no user %q that you may see, so nothing was changed; "+
						"a group from a token is changed at the identity provider", name, user)
				}
			}
			if err := accessadmin.ChangeUserGroup(c.Context(), cl, team.GroupChange{Name: name, Remove: users}); err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "removed %s from group %s\n", phrase.Quantity(len(users), "user"), cell(name))
			return err
		}),
	}
}
