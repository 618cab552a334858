package main

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/accessadmin"
	"ottla/protocol/quota"
)

const quotaArguments = `An ENTITY is user=NAME, client-id=ID, both with a comma between them, or ip=ADDRESS. Without
=NAME it is the default for all that have no quota of their own.

The quotas are producer_byte_rate and consumer_byte_rate (bytes a second, per broker),
request_percentage, controller_mutation_rate and, for an address, connection_creation_rate.`

func newQuota() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "quota",
		Short: "List, set and unset the quotas of users, client ids and addresses",
		Long:  "List, set and unset client quotas.\n\n" + quotaArguments,
	}
	to.flag(c)
	c.AddCommand(newQuotaList(&to), newQuotaSet(&to), newQuotaUnset(&to))
	return c
}

// quotaValue prints without an exponent, in a table and in JSON.
type quotaValue float64

func (v quotaValue) String() string { return strconv.FormatFloat(float64(v), 'f', -1, 64) }

func newQuotaList(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:     "list",
		Short:   "List all quotas",
		Example: "  ottla quota list",
		Args:    cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			quotas, err := accessadmin.ListQuotas(c.Context(), cl)
			if err != nil {
				return err
			}
			t := table{columns: []string{"entity", "quota", "value"}}
			for _, q := range quotas {
				t.rows = append(t.rows, []any{accessadmin.FormatEntity(q.Entity), q.Key, quotaValue(q.Value)})
			}
			return out.print(c, t)
		}),
	}
	out.flag(c)
	return c
}

func newQuotaSet(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "set ENTITY QUOTA=VALUE...",
		Short: "Set quotas",
		Long:  "Set quotas.\n\n" + quotaArguments,
		Example: `  ottla quota set user=alice producer_byte_rate=10000000
  ottla quota set user,client-id consumer_byte_rate=50000000`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			var ops []kadm.AlterClientQuotaOp
			for _, arg := range args[1:] {
				key, text, _ := strings.Cut(arg, "=")
				value, err := accessadmin.ParseQuota(key, text)
				if err != nil {
					return usageErrorf(c, "invalid quota %q: use QUOTA=NUMBER", arg)
				}
				ops = append(ops, kadm.AlterClientQuotaOp{Key: key, Value: value})
			}
			return alterQuotas(c, to, args[0], ops)
		},
	}
}

func newQuotaUnset(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:     "unset ENTITY QUOTA...",
		Short:   "Remove quotas",
		Long:    "Remove quotas.\n\n" + quotaArguments,
		Example: "  ottla quota unset user=alice producer_byte_rate",
		Args:    cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			var ops []kadm.AlterClientQuotaOp
			if !slices.ContainsFunc(args[1:], func(key string) bool { return slices.Contains(quota.Keys[:], key) }) {
				return usageErrorf(c, "unknown quota %q: use one of %s", args[1], strings.Join(quota.Keys[:], ", "))
			}
			for _, key := range args[1:] {
				ops = append(ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
			}
			return alterQuotas(c, to, args[0], ops)
		},
	}
}

func alterQuotas(c *cobra.Command, to *connection, name string, ops []kadm.AlterClientQuotaOp) error {
	entity, err := accessadmin.ParseEntity(name)
	if err != nil {
		return usageErrorf(c, "%w", err)
	}
	var warnings []string
	if !ops[0].Remove {
		if warnings, err = accessadmin.CheckEntity(entity); err != nil {
			return usageErrorf(c, "%w", err)
		}
	}
	return to.use(c, func(cl *kgo.Client) error {
		if ops[0].Remove {
			warnings = absentQuotas(c.Context(), cl, accessadmin.FormatEntity(entity), ops)
		}
		if err := accessadmin.AlterQuotas(c.Context(), cl, entity, ops); err != nil {
			return err
		}
		warnEach(c, warnings)
		return nil
	})
}

// absentQuotas returns a warning for each quota that the entity does not have, if the caller may list them.
func absentQuotas(ctx context.Context, cl *kgo.Client, entity string, ops []kadm.AlterClientQuotaOp) []string {
	ctx, cancel := context.WithTimeout(ctx, accessadmin.HintTimeout)
	defer cancel()
	quotas, err := accessadmin.ListQuotas(ctx, cl)
	if err != nil {
		return nil
	}
	var warnings []string
	for _, op := range ops {
		same := func(q accessadmin.Quota) bool { return q.Key == op.Key && accessadmin.FormatEntity(q.Entity) == entity }
		if !slices.ContainsFunc(quotas, same) {
			warnings = append(warnings, cell(entity)+" has no "+op.Key+`; "ottla quota list" shows the quotas`)
		}
	}
	return warnings
}
