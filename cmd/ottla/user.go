package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// scramIterations is what Kafka's own tools choose.
const scramIterations = 4096

var scramMechanisms = []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512}

func newUser() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "user",
		Short: "List, create and delete SCRAM users, and change their passwords",
		Args:  cobra.NoArgs,
		RunE:  showHelp,
	}
	to.flag(c)
	c.AddCommand(newUserList(&to), newUserCreate(&to), newUserSetPassword(&to), newUserDelete(&to))
	return c
}

func newUserList(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:     "list",
		Short:   "List the SCRAM users and their mechanisms",
		Example: "  ottla user list",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			adm, done, err := to.admin(c.Context())
			if err != nil {
				return err
			}
			defer done()
			users, err := adm.DescribeUserSCRAMs(c.Context())
			if err != nil {
				return cannot("list users", err, "")
			}
			t := table{columns: []string{"user", "mechanism", "iterations"}}
			for _, u := range users.Sorted() {
				if u.Err != nil {
					return cannot("describe user "+u.User, u.Err, u.ErrMessage)
				}
				for _, info := range u.CredInfos {
					t.rows = append(t.rows, []any{u.User, info.Mechanism.String(), info.Iterations})
				}
			}
			return out.print(c, t)
		},
	}
	out.flag(c)
	return c
}

// credentialsOf returns a user's SCRAM credentials, or none if the user does not exist.
func credentialsOf(ctx context.Context, adm *kadm.Client, name string) ([]kadm.CredInfo, error) {
	users, err := adm.DescribeUserSCRAMs(ctx, name)
	if err != nil {
		return nil, cannot("describe user "+name, err, "")
	}
	u := users[name]
	if errors.Is(u.Err, kerr.ResourceNotFound) {
		return nil, nil
	}
	return u.CredInfos, cannot("describe user "+name, u.Err, u.ErrMessage)
}

func noSuchUser(operation, name string) error {
	return fmt.Errorf(`cannot %s %s: the user does not exist; "ottla user list" shows the users`, operation, name)
}

// newPassword is the flag that gives a user's new password.
type newPassword struct{ file string }

func (p *newPassword) flag(c *cobra.Command) {
	c.Flags().StringVar(&p.file, "password-file", "",
		"`FILE` with the user's password, or - for standard input (default: generate a password and print it)")
}

// set stores the password for each of the credentials, and prints it if it was generated. Kafka
// refuses a request that names a user twice, so each mechanism takes its own.
func (p *newPassword) set(c *cobra.Command, adm *kadm.Client, name string, credentials []kadm.CredInfo) error {
	password := rand.Text()
	if p.file != "" {
		var err error
		if password, err = readSecret(p.file, c.InOrStdin()); err != nil {
			return fmt.Errorf("--password-file: %w", err)
		}
	}
	for i, info := range credentials {
		altered, err := adm.AlterUserSCRAMs(c.Context(), nil, []kadm.UpsertSCRAM{
			{User: name, Mechanism: info.Mechanism, Iterations: info.Iterations, Password: password},
		})
		operation := fmt.Sprintf("set the %s password of %s", info.Mechanism, name)
		if err := cannot(operation, cmp.Or(err, altered[name].Err), altered[name].ErrMessage); err != nil {
			return err
		}
		// The password is in force from here on, even if the next mechanism fails.
		if i == 0 && p.file == "" {
			fmt.Fprintln(c.OutOrStdout(), password)
		}
	}
	return nil
}

func newUserCreate(to *connection) *cobra.Command {
	var password newPassword
	var mechanisms []string
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a SCRAM user",
		Long: `Create a SCRAM user. Without --password-file, a random password is printed on standard output,
once: the cluster stores only a salted hash. Where the cluster has an authorizer, the user can do
nothing until "ottla acl allow" allows it.`,
		Example: "  ottla user create alice > alice.password\n  ottla user create bob --password-file bob.password",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			var credentials []kadm.CredInfo
			for _, name := range mechanisms {
				i := slices.IndexFunc(scramMechanisms, func(m kadm.ScramMechanism) bool {
					return strings.EqualFold(m.String(), name)
				})
				if i < 0 {
					return usageErrorf(c, "invalid --mechanisms %q: use SCRAM-SHA-256 or SCRAM-SHA-512", name)
				}
				credentials = append(credentials, kadm.CredInfo{Mechanism: scramMechanisms[i], Iterations: scramIterations})
			}
			if len(credentials) == 0 {
				return usageErrorf(c, "--mechanisms is empty")
			}
			adm, done, err := to.admin(c.Context())
			if err != nil {
				return err
			}
			defer done()
			existing, err := credentialsOf(c.Context(), adm, args[0])
			if err != nil {
				return err
			}
			if len(existing) > 0 {
				return fmt.Errorf(`cannot create user %s: it exists; "ottla user set-password" changes its password`, args[0])
			}
			if err := password.set(c, adm, args[0], credentials); err != nil {
				return err
			}
			fmt.Fprintln(c.ErrOrStderr(), "created user", cell(args[0]))
			return nil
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
open until connections.max.reauth.ms makes them log in again.`,
		Example: "  ottla user set-password alice > alice.password",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			adm, done, err := to.admin(c.Context())
			if err != nil {
				return err
			}
			defer done()
			credentials, err := credentialsOf(c.Context(), adm, args[0])
			if err != nil {
				return err
			}
			if len(credentials) == 0 {
				return noSuchUser("change the password of", args[0])
			}
			if err := password.set(c, adm, args[0], credentials); err != nil {
				return err
			}
			fmt.Fprintln(c.ErrOrStderr(), "changed the password of", cell(args[0]))
			return nil
		},
	}
	password.flag(c)
	return c
}

func newUserDelete(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a SCRAM user",
		Long: `Delete a SCRAM user. The user's ACLs and quotas stay, and connections that have logged in stay open
until connections.max.reauth.ms makes them log in again.`,
		Example: "  ottla user delete alice",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			adm, done, err := to.admin(c.Context())
			if err != nil {
				return err
			}
			defer done()
			name := args[0]
			credentials, err := credentialsOf(c.Context(), adm, name)
			if err != nil {
				return err
			}
			if len(credentials) == 0 {
				return noSuchUser("delete user", name)
			}
			for _, info := range credentials {
				deletion := []kadm.DeleteSCRAM{{User: name, Mechanism: info.Mechanism}}
				altered, err := adm.AlterUserSCRAMs(c.Context(), deletion, nil)
				operation := fmt.Sprintf("delete the %s password of %s", info.Mechanism, name)
				if err := cannot(operation, cmp.Or(err, altered[name].Err), altered[name].ErrMessage); err != nil {
					return err
				}
			}
			fmt.Fprintln(c.ErrOrStderr(), "deleted user", cell(name))
			return nil
		},
	}
}
