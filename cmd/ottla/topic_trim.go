package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/phrase"
	"ottla/protocol"
)

type trimOptions struct {
	offset      string // pflag would read the zero-padded offset of a file's name as octal
	time        string
	all, dryRun bool
	acceptLoss  bool
	partitions  []int32
	tables      tableGuard
	out         output
}

func newTopicTrim(to *connection) *cobra.Command {
	var o trimOptions
	c := &cobra.Command{
		Use:   "trim NAME",
		Short: "Delete the oldest records of a topic, or all of them",
		Long: `Delete the records before an offset or a time, or all records, by moving the start offset of each
partition. Only a backup can bring them back; --dry-run shows what would be deleted.

The topic, its configs and the offsets of its groups stay. Its Iceberg table keeps its rows, and
first gets the records that it lacks.

Three cases need --accept-loss: a compacted topic, which loses each key that has no later record, a
tiered partition that is unavailable because of a missing or corrupt object, and records of such an
object that may still have a copy, such as on a broker that is down.`,
		Example: `  ottla topic trim orders --all --dry-run
  ottla topic trim orders --before-offset 1500 --partition 0,2
  ottla topic trim orders --before-time 2026-01-02T15:04:05Z`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE:              func(c *cobra.Command, args []string) error { return o.run(c, to, args[0]) },
	}
	c.Flags().StringVar(&o.offset, "before-offset", "", "delete the records before this `OFFSET`")
	c.Flags().StringVar(&o.time, "before-time", "",
		"delete the records before this `TIME`: "+phrase.TimeForms)
	c.Flags().BoolVar(&o.all, "all", false, "delete all records")
	c.Flags().Int32SliceVarP(&o.partitions, "partition", "p", nil, "trim only these `PARTITIONS` (default: all)")
	c.Flags().BoolVar(&o.dryRun, "dry-run", false, "show what would be deleted, and change nothing")
	c.Flags().BoolVar(&o.acceptLoss, "accept-loss", false,
		"also trim a compacted topic, an unavailable tiered partition, or records that can still be saved")
	o.tables.flag(c)
	o.out.flag(c)
	return withYes(c)
}

// position returns the first record to keep.
func (o *trimOptions) position(c *cobra.Command) (admin.Position, error) {
	var chosen []admin.Position
	if o.all {
		chosen = append(chosen, admin.Position{Text: "end"})
	}
	if c.Flags().Changed("before-offset") {
		if _, err := strconv.ParseUint(o.offset, 10, 63); err != nil {
			return admin.Position{}, fmt.Errorf("invalid --before-offset %q: use a number that is not negative", o.offset)
		}
		chosen = append(chosen, admin.Position{Text: o.offset, Name: "--before-offset"})
	}
	if c.Flags().Changed("before-time") {
		if _, err := phrase.ParseTime(o.time, time.Now()); err != nil {
			return admin.Position{}, fmt.Errorf("invalid --before-time %q: %w", o.time, err)
		}
		text := "@" + strings.TrimPrefix(o.time, "@")
		chosen = append(chosen, admin.Position{Text: text, Name: "--before-time"})
	}
	if len(chosen) != 1 {
		return admin.Position{}, errors.New("give exactly one of --before-offset, --before-time and --all")
	}
	return chosen[0], nil
}

func (o *trimOptions) run(c *cobra.Command, to *connection, topic string) error {
	before, err := o.position(c)
	if err != nil {
		return usageErrorf(c, "%w", err)
	}
	cl, err := to.client(c.Context())
	if err != nil {
		return err
	}
	defer cl.Close()
	trims, err := storageadmin.PlanTrim(c.Context(), cl, topic, o.partitions, before)
	loss, lossy := errors.AsType[*storageadmin.TrimLoss](err)
	switch {
	case lossy && o.acceptLoss:
		trims = loss.Plan
	case lossy:
		return fmt.Errorf("nothing was deleted: %w; add --accept-loss to give them up", err)
	case err != nil:
		return err
	}
	if o.dryRun {
		fmt.Fprintln(c.ErrOrStderr(), "dry run: nothing is deleted")
	} else if err = confirmTrim(c, topic, trims); err != nil {
		return err
	} else if err = o.tables.check(c, cl, topic); err != nil {
		return err
	} else {
		overrides := protocol.DeleteOverrides{AcceptLoss: lossy, SkipTable: o.tables.force}
		trims, err = storageadmin.Trim(c.Context(), cl, topic, trims, overrides)
		if len(trims) == 0 {
			return err
		}
	}
	o.tables.remark(c, topic)
	rows := table{columns: []string{"topic", "partition", "start", "end", "deleted"}}
	for _, p := range trims {
		rows.rows = append(rows.rows, []any{topic, p.Partition, p.NewStart, p.End, p.Deleted()})
	}
	return errors.Join(err, o.out.print(c, rows))
}

func confirmTrim(c *cobra.Command, topic string, plan []storageadmin.PartitionTrim) error {
	var deleted, kept int64
	for _, p := range plan {
		deleted += p.Deleted()
		kept += p.Kept()
	}
	if deleted == 0 {
		return nil
	}
	return confirmLoss(c, fmt.Sprintf("the trim deletes up to %d of %s in %s of topic %s",
		deleted, count(deleted+kept, "record"), count(int64(len(plan)), "partition"), topic))
}
