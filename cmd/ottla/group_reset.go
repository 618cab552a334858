package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/loss"
	"ottla/internal/base/phrase"
)

// resetFlags is where to move a group's offsets.
type resetFlags struct {
	to     *connection
	topics []string
	where  string
	exact  []string
	dryRun bool
	out    output
	first  uncommittedFlag
}

func newGroupResetOffsets(to *connection) *cobra.Command {
	f := resetFlags{to: to}
	c := &cobra.Command{
		Use:     "reset-offsets NAME",
		Aliases: []string{"reset"},
		Short:   "Reset the committed offsets of a group",
		Long: `Reset the committed offsets of a group, and print them before and after. The group's
consumers may be running: they rejoin, and go on from the new offsets. Only those of a queue must be
stopped first. The change is made at once unless --dry-run is given. The command that undoes it is
printed to standard error, except with --output json.`,
		Example: `  ottla group reset-offsets billing --to start --dry-run
  ottla group reset-offsets billing --topic orders --to @2026-01-02T15:04:05Z`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeGroups,
		RunE:              func(c *cobra.Command, args []string) error { return f.run(c, args[0]) },
	}
	c.Flags().StringSliceVarP(&f.topics, "topic", "t", nil,
		"reset only these `TOPICS` (default: every topic for which the group has offsets)")
	c.Flags().StringVar(&f.where, "to", "",
		"new `POSITION`: start, end, an offset, -N (N before the end of each partition) or @TIME, which is "+
			phrase.TimeForms)
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the new offsets without committing them")
	c.Flags().StringArrayVar(&f.exact, "offsets", nil,
		"instead of --to, a `LIST` of one topic's partitions and offsets, such as orders:0=15,1=none; repeatable")
	c.MarkFlagsMutuallyExclusive("offsets", "to")
	c.MarkFlagsMutuallyExclusive("offsets", "topic")
	f.first.flag(c)
	f.out.flag(c)
	return withYes(c)
}

func (f *resetFlags) run(c *cobra.Command, group string) error {
	exact, err := groupadmin.ParseOffsets(f.exact)
	if err != nil {
		return usageErrorf(c, "--offsets: %w", err)
	}
	if f.where == "" && len(exact) == 0 {
		return usageErrorf(c, "missing flag --to: use start, end, an offset, -N or @TIME")
	}
	return f.to.use(c, func(cl *kgo.Client) error {
		plan, err := f.plan(c.Context(), cl, group, exact)
		if errors.Is(err, groupadmin.ErrNoOffsets) {
			return fmt.Errorf("group %s does not exist or has no committed offsets: check the name with "+
				`"ottla group list", or name the topics with --topic`, group)
		}
		if err == nil {
			err = f.first.check(c, group, plan.Uncommitted, f.dryRun)
		}
		if err == nil && !f.dryRun {
			err = applyReset(c, cl, group, plan)
		}
		if err != nil {
			return err
		}
		if len(plan.Before) == 0 && plan.Members == 0 {
			warnf(c, `group %s had no committed offsets; if it is not new, check its name with "ottla group list"`,
				cell(group))
		}
		if plan.ServesLeases {
			warnf(c, "SQS workers or push use queue %s; after a reset they cannot finish the records that they hold",
				cell(group))
		}
		if len(plan.OutOfRange) > 0 {
			warnf(c, "the new offset is outside the log of %s", admin.Abbreviate(plan.OutOfRange))
		}
		err = f.out.print(c, resetTable(plan, f.out.json()))
		if !f.dryRun && !f.out.json() {
			if plan.Members > 0 || plan.NeverJoined {
				fmt.Fprintln(c.ErrOrStderr(), plan.Reach())
			}
			printUndo(c, "To undo the reset", group, plan)
		}
		return err
	})
}

func (f *resetFlags) plan(ctx context.Context, cl *kgo.Client, group string,
	exact kadm.Offsets) (groupadmin.ResetPlan, error) {
	if len(exact) > 0 {
		return groupadmin.PlanExactReset(ctx, cl, group, exact, f.first.position())
	}
	to := admin.Position{Text: f.where, Name: "--to"}
	return groupadmin.PlanReset(ctx, cl, group, f.topics, to, f.first.position())
}

func applyReset(c *cobra.Command, cl *kgo.Client, group string, plan groupadmin.ResetPlan) error {
	if err := confirmLoss(c, loss.ForecastReset(c.Context(), cl, plan)...); err != nil {
		return err
	}
	err := groupadmin.ApplyReset(c.Context(), cl, group, plan)
	if err != nil && groupadmin.MayHaveReset(err) {
		printUndo(c, "Some offsets may have changed. To put them back", group, plan)
	}
	return err
}

// uncommittedFlag says where a running group goes on in the partitions in which it has no valid offset.
type uncommittedFlag struct{ text string }

func (f *uncommittedFlag) flag(c *cobra.Command) {
	c.Flags().StringVar(&f.text, "uncommitted", "",
		"the `POSITION` for partitions in which a running group has no valid offset: start, end or @TIME")
}

func (f *uncommittedFlag) position() admin.Position {
	if f.text == "" {
		return groupadmin.LogStart
	}
	return admin.Position{Text: f.text, Name: "--uncommitted"}
}

// check refuses a plan that needs the flag. A dry run only says so.
func (f *uncommittedFlag) check(c *cobra.Command, group string, u groupadmin.Uncommitted, dryRun bool) error {
	if !u.IsInDoubt() {
		return nil
	}
	if f.text != "" {
		fmt.Fprintln(c.ErrOrStderr(), u.Outcome())
		return nil
	}
	err := fmt.Errorf("group %s has no valid offset in %s, so its members could skip records there when they "+
		"rejoin; nothing was changed. Add --uncommitted start if they read from the earliest offset. If they "+
		"began at the latest one, give the time when they were started, such as --uncommitted @2h",
		cell(group), u.Partitions())
	if dryRun {
		warnf(c, "%v", err)
		return nil
	}
	return err
}

func printUndo(c *cobra.Command, purpose, group string, plan groupadmin.ResetPlan) {
	fmt.Fprintf(c.ErrOrStderr(), "%s, run:\n%s\n", purpose, plan.UndoCommand(group, connectionFlags(c)...))
	if caveat := plan.UndoCaveat(); caveat != "" {
		fmt.Fprintln(c.ErrOrStderr(), caveat)
	}
}

func resetTable(plan groupadmin.ResetPlan, withMetadata bool) table {
	t := table{columns: []string{"topic", "partition", "before", "after"}}
	if withMetadata {
		t.columns = append(t.columns, "before metadata")
	}
	for _, o := range plan.After.Sorted() {
		b := plan.Previous(o.Topic, o.Partition)
		row := []any{o.Topic, o.Partition, knownIf(b.At >= 0, b.At), knownIf(o.At >= 0, o.At), b.Metadata}
		t.rows = append(t.rows, row[:len(t.columns)])
	}
	return t
}
