package main

import (
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/accessadmin"
	"ottla/protocol"
)

func newUser() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "user",
		Short: "Manage SCRAM users, their passwords, and access keys",
	}
	to.flag(c)
	c.AddCommand(newUserList(&to), newUserCreate(&to), newUserSetPassword(&to), newUserDelete(&to), newUserKey(&to),
		newUserGroup(&to))
	return c
}

func newUserList(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "list",
		Short: "List the users that have SCRAM passwords or access keys",
		Long: `List the users that have SCRAM passwords or access keys. The JSON output has only the passwords;
"ottla user key list" has the keys.`,
		Example: "  ottla user list",
		Args:    cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			users, err := accessadmin.ListUsers(c.Context(), cl)
			if err != nil {
				return err
			}
			t := table{columns: []string{"user", "mechanism", "iterations"}}
			for _, u := range users {
				for _, info := range u.Passwords {
					t.rows = append(t.rows, []any{u.Name, info.Mechanism.String(), info.Iterations})
				}
				if u.AccessKeys > 0 && !out.json() { // scripts take each object for a SCRAM credential
					t.rows = append(t.rows, []any{u.Name, "access-key", nil})
				}
			}
			return out.print(c, t)
		}),
	}
	out.flag(c)
	return c
}

// newPassword is the flag that gives a user's new password.
type newPassword struct{ file string }

func (p *newPassword) flag(c *cobra.Command) {
	c.Flags().StringVar(&p.file, "password-file", "",
		"`FILE` with the user's password, or - for standard input (default: generate a password and print it)")
}

// set gives store the new password, and prints it if it was generated and is in force.
func (p *newPassword) set(c *cobra.Command, store func(password string) (inForce bool, _ error)) error {
	password := rand.Text()
	if p.file != "" {
		var err error
		if password, err = readSecret(p.file, c.InOrStdin()); err != nil {
			return fmt.Errorf("--password-file: %w", err)
		}
	}
	inForce, err := store(password)
	if inForce && p.file == "" {
		fmt.Fprintln(c.OutOrStdout(), password)
	}
	return err
}

func newUserCreate(to *connection) *cobra.Command {
	var password newPassword
	var mechanisms []string
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a SCRAM user",
		Long: `Create a SCRAM user. Without --password-file, a random password is printed on standard output,
once: the cluster stores only a salted hash. Where the cluster has an authorizer, the user can do
only what ACLs allow, including those that already name it: see "ottla acl list".`,
		Example: "  ottla user create alice > alice.password\n  ottla user create bob --password-file bob.password",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			var chosen []kadm.ScramMechanism
			for _, name := range mechanisms {
				m, ok := accessadmin.ParseMechanism(name)
				if !ok {
					return usageErrorf(c, "invalid --mechanisms %q: use SCRAM-SHA-256 or SCRAM-SHA-512", name)
				}
				chosen = append(chosen, m)
			}
			if len(chosen) == 0 {
				return usageErrorf(c, "--mechanisms is empty")
			}
			if name, typed := strings.CutPrefix(args[0], "User:"); typed {
				warnf(c, "the user will have to log in as %q, and ACLs for %q do not apply to it", args[0], name)
			}
			return to.use(c, func(cl *kgo.Client) error {
				err := password.set(c, func(password string) (bool, error) {
					return accessadmin.CreateUser(c.Context(), cl, args[0], password, chosen)
				})
				if err == nil {
					fmt.Fprintln(c.ErrOrStderr(), "created user", cell(args[0]))
				}
				return err
			})
		},
	}
	password.flag(c)
	c.Flags().StringSliceVar(&mechanisms, "mechanisms", []string{"SCRAM-SHA-256", "SCRAM-SHA-512"},
		"the `MECHANISMS` with which the user can log in")
	return c
}

func newUserSetPassword(to *connection) *cobra.Command {
	var password newPassword
	c := &cobra.Command{
		Use:   "set-password NAME",
		Short: "Change a user's password, for all of the user's mechanisms",
		Long: `Change a user's password, for all of the user's mechanisms. Connections that have logged in stay
open until connections.max.reauth.ms makes them log in again. Access keys keep working.`,
		Example: "  ottla user set-password alice > alice.password",
		Args:    cobra.ExactArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			hasKeys := accessadmin.HasAccessKeys(c.Context(), cl, args[0]) // first, since the password may be the caller's
			err := password.set(c, func(password string) (bool, error) {
				return accessadmin.SetPassword(c.Context(), cl, args[0], password)
			})
			if err != nil {
				return err
			}
			fmt.Fprintln(c.ErrOrStderr(), "changed the password of", cell(args[0]))
			if hasKeys {
				warnf(c, `the user's access keys keep working; "ottla user key list" shows them`)
			}
			return nil
		}),
	}
	password.flag(c)
	return c
}

func newUserDelete(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a user and its Allow ACLs",
		Long: `Delete a user's passwords, access keys and delegation tokens, and the ACLs that allow it something,
also if it logs in another way. Its Deny ACLs and quotas stay. Connections that have logged in with
its password are closed at their next request. The queues that it has set up wait until they are
taken over: "ottla cluster health" names them.`,
		Example: "  ottla user delete alice",
		Args:    cobra.ExactArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			grants, warning, err := accessadmin.GrantsOf(c.Context(), cl, args[0])
			if err != nil {
				return err
			}
			if err := warnIfUnconfirmed(c, accessadmin.DeleteUser(c.Context(), cl, args[0], grants...)); err != nil {
				return err
			}
			fmt.Fprintln(c.ErrOrStderr(), "deleted user", cell(args[0]))
			for _, a := range grants {
				fmt.Fprintln(c.ErrOrStderr(), "deleted", protocol.Printable(accessadmin.DescribeACL(a)))
			}
			if warning != "" {
				warnf(c, "%s", warning)
			}
			return nil
		}),
	}
}
