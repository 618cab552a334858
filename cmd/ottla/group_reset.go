package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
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
	ctx := c.Context()
	cl, err := f.to.client(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	d, err := admin.DescribeGroup(ctx, cl, group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return cannot("describe group "+group, err, "")
	}
	if len(d.Members) > 0 {
		return fmt.Errorf("cannot reset the offsets of group %s: it has %s (state %s); stop its consumers first, "+
			"or they would overwrite the new offsets", group, count(int64(len(d.Members)), "active member"), d.State)
	}
	before, err := adm.FetchOffsets(ctx, group)
	if err == nil {
		err = before.Error()
	}
	if err != nil {
		return cannot("fetch the offsets of group "+group, err, "")
	}
	topics := f.topics
	if len(topics) == 0 {
		for topic := range before {
			topics = append(topics, topic)
		}
		slices.Sort(topics)
	}
	if len(topics) == 0 {
		return fmt.Errorf("group %s does not exist or has no committed offsets: check the name with "+
			`"ottla group list", or name the topics with --topic`, group)
	}
	after, err := f.targets(ctx, adm, topics)
	if err != nil {
		return err
	}
	if !f.dryRun {
		committed, err := adm.CommitOffsets(ctx, group, after)
		if err == nil {
			err = committed.Error()
		}
		if err != nil {
			return cannot("commit the offsets of group "+group, err, "")
		}
	}
	return f.out.print(c, resetTable(before, after))
}

// targets resolves --to for every partition of the topics, between its start and its end.
func (f *resetFlags) targets(ctx context.Context, adm *kadm.Client, topics []string) (kadm.Offsets, error) {
	after := kadm.Offsets{}
	for _, topic := range topics {
		place := consumeFlags{offset: f.where}
		spans, err := place.spans(ctx, adm, topic)
		if err != nil {
			return nil, errors.New(strings.ReplaceAll(err.Error(), "--offset", "--to"))
		}
		for partition, s := range spans {
			after.Add(kadm.Offset{Topic: topic, Partition: partition, At: s.next, LeaderEpoch: -1})
		}
	}
	return after, nil
}

func resetTable(before kadm.OffsetResponses, after kadm.Offsets) table {
	t := table{columns: []string{"topic", "partition", "before", "after"}}
	for _, o := range after.Sorted() {
		var was any
		if b, ok := before.Lookup(o.Topic, o.Partition); ok && b.At >= 0 {
			was = b.At
		}
		t.rows = append(t.rows, []any{o.Topic, o.Partition, was, o.At})
	}
	return t
}
