package main

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/health"
	"ottla/internal/meta/topicrestore"
)

func newTopicRestore(to *connection) *cobra.Command {
	var at, as string
	var out output
	c := &cobra.Command{
		Use:   "restore NAME",
		Short: "Restore a topic from the backup, as a new topic",
		Long: `Create a topic with the records, offsets and configs that NAME had at a moment of the backup. NAME may
have been deleted since. If it still exists, it stays as it is, and the copy needs --as.

The copy serves no client until it is complete. It has no limit of retention, so that old records do
not expire at once. The command lists each config that it has changed.

The brokers do the work. If you interrupt the command, the restore goes on, and repeating the command
waits for it again. Deleting the new topic cancels the restore.`,
		Example: `  ottla topic restore orders --as orders-before --at 90m
  ottla topic restore orders --at 2026-01-02T15:04:05Z`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: func(c *cobra.Command, args []string) (err error) {
			req := topicrestore.Request{Topic: args[0], As: cmp.Or(as, args[0])}
			if c.Flags().Changed("at") {
				if req.At, err = admin.ParseMoment(at, time.Now()); err != nil {
					return usageErrorf(c, "%w", err)
				}
			}
			run := func(cl *kgo.Client) error { return restoreTopic(c, cl, req, &out) }
			return to.use(c, run, kgo.RequestTimeoutOverhead(admin.StorageCommandTimeout))
		},
	}
	c.Flags().StringVar(&at, "at", "",
		"take the last moment at or before `TIME`: "+admin.MomentForms+" (default: the last with the topic)")
	c.Flags().StringVar(&as, "as", "", "the `NAME` of the new topic (default: the old name)")
	out.flag(c)
	return c
}

func restoreTopic(c *cobra.Command, cl *kgo.Client, req topicrestore.Request, out *output) error {
	state, err := storageadmin.BeginTopicRestore(c.Context(), cl, req)
	if err != nil {
		return fmt.Errorf("cannot restore topic %s: %w", req.Topic, err)
	}
	moment := admin.FormatMoment(state.Origin.Time)
	action := "restoring"
	switch {
	case state.Begun:
	case state.Finished:
		action = "nothing to do: an earlier command has restored"
	default:
		action = "still restoring"
	}
	fmt.Fprintf(c.ErrOrStderr(), "%s topic %s as %s from the moment %s\n", action, req.Topic, req.As, moment)
	for _, change := range state.Origin.Changes {
		fmt.Fprintln(c.ErrOrStderr(), "note:", change)
	}
	req.ID, req.At = state.ID, state.Origin.Time
	if err := awaitTopicRestore(c, cl, req); err != nil {
		return err
	}
	return out.print(c, table{
		columns: []string{"topic", "restored from", "moment"}, rows: [][]any{{req.As, req.Topic, moment}},
	})
}

func awaitTopicRestore(c *cobra.Command, cl *kgo.Client, req topicrestore.Request) error {
	const interval = 5 * time.Second
	watchOf(c.Context()).persist()
	var shown topicrestore.Progress
	shownAt := time.Now()
	err := storageadmin.AwaitTopicRestore(c.Context(), cl, req, func(p topicrestore.Progress) {
		if p != shown && time.Since(shownAt) >= interval {
			shown, shownAt = p, time.Now()
			fmt.Fprintln(c.ErrOrStderr(), health.DescribeRestoreProgress(p))
		}
	})
	if err != nil && c.Context().Err() != nil {
		return &interruptedError{fmt.Sprintf("the restore goes on. `ottla topic restore %s --as %s --at %s` waits for "+
			"it, and `ottla topic delete %[2]s` cancels it", req.Topic, req.As, admin.FormatMoment(req.At))}
	}
	return err
}
