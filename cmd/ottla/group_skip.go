package main

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/protocol"
)

// skipFlags names the record to skip.
type skipFlags struct {
	to           *connection
	partition    protocol.TopicPartition
	offset, from int64
	dryRun       bool
	out          output
	first        uncommittedFlag
}

func newGroupSkip(to *connection) *cobra.Command {
	f := skipFlags{to: to}
	c := &cobra.Command{
		Use:   "skip NAME",
		Short: "Move a group past one record on which its consumers fail",
		Long: `Move a group past one record, while its consumers run. They rejoin the group, and go on after
the record. Take its topic, partition and offset from the consumer's log, because a broker cannot
know on which record a consumer fails. A second run skips no further record.

If the group has not committed the records before that one, the command refuses, unless --from says
that they may be skipped too. It prints the record, and to standard error the command that undoes
the skip, except with --output json.`,
		Example: `  ottla group skip billing --topic orders --partition 3 --offset 41
  ottla group skip billing --topic orders --partition 3 --offset 41 --from 30`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeGroups,
		RunE:              f.run,
	}
	c.Flags().StringVarP(&f.partition.Topic, "topic", "t", "", "the record's `TOPIC`")
	c.Flags().Int32VarP(&f.partition.Partition, "partition", "p", 0, "the record's `PARTITION`")
	c.Flags().Int64Var(&f.offset, "offset", 0, "the record's `OFFSET`")
	c.Flags().Int64Var(&f.from, "from", 0, "also skip the records from this `OFFSET` up to that record")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the record without skipping it")
	f.first.flag(c)
	f.out.flag(c)
	return c
}

func (f *skipFlags) run(c *cobra.Command, args []string) error {
	for _, name := range []string{"topic", "partition", "offset"} {
		if !c.Flags().Changed(name) {
			return usageErrorf(c, `missing flag --%s: name the record with --topic, --partition and --offset; `+
				`"ottla group explain" shows where a group is stuck`, name)
		}
	}
	if !c.Flags().Changed("from") {
		f.from = f.offset
	}
	switch {
	case f.partition.Partition < 0 || f.offset < 0 || f.from < 0:
		return usageErrorf(c, "--partition, --offset and --from cannot be negative")
	case f.from > f.offset:
		return usageErrorf(c, "--from %d is after --offset %d", f.from, f.offset)
	}
	return f.to.use(c, func(cl *kgo.Client) error { return f.skip(c, cl, args[0]) })
}

func (f *skipFlags) skip(c *cobra.Command, cl *kgo.Client, group string) error {
	plan, err := groupadmin.PlanSkip(c.Context(), cl, group, f.partition, f.offset, f.first.position())
	if err != nil {
		return err
	}
	if plan.First < f.from {
		return fmt.Errorf("group %s has not committed %s, and would skip them too; nothing was skipped. If its "+
			"consumer has processed them, as one does that commits after each poll, add --from %d",
			cell(group), plan.Preceding(), plan.First)
	}
	if err := f.first.check(c, group, plan.Uncommitted, f.dryRun); err != nil {
		return err
	}
	if !f.dryRun {
		err = groupadmin.ApplySkip(c.Context(), cl, group, plan)
	}
	if err != nil {
		if groupadmin.MayHaveReset(err) {
			printUndo(c, "The record may have been skipped. To put the offset back", group, plan.ResetPlan)
		}
		return err
	}
	t := resetTable(plan.ResetPlan, f.out.json())
	if f.out.json() {
		t.columns, t.rows[0] = append(t.columns, "record"), append(t.rows[0], plan.DescribeRecord())
		return f.out.print(c, t)
	}
	_, err = fmt.Fprintln(c.OutOrStdout(), f.summary(plan))
	err = errors.Join(err, f.out.print(c, t))
	if f.dryRun {
		fmt.Fprintln(c.ErrOrStderr(), groupadmin.StuckCaution+"\nTo skip it, run the command without --dry-run.")
		return err
	}
	fmt.Fprintln(c.ErrOrStderr(), plan.Reach())
	if !plan.OnlyRejoins() {
		printUndo(c, "To undo the skip", group, plan.ResetPlan)
	}
	return err
}

func (f *skipFlags) summary(plan groupadmin.SkipPlan) string {
	verb := "Skipped"
	switch {
	case plan.OnlyRejoins():
		verb = "Nothing more to skip. The group has already committed"
	case f.dryRun:
		verb = "Would skip"
	}
	if preceding := plan.Preceding(); preceding != "" {
		verb += " " + preceding + ", and"
	}
	return verb + " the record at " + plan.DescribeRecord() + "."
}

// maxStuckShown bounds the stuck partitions that get a command, because each costs a fetch.
const maxStuckShown = 10

// addSkipCommands proposes dry runs, because a broker cannot know on which record a consumer fails. Skipping a good one
// can even get the consumer going, and so hide the loss.
func addSkipCommands(c *cobra.Command, cl *kgo.Client, r *groupadmin.GroupReport) {
	for n, p := range r.Stuck[:min(len(r.Stuck), maxStuckShown)] {
		tp := protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		offset := groupadmin.NextRecord(c.Context(), cl, tp, p.Offset, p.Offset+p.Lag)
		record := fmt.Sprintf("--topic=%s --partition=%d --offset=%d --dry-run",
			admin.ShellQuote(p.Topic), p.Partition, offset)
		flags := append([]string{record}, connectionFlags(c)...)
		r.Stuck[n].Command = "ottla group skip " + admin.ShellName(r.Group, flags...)
	}
}

// writeStuck writes the paragraphs of `ottla group explain` about stuck partitions.
func writeStuck(w io.Writer, stuck []groupadmin.StuckPartition, now time.Time) {
	for _, p := range stuck[:min(len(stuck), maxStuckShown)] {
		fmt.Fprintf(w, "\nPartition %s is stuck at offset %d since %s, with a lag of %s.\n",
			admin.PartitionName(p.Topic, p.Partition), p.Offset, pastTime(p.Since, now), count(p.Lag, "record"))
		fmt.Fprintf(w, "To see the record there before you skip it, run:\n  %s\n", p.Command)
	}
	if more := len(stuck) - maxStuckShown; more > 0 {
		fmt.Fprintf(w, "\n--output json lists %s.\n", count(int64(more), "more stuck partition"))
	}
}
