package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/status"
)

func newTable() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "table",
		Short: "List, describe, repair and drop the Iceberg tables of topics",
	}
	to.flag(c)
	c.AddCommand(newTableList(&to), newTableDescribe(&to), newTableRejected(&to),
		newTableRetry(&to), newTableDrop(&to))
	return c
}

// withTable is withStorageClient for a command whose argument names a table.
func (f *connection) withTable(
	run func(c *cobra.Command, cl *kgo.Client, name string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		if args[0] == "" {
			return usageErrorf(c, "the table's name is empty")
		}
		return f.withStorageClient(run)(c, args)
	}
}

func newTableList(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "list",
		Short: "List the tables with their rows, rejected records and lag",
		Long: `List the Iceberg tables, including those of deleted topics. REJECTED counts the records in the side
table, and LAG the offsets that the table lacks, with the longest wait. A dash means unknown.

The list has the tables of the topics that you may read, and with Describe on the cluster also of
those that you may describe. The exit code is 1 if it is incomplete.`,
		Example: "  ottla table list",
		Args:    cobra.NoArgs,
		RunE: to.withStorageClient(func(c *cobra.Command, cl *kgo.Client, _ string) error {
			list, err := storageadmin.ListTables(c.Context(), cl)
			switch {
			case err != nil:
				return err
			case out.json():
				err = out.value(c, list)
			case len(list.Tables)+len(list.Missing) == 0:
				fmt.Fprintln(c.OutOrStdout(), "no topic that you may read has a table")
			default:
				printTables(c.OutOrStdout(), list.Tables)
			}
			warnEach(c, list.Warnings)
			return errors.Join(err, storageFailure("the output is incomplete", list.Missing))
		}),
	}
	out.flag(c)
	return c
}

func newTableDescribe(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "describe NAME",
		Short: "Show a table's state, columns and rejected records",
		Long: `Show a table as "ottla table list" does, then its columns with their types, and then its rejected
records as "ottla table rejected" does. A dotted name is a part of a struct, list or map.

The command needs Read on the topic, and for a deleted topic also Alter on the cluster. The exit code
is 1 if the output is incomplete.`,
		Example:           "  ottla table describe orders",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withTable(func(c *cobra.Command, cl *kgo.Client, name string) error {
			v, rejections, err := viewTable(c, cl, name)
			if err != nil {
				return err
			}
			if out.json() {
				described := struct {
					storageadmin.TableStatus
					Columns    []status.Column `json:"columns"`
					Rejections *jsonRejections `json:"rejections"`
					Warnings   []string        `json:"warnings"`
					Missing    []string        `json:"missing"`
				}{v.TableStatus, []status.Column{}, toJSONRejections(rejections), v.Warnings, v.Missing}
				if v.Content != nil {
					described.Columns = v.Content.Columns
				}
				err = out.value(c, described)
			} else {
				printTableView(c.OutOrStdout(), v, rejections)
			}
			warnEach(c, v.Warnings)
			return errors.Join(err, storageFailure("the output is incomplete", v.Missing))
		}),
	}
	out.flag(c)
	return c
}

func newTableRejected(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "rejected NAME",
		Short: "Show why records were rejected, with an example of each reason",
		Long: `Group the records in a table's side table by their reasons. Reasons that differ only in numbers or
quoted values form one group. Each has a count and one record: its reason, partition, offset and the
first 200 bytes of its value.

A broker reads the newest files first, and stops after 100,000 records, 256 files, about 64 MiB or
five seconds. The output says so if that is only a part. It has the 50 largest groups.

The command needs Read on the topic, and for a deleted topic also Alter on the cluster.`,
		Example:           "  ottla table rejected orders",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withTable(func(c *cobra.Command, cl *kgo.Client, name string) error {
			v, rejections, err := viewTable(c, cl, name)
			switch {
			case err != nil:
				return err
			case rejections == nil:
				return storageFailure("cannot read the side table", append(v.Missing, v.Warnings...))
			case out.json():
				err = out.value(c, toJSONRejections(rejections))
			default:
				printRejections(c.OutOrStdout(), rejections)
			}
			if rejections.Error != "" {
				err = errors.Join(err, fmt.Errorf("cannot read the side table: %s", cell(rejections.Error)))
			}
			return err
		}),
	}
	out.flag(c)
	return c
}

// viewTable returns no rejections if they are not known. The view's Missing then says why.
func viewTable(c *cobra.Command, cl *kgo.Client, name string) (*storageadmin.TableView, *status.Rejections, error) {
	v, err := storageadmin.ViewTable(c.Context(), cl, name, true)
	switch {
	case err != nil:
		return nil, nil, err
	case v.Dropping:
		return nil, nil, fmt.Errorf("table %s is dropped, and its files are being deleted", cell(name))
	case v.Content != nil && v.Content.Rejections != nil:
		if cause := v.Content.Rejections.Error; cause != "" {
			v.Missing = append(v.Missing, "cannot read the side table: "+cell(cause))
		}
		return v, v.Content.Rejections, nil
	case len(v.Missing) == 0: // before the first commit
		return v, &status.Rejections{}, nil
	}
	return v, nil, nil
}

func printTableView(w io.Writer, v *storageadmin.TableView, rejections *status.Rejections) {
	printTables(w, []storageadmin.TableStatus{v.TableStatus})
	columns := table{columns: []string{"column", "type", "required"}}
	for _, c := range v.FlatColumns() {
		columns.rows = append(columns.rows, []any{c.Name, c.Type, c.Required})
	}
	if len(columns.rows) > 0 {
		fmt.Fprintln(w, columns)
	} else if len(v.Missing) == 0 {
		fmt.Fprintln(w, "the table gets its columns with its first commit")
	}
	if rejections != nil {
		printRejections(w, rejections)
	}
}

func printRejections(w io.Writer, r *status.Rejections) {
	if r.Total == 0 {
		fmt.Fprintln(w, "no record is rejected")
	}
	for _, g := range r.Groups {
		value := cell(string(g.Value))
		switch {
		case g.Value == nil:
			value = "(null)"
		case g.Shortened():
			value += fmt.Sprintf("... (%d bytes)", g.ValueBytes)
		}
		fmt.Fprintf(w, "%s rejected, such as partition %d, offset %d\n  reason: %s\n  value:  %s\n",
			count(g.Count, "record"), g.Partition, g.Offset, cell(g.Reason), value)
	}
	for _, note := range storageadmin.RejectionNotes(r) {
		fmt.Fprintln(w, note)
	}
}

// jsonRejections has the examples' values as the other commands print values.
type jsonRejections struct {
	*status.Rejections
	Groups []jsonRejectionGroup `json:"groups"`
}

type jsonRejectionGroup struct {
	status.RejectionGroup
	Value jsonBytes `json:"value"`
}

func toJSONRejections(r *status.Rejections) *jsonRejections {
	if r == nil {
		return nil
	}
	j := &jsonRejections{r, []jsonRejectionGroup{}}
	for _, g := range r.Groups {
		j.Groups = append(j.Groups, jsonRejectionGroup{g, g.Value})
	}
	return j
}
