package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/clusteradmin"
	"ottla/protocol"
)

func newClusterBalance(to *connection) *cobra.Command {
	var out output
	var dryRun, includePinned bool
	c := &cobra.Command{
		Use:   "balance",
		Short: "Spread replicas and preferred leaders evenly over the brokers",
		Long: `Spread replicas and preferred leaders evenly over the brokers, with as few moves as possible,
and wait until the reassignments have finished.

With ottla.balance.enable (the default) the controller does the same once the load has been uneven
for a minute. It leaves a manually reassigned topic alone for a week. This command balances at once,
and moves such topics too. Neither moves a topic that was created with an explicit assignment,
unless you pass --include-pinned.`,
		Example: "  ottla cluster balance --dry-run\n  ottla cluster balance",
		Args:    cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			if dryRun {
				return printBalancePlan(c, &out, cl, includePinned)
			}
			progress := c.OutOrStdout()
			if out.json() {
				progress = c.ErrOrStderr()
			}
			w, stop := explainWaits(c, cl, progress, protocol.WorkReassignment)
			defer stop()
			done, err := clusteradmin.Balance(c.Context(), cl, includePinned, func(replicas int) {
				fmt.Fprintf(w, "moving %s\n", count(int64(replicas), "replica"))
			})
			if err != nil {
				return err
			}
			if out.json() {
				return out.value(c, struct {
					Leaders  int      `json:"preferred_leaders_changed"`
					Replicas int      `json:"replicas_moved"`
					Pinned   []string `json:"uneven_pinned_topics,omitempty"`
				}{done.PreferredLeaders, done.Replicas, done.Pinned})
			}
			result := "the cluster is balanced"
			if len(done.Pinned) > 0 {
				result = done.Obstacle() + "\n--include-pinned moves them too"
			}
			fmt.Fprintf(w, "%s moved, %s changed: %s\n", count(int64(done.Replicas), "replica"),
				count(int64(done.PreferredLeaders), "preferred leader"), result)
			return nil
		}),
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "list the planned moves with their reasons, and change nothing")
	c.Flags().BoolVar(&includePinned, "include-pinned", false,
		"also move topics that were created with an explicit assignment, which unpins them")
	out.flag(c)
	return c
}

func printBalancePlan(c *cobra.Command, out *output, cl *kgo.Client, includePinned bool) error {
	moves, err := clusteradmin.PlanBalance(c.Context(), cl, includePinned)
	if err != nil {
		return err
	}
	if len(moves) == 0 && !out.json() {
		fmt.Fprintln(c.OutOrStdout(),
			"nothing would move: no reassignment of an unpinned topic would make the load more even")
		return nil
	}
	t := table{columns: []string{"partition", "what", "from", "to", "why"}}
	for _, m := range moves {
		t.rows = append(t.rows, []any{m.Partition.String(), m.Kind, m.From, m.To, m.Reason})
	}
	return out.print(c, t)
}
