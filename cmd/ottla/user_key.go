package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/meta/accesskey"
)

func newUserKey(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "key NAME",
		Short: "Create an access key with which SQS clients act as a user",
		Long: `Create an access key with which SQS clients act as a user, and print it as the two variables that
AWS SDKs read. The secret is shown only this once. NAME is any user that ACLs can name, with or
without a password. A user can have 10 keys. For a user called list or delete, put -- before the name.`,
		Example: "  ottla user key alice > alice.env",
		Args:    cobra.ExactArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			user := args[0]
			if name, typed := strings.CutPrefix(user, "User:"); typed {
				warnf(c, "the key will act as a user called %q, and ACLs for %q do not apply to it", user, name)
			}
			id, secret, err := accessadmin.CreateAccessKey(c.Context(), cl, user)
			if err := warnIfUnconfirmed(c, err); err != nil {
				return err
			}
			if out.json() {
				return out.value(c, map[string]string{"user": user, "access_key_id": id, "secret_access_key": secret})
			}
			fmt.Fprintln(c.ErrOrStderr(), "created an access key for", cell(user))
			_, err = fmt.Fprintf(c.OutOrStdout(), "AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", id, secret)
			return err
		}),
	}
	out.flag(c)
	c.AddCommand(newUserKeyList(to), newUserKeyDelete(to))
	return c
}

func newUserKeyList(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:     "list [NAME]",
		Short:   "List the access keys of one user or of all, without their secrets",
		Example: "  ottla user key list\n  ottla user key list alice",
		Args:    cobra.MaximumNArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			keys, err := accessadmin.ListAccessKeys(c.Context(), cl, accesskey.Filter{User: c.Flags().Arg(0)})
			if err != nil {
				return err
			}
			t := table{columns: []string{"user", "access key id", "created"}}
			for _, k := range keys {
				t.rows = append(t.rows, []any{k.User, k.ID, time.UnixMilli(k.CreatedMs).UTC().Format(time.RFC3339)})
			}
			return out.print(c, t)
		}),
	}
	out.flag(c)
	return c
}

func newUserKeyDelete(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:     "delete ID",
		Short:   "Delete an access key, which stops working at once",
		Example: "  ottla user key delete OTLAEXAMPLE234567ABC",
		Args:    cobra.ExactArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			if err := warnIfUnconfirmed(c, accessadmin.DeleteAccessKey(c.Context(), cl, args[0])); err != nil {
				return err
			}
			fmt.Fprintln(c.ErrOrStderr(), "deleted access key", args[0])
			return nil
		}),
	}
}

// warnIfUnconfirmed keeps a broker that has just failed from failing a change that has been made.
func warnIfUnconfirmed(c *cobra.Command, err error) error {
	if !errors.Is(err, accessadmin.ErrUnconfirmed) {
		return err
	}
	warnf(c, "%v", err)
	return nil
}
