package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/protocol"
)

// splitTransactions holds for every command that gives up the end of a log. None of them can name the transactions,
// because the lost records are the evidence.
const splitTransactions = "committed transactions may no longer be atomic. One that loses records or its commit\n" +
	"marker in a partition is incomplete or aborted there, and stays committed in the others"

func newTopicAcceptLoss(to *connection) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "accept-loss NAME",
		Short: "Bring partitions back whose only complete copy was on a lost disk",
		Long: `Go on without the only complete copy of a topic's partitions, which is in a log directory that its
broker no longer has. Each such partition continues from a replica that was out of sync if one is
live. A tiered partition also keeps the records that were uploaded, and a diskless one all but those
of the journal's last interval. Any other starts again empty, at offset 0. The lost disk is of no use
afterwards.

Without --yes the command lists what each partition would keep and lose, and changes nothing.`,
		Example:           "  ottla topic accept-loss orders\n  ottla topic accept-loss orders --yes",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := to.client(c.Context(), kgo.RequestTimeoutOverhead(admin.StorageCommandTimeout),
				kgo.MetadataMinAge(250*time.Millisecond)) // to find the new leaders soon
			if err != nil {
				return err
			}
			defer cl.Close()
			topic := args[0]
			lost, err := clusteradmin.PreviewLoss(c.Context(), cl, topic)
			switch {
			case err != nil:
				return admin.ToDescribe.Topic(topic).Cannot("examine topic", err, "")
			case len(lost) == 0:
				return fmt.Errorf("no partition of topic %s has lost its only complete copy on a live broker; "+
					"`ottla cluster health` says what other offline partitions wait for", topic)
			}
			var partitions []int32
			for _, l := range lost {
				partitions = append(partitions, l.Partition)
			}
			advice := backupAdvice(c.Context(), cl, topic) // moments after the election lack the records
			if !yes {
				printLosses(c.OutOrStdout(), lost, clusteradmin.Loss.Forecast)
				fmt.Fprint(c.OutOrStdout(), advice)
				return fmt.Errorf("nothing was changed: add --yes to accept this loss in partitions %v of topic %s "+
					"for good", partitions, topic)
			}
			elected, err := clusteradmin.AcceptLoss(c.Context(), cl, topic, partitions)
			lost = slices.DeleteFunc(lost, func(l clusteradmin.Loss) bool { return !slices.Contains(elected, l.Partition) })
			clusteradmin.AwaitOnline(c.Context(), cl, lost)
			printLosses(c.OutOrStdout(), lost, clusteradmin.Loss.Result)
			fmt.Fprint(c.OutOrStdout(), advice)
			return err
		},
	}
	c.Flags().BoolVar(&yes, "yes", false, "give up the records that only the lost disk had")
	return c
}

// printLosses describes the losses of one topic, and warns of split transactions if there are any losses.
func printLosses(w io.Writer, lost []clusteradmin.Loss, describe func(clusteradmin.Loss) string) {
	for _, l := range lost {
		fmt.Fprintln(w, describe(l))
	}
	if len(lost) > 0 && lost[0].Topic != protocol.CatalogTopic {
		fmt.Fprintf(w, "Warning: %s.\n", splitTransactions)
	}
}

// backupAdvice returns the lines that lead to an offline topic's records in the backup, or "" without a backup.
// An offline partition keeps its last position in the backup, so the newest moment has what it had before the loss.
func backupAdvice(ctx context.Context, cl *kgo.Client, topic string) string {
	if protocol.IsInternal(topic) {
		return ""
	}
	s, err := storageadmin.DescribeBackup(ctx, cl)
	at := "TIME_BEFORE_THE_LOSS"
	switch {
	case err != nil:
		return fmt.Sprintf("If the cluster has a backup, `ottla topic restore` may still have the records (%v).\n", err)
	case s.Window != nil && s.Window.Moments > 0:
		at = admin.FormatMoment(s.Window.Newest)
	case s.Window != nil || !s.Enabled:
		return ""
	}
	return fmt.Sprintf("The backup may still have the lost records:\n"+
		"  ottla topic restore %s\n", admin.ShellName(topic, "--as", topic+"-restored", "--at", at))
}
