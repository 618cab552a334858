package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/clusteradmin"
)

func newClusterFinalize(to *connection) *cobra.Command {
	var out output
	var dryRun bool
	c := &cobra.Command{
		Use:   "finalize",
		Short: "Finish an upgrade: raise the feature levels, after which the previous version cannot return",
		Long: `Raise the cluster's feature levels to the highest that its nodes support, which turns on the
features of the new version. This cannot be undone: the previous version no longer starts on any
node.

An upgraded cluster keeps its old levels until this command is run, or until all nodes have run the
new version for ottla.finalize.after.ms (a week by default). The command names the nodes that still
run an older version and exits with 1, also with --dry-run.`,
		Example: "  ottla cluster finalize --dry-run\n  ottla cluster finalize --output json",
		Args:    cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			f, err := clusteradmin.Finalize(c.Context(), cl, dryRun)
			if f == nil {
				return err
			}
			return errors.Join(err, printFinalization(c, &out, f))
		}),
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show which features would be raised, and change nothing")
	out.flag(c)
	return c
}

func printFinalization(c *cobra.Command, out *output, f *clusteradmin.Finalization) error {
	w := c.OutOrStdout()
	switch {
	case out.json():
		return out.value(c, f)
	case len(f.Features) == 0:
		fmt.Fprintln(w, "nothing to finalize: the cluster is at the highest level that its nodes support")
		return nil
	}
	t := table{columns: []string{"feature", "from", "to"}}
	for _, p := range f.Features {
		t.rows = append(t.rows, []any{p.Name, p.Level, p.Target})
	}
	if err := out.print(c, t); err != nil {
		return err
	}
	switch {
	case f.Finalized:
		fmt.Fprintln(w, "\nthe upgrade is finalized; the previous version can no longer run in this cluster")
	case f.AutomaticAt != nil:
		fmt.Fprintf(w, "\nnothing was changed; the cluster finalizes by itself at %s\n", f.AutomaticAt.Format(time.RFC3339))
	default:
		fmt.Fprintln(w, "\nnothing was changed")
	}
	return nil
}
