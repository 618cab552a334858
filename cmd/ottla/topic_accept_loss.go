package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"ottla/internal/admin"
)

func newTopicAcceptLoss(to *connection) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "accept-loss NAME",
		Short: "Bring partitions back whose only complete copy was on a lost disk",
		Long: `Give up the records of a topic's partitions whose only complete copy is in a log directory that
its broker no longer has. Each such partition continues from a replica that was out of sync if one
is live, and otherwise starts again empty, at offset 0. The lost disk is of no use afterwards.

Without --yes the command lists the partitions and changes nothing.`,
		Example:           "  ottla topic accept-loss orders\n  ottla topic accept-loss orders --yes",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := to.client(c.Context())
			if err != nil {
				return err
			}
			defer cl.Close()
			topic := args[0]
			lost, err := admin.LostPartitions(c.Context(), cl, topic)
			switch {
			case err != nil:
				return cannot("examine topic "+topic, err, "")
			case len(lost) == 0:
				return fmt.Errorf("no partition of topic %s has lost its only complete copy on a live broker; "+
					"`ottla cluster health` says what other offline partitions wait for", topic)
			case !yes:
				return fmt.Errorf("nothing was changed: add --yes to give up the records of partitions %v of topic %s "+
					"for good", lost, topic)
			}
			elected, err := admin.AcceptLoss(c.Context(), cl, topic, lost)
			for _, p := range elected {
				fmt.Fprintf(c.OutOrStdout(), "%s-%d is online again, without the records of the lost disk\n", topic, p)
			}
			return err
		},
	}
	c.Flags().BoolVar(&yes, "yes", false, "give up the records")
	return c
}
