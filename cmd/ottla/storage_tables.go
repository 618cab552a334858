package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
	"ottla/protocol/config"
)

func newStorageDropTable(to *connection) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "drop-table NAME",
		Short: "Delete an Iceberg table and its files",
		Long: `Delete an Iceberg table, its side table and their files. NAME is as "ottla storage status" shows it,
without the namespace. The topic must be deleted or have ottla.iceberg.mode=disabled. Its records are
not touched, but rows that it no longer has are gone for good.

Without --yes the command changes nothing. It needs Describe and Alter on the cluster.`,
		Example: "  ottla storage drop-table orders --yes",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if args[0] == "" {
				return usageErrorf(c, "the table's name is empty")
			}
			if !yes {
				return fmt.Errorf("nothing was changed: add --yes to delete table %s, its side table and their files "+
					"for good", cell(args[0]))
			}
			return to.withStorageClient(dropTable)(c, args)
		},
	}
	c.Flags().BoolVar(&yes, "yes", false, "delete the table")
	return c
}

func dropTable(c *cobra.Command, cl *kgo.Client, name string) error {
	if err := storageadmin.DropTable(c.Context(), cl, name); err != nil {
		return err
	}
	fmt.Fprintf(c.OutOrStdout(), "dropped table %s; \"ottla storage status\" lists it until its files are deleted\n", name)
	return nil
}

func newStorageRetryTable(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "retry-table TOPIC",
		Short: "Try the records in an Iceberg side table again",
		Long: `Decode the rejected records of a topic again, after you have registered or corrected a schema, and
then flush its table. Those that decode move from the side table to the table, even if the topic no
longer has them. The others stay, with their current reason. In an upsert table, a record whose key
has changed since is dropped.

The brokers go on if you interrupt the command, and it is safe to repeat. It needs Describe and Alter
on the cluster, and DescribeConfigs on the topic.`,
		Example:           "  ottla storage retry-table orders",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withStorageClient(func(c *cobra.Command, cl *kgo.Client, topic string) error {
			t, err := storageadmin.RetryTable(c.Context(), cl, topic)
			if err != nil {
				return err
			}
			if t.Rejected > 0 {
				warnf(c, "some records are still rejected; the column reason of ottla_errors.%s says why", topic)
			}
			if out.json() {
				return out.value(c, t)
			}
			return out.print(c, table{
				columns: []string{"table", "rows", "rejected"}, rows: [][]any{{t.Topic, t.Rows, t.Rejected}},
			})
		}),
	}
	out.flag(c)
	return c
}

// printTables prints the Iceberg tables of `ottla storage status`, if there are any.
func printTables(w io.Writer, tables []storageadmin.TableStatus) {
	if len(tables) == 0 {
		return
	}
	list := table{columns: []string{"table", "mode", "state", "rows", "rejected", "lag", "size", "files", "location"}}
	for i := range tables {
		t := &tables[i]
		list.rows = append(list.rows, []any{t.Name, t.Mode, t.State, knownIf(t.Loaded, t.Rows), knownIf(t.Loaded, t.Rejected),
			tableLag(t), knownIf(t.Loaded, byteSize(t.Bytes)), knownIf(t.Loaded, t.Files), cmp.Or(t.Location, "-")})
	}
	fmt.Fprint(w, list)
	for i := range tables {
		t := &tables[i]
		if t.ExternalName != "" && t.ExternalName != t.Name {
			fmt.Fprintf(w, "table %s is %s in the external catalog\n", t.Name, t.ExternalName)
		}
		if t.Upsert {
			fmt.Fprintf(w, "table %s has one row for each key, and is at %d %% of its limit\n", t.Name, t.LimitPercent)
		}
		for _, conflict := range t.Conflicts {
			fmt.Fprintf(w, "schema conflict in %s: %s\n", t.Name, cell(conflict))
		}
		for _, rename := range t.Renames {
			fmt.Fprintf(w, "renamed field in %s: %s\n", t.Name, cell(rename))
		}
	}
	fmt.Fprintln(w)
}

func tableLag(t *storageadmin.TableStatus) any {
	switch {
	case t.LagRecords == nil:
		return nil
	case *t.LagRecords == 0:
		return 0
	}
	return fmt.Sprintf("%d, %s", *t.LagRecords, wholeSeconds(*t.LagMs))
}

// printVerifiedTables prints the tables of `ottla storage verify`, if there are any, and counts their files.
func printVerifiedTables(w io.Writer, result *storageadmin.StorageVerification) (files int64) {
	if len(result.Tables) == 0 {
		return 0
	}
	list := table{columns: []string{"table", "files", "size", "damaged", "checked"}}
	for _, t := range result.Tables {
		list.rows = append(list.rows, []any{t.Name, t.Files, byteSize(t.Bytes), t.Damaged, t.Error == ""})
		files += t.Files
	}
	fmt.Fprint(w, list)
	for _, t := range result.Tables {
		for _, finding := range t.Findings {
			fmt.Fprintf(w, "table %s: %s\n", t.Name, cell(finding))
		}
	}
	return files
}

// tableGuard keeps a command from deleting records that an Iceberg table lacks, also on brokers of earlier releases.
type tableGuard struct {
	force bool
	modes map[string]string // of the topics with a table, after check
}

func (g *tableGuard) flag(c *cobra.Command) {
	c.Flags().BoolVar(&g.force, "force", false, "also delete records that the topic's Iceberg table lacks")
}

// check precedes the deletion of a plan's records, or of all if plan is nil.
func (g *tableGuard) check(c *cobra.Command, cl *kgo.Client, plan []storageadmin.PartitionTrim,
	topics ...string) (err error) {
	if g.modes, err = storageadmin.TableModes(c.Context(), cl, topics...); g.force {
		return nil // without the modes only a remark is missing
	}
	for _, topic := range topics {
		if g.modes[topic] == "" {
			continue
		}
		if err := storageadmin.SaveToTable(c.Context(), cl, topic, plan); err != nil {
			return fmt.Errorf("nothing was deleted: %w, or add --force to give those records up", err)
		}
	}
	return err
}

// explain adds the flag to a broker's refusal.
func (g *tableGuard) explain(err error) error {
	if err != nil && strings.Contains(err.Error(), config.IcebergMode) {
		return fmt.Errorf("%w, or add --force", err)
	}
	return err
}

// remark follows a deletion.
func (g *tableGuard) remark(c *cobra.Command, topic string) {
	if g.modes[topic] != "" {
		fmt.Fprintf(c.ErrOrStderr(), "the Iceberg table of topic %s stays, with all its rows; "+
			"see \"ottla storage drop-table --help\"\n", topic)
	}
}
