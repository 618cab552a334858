package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
)

func newTableDrop(to *connection) *cobra.Command {
	var out output
	var yes bool
	c := &cobra.Command{
		Use:   "drop NAME",
		Short: "Delete an Iceberg table and its files",
		Long: `Delete an Iceberg table, its side table and their files. NAME is as "ottla table list" shows it. The
topic must be deleted or have ottla.iceberg.mode=disabled. Its records are not touched.

The command first says what the topic can no longer rebuild. Rows whose records are deleted or compacted
are gone for good, and a new upsert table can get deleted rows back. On a terminal it then asks.
Elsewhere it changes nothing without --yes.

It needs Describe and Alter on the cluster, and for its warnings Describe and DescribeConfigs on the topic.`,
		Example: "  ottla table drop orders --yes",
		Args:    cobra.ExactArgs(1),
		RunE: to.withTable(func(c *cobra.Command, cl *kgo.Client, name string) error {
			forecast := storageadmin.ForecastDrop(c.Context(), cl, name)
			warnEach(c, forecast.Warnings)
			if !yes {
				if err := confirmDrop(c, name, forecast.Refusal); err != nil {
					return err
				}
			}
			if err := storageadmin.DropTable(c.Context(), cl, name); err != nil {
				return err
			}
			if out.json() {
				return out.value(c, map[string]any{"table": name, "dropped": true, "warnings": forecast.Warnings})
			}
			fmt.Fprintf(c.OutOrStdout(), "dropped table %s; \"ottla table list\" shows it until its files are deleted\n", name)
			return nil
		}),
	}
	c.Flags().BoolVar(&yes, "yes", false, "delete the table without asking")
	out.flag(c)
	return c
}

// confirmDrop asks a person. Unlike confirmLoss it stops a script, because a table has no trash.
func confirmDrop(c *cobra.Command, name string, refusal error) error {
	if refusal != nil {
		return fmt.Errorf("nothing was changed: %w", refusal)
	}
	if !printsJSON(c) && leadsTerminal(c) && !hasOwnTerminal() {
		return askForYes(c, c.ErrOrStderr(), "Type yes to go on: ")
	}
	return fmt.Errorf("nothing was changed: add --yes to delete table %s, its side table and their files for good",
		cell(name))
}

func newTableRetry(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "retry TOPIC",
		Short: "Try the records in an Iceberg side table again",
		Long: `Decode the rejected records of a topic again, after you have registered or corrected a schema, and
then flush its table. Those that decode move from the side table to the table, even if the topic no
longer has them. The others stay, with their current reason. In an upsert table, a record whose key
has changed since is dropped.

The brokers go on if you interrupt the command, and it is safe to repeat. It needs Describe and Alter
on the cluster, and DescribeConfigs on the topic.`,
		Example:           "  ottla table retry orders",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withTable(func(c *cobra.Command, cl *kgo.Client, topic string) error {
			t, err := storageadmin.RetryTable(c.Context(), cl, topic)
			if err != nil {
				return err
			}
			if t.Rejected > 0 {
				warnf(c, `some records are still rejected; "ottla table rejected %s" says why`, admin.ShellName(topic))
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
		if t.KeysChanged != "" {
			fmt.Fprintf(w, "keys of %s: %s\n", t.Name, cell(t.KeysChanged))
		}
		for _, conflict := range slices.Compact(slices.Clone(t.Conflicts)) {
			fmt.Fprintf(w, "schema conflict in %s: %s\n", t.Name, cell(conflict))
		}
		for _, note := range t.ColumnNotes {
			fmt.Fprintf(w, "columns of %s: %s\n", t.Name, cell(note))
		}
		for _, rename := range slices.Compact(slices.Clone(t.Renames)) {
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

// tableGuard keeps a command from deleting records that an Iceberg table lacks.
type tableGuard struct {
	force bool
	modes map[string]string // of the topics with a table, after check
}

func (g *tableGuard) flag(c *cobra.Command) {
	c.Flags().BoolVar(&g.force, "force", false, "also delete records that the topic's Iceberg table lacks")
}

// check precedes a deletion.
func (g *tableGuard) check(c *cobra.Command, cl *kgo.Client, topics ...string) (err error) {
	if g.modes, err = storageadmin.TableModes(c.Context(), cl, topics...); g.force {
		return nil // without the modes only a remark is missing
	}
	if len(g.modes) == 0 {
		return err
	}
	if err := storageadmin.CheckBrokersSaveTables(c.Context(), cl); err != nil {
		return fmt.Errorf("nothing was deleted: %w, or add --force to give those records up", err)
	}
	return nil
}

// remark follows a deletion.
func (g *tableGuard) remark(c *cobra.Command, topic string) {
	if g.modes[topic] != "" {
		fmt.Fprintf(c.ErrOrStderr(), "the Iceberg table of topic %s stays, with its rows until they expire; "+
			"see \"ottla table drop --help\"\n", topic)
	}
}
