package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
)

// resetFlags is where to move a group's offsets.
type resetFlags struct {
	to     *connection
	topics []string
	where  string
	dryRun bool
	out    output
}

func newGroupResetOffsets(to *connection) *cobra.Command {
	f := resetFlags{to: to}
	c := &cobra.Command{
		Use:   "reset-offsets NAME",
		Short: "Reset the committed offsets of a group",
		Long: `Reset the committed offsets of a group, and print them before and after. Stop the group's
consumers first. The change is made at once unless --dry-run is given.`,
		Example: `  ottla group reset-offsets billing --to start --dry-run
  ottla group reset-offsets billing --topic orders --to @2026-01-02T15:04:05Z`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeGroups,
		RunE:              func(c *cobra.Command, args []string) error { return f.run(c, args[0]) },
	}
	c.Flags().StringSliceVarP(&f.topics, "topic", "t", nil,
		"reset only these `TOPICS` (default: every topic for which the group has offsets)")
	c.Flags().StringVar(&f.where, "to", "",
		"new `POSITION` (required): start, end, an offset, -N (N before the end of each partition) or @TIME (RFC "+
			"3339, or Unix milliseconds)")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the new offsets without committing them")
	f.out.flag(c)
	return c
}

func (f *resetFlags) run(c *cobra.Command, group string) error {
	if f.where == "" {
		return usageErrorf(c, "missing flag --to: use start, end, an offset, -N or @TIME")
	}
	if c.Flags().Changed("topic") && len(f.topics) == 0 {
		warnf(c, "--topic is empty, which means every topic for which the group has offsets")
	}
	return f.to.use(c, func(cl *kgo.Client) error {
		plan, err := groupadmin.PlanReset(c.Context(), cl, group, f.topics, admin.Position{Text: f.where, Name: "--to"})
		if errors.Is(err, groupadmin.ErrNoOffsets) {
			return fmt.Errorf("group %s does not exist or has no committed offsets: check the name with "+
				`"ottla group list", or name the topics with --topic`, group)
		}
		if err == nil && !f.dryRun {
			err = groupadmin.ApplyReset(c.Context(), cl, group, plan.After)
		}
		if err != nil {
			return err
		}
		if len(plan.Before) == 0 {
			warnf(c, `group %s had no committed offsets; if it is not new, check its name with "ottla group list"`,
				cell(group))
		}
		if plan.ServesLeases {
			warnf(c, "SQS workers or push use queue %s; after a reset they cannot finish the records that they hold",
				cell(group))
		}
		return f.out.print(c, resetTable(plan.Before, plan.After))
	})
}

func resetTable(before kadm.OffsetResponses, after kadm.Offsets) table {
	t := table{columns: []string{"topic", "partition", "before", "after"}}
	for _, o := range after.Sorted() {
		b, ok := before.Lookup(o.Topic, o.Partition)
		was := knownIf(ok && b.At >= 0, b.At)
		t.rows = append(t.rows, []any{o.Topic, o.Partition, was, o.At})
	}
	return t
}
