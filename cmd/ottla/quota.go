package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
)

const quotaArguments = `An ENTITY is user=NAME, client-id=ID, both with a comma between them, or ip=ADDRESS. Without
=NAME it is the default for all that have no quota of their own.

The quotas are producer_byte_rate and consumer_byte_rate (bytes a second, per broker),
request_percentage, controller_mutation_rate and, for an address, connection_creation_rate.`

var quotaEntityTypes = []string{"user", "client-id", "ip"}

func newQuota() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "quota",
		Short: "List, set and unset the quotas of users, client ids and addresses",
		Long:  "List, set and unset client quotas.\n\n" + quotaArguments,
		Args:  cobra.NoArgs,
		RunE:  showHelp,
	}
	to.flag(c)
	c.AddCommand(newQuotaList(&to), newQuotaSet(&to), newQuotaUnset(&to))
	return c
}

// parseEntity splits only at a comma that an entity type follows, because the name of a user who
// logs in with a certificate has commas of its own.
func parseEntity(s string) (kadm.ClientQuotaEntity, error) {
	var entity kadm.ClientQuotaEntity
	for part := range strings.SplitSeq(s, ",") {
		kind, name, named := strings.Cut(part, "=")
		switch last := len(entity) - 1; {
		case slices.Contains(quotaEntityTypes, kind) && !named:
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: kind})
		case slices.Contains(quotaEntityTypes, kind) && name != "":
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: kind, Name: &name})
		case last >= 0 && entity[last].Type == "user" && entity[last].Name != nil &&
			strings.Contains(*entity[last].Name, "="):
			*entity[last].Name += "," + part
		default:
			return nil, fmt.Errorf("invalid entity %q: use user=NAME, client-id=ID or ip=ADDRESS", s)
		}
	}
	return entity, nil
}

// formatEntity is the inverse of parseEntity.
func formatEntity(entity kadm.ClientQuotaEntity) string {
	var parts []string
	for _, kind := range quotaEntityTypes {
		for _, c := range entity {
			if c.Type == kind && c.Name == nil {
				parts = append(parts, kind)
			} else if c.Type == kind {
				parts = append(parts, kind+"="+*c.Name)
			}
		}
	}
	return strings.Join(parts, ",")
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
		RunE: func(c *cobra.Command, _ []string) error {
			adm, done, err := to.admin(c.Context())
			if err != nil {
				return err
			}
			defer done()
			quotas, err := adm.DescribeClientQuotas(c.Context(), false, nil)
			if err != nil {
				return cannot("list quotas", err, "")
			}
			t := table{columns: []string{"entity", "quota", "value"}}
			for _, q := range quotas {
				for _, v := range q.Values {
					t.rows = append(t.rows, []any{formatEntity(q.Entity), v.Key, quotaValue(v.Value)})
				}
			}
			slices.SortFunc(t.rows, func(a, b []any) int {
				return cmp.Or(cmp.Compare(a[0].(string), b[0].(string)), cmp.Compare(a[1].(string), b[1].(string)))
			})
			return out.print(c, t)
		},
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
				value, err := strconv.ParseFloat(text, 64)
				if err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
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
			for _, key := range args[1:] {
				ops = append(ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
			}
			return alterQuotas(c, to, args[0], ops)
		},
	}
}

func alterQuotas(c *cobra.Command, to *connection, name string, ops []kadm.AlterClientQuotaOp) error {
	entity, err := parseEntity(name)
	if err != nil {
		return usageErrorf(c, "%w", err)
	}
	adm, done, err := to.admin(c.Context())
	if err != nil {
		return err
	}
	defer done()
	operation := "change the quotas of " + name
	altered, err := adm.AlterClientQuotas(c.Context(), []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: ops}})
	if err != nil {
		return cannot(operation, err, "")
	}
	return joinEach(altered, func(a kadm.AlteredClientQuota) error { return cannot(operation, a.Err, a.ErrMessage) })
}
