package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/clusteradmin"
	"ottla/protocol"
)

// changeReplication gives every partition of the topics factor replicas, and waits until they have
// them. No topics means all of them, including the internal ones.
func changeReplication(c *cobra.Command, cl *kgo.Client, topics []string, factor int) error {
	ctx := c.Context()
	change, err := clusteradmin.PlanReplicationChange(ctx, cl, topics, factor)
	if err != nil {
		return err
	}
	if len(change.Topics) == 0 {
		fmt.Fprintln(c.OutOrStdout(), "the cluster has no topics")
		return nil
	}
	for _, warning := range change.Warnings {
		warnf(c, "%s", warning)
	}
	if err := change.Start(ctx, cl); err != nil {
		return err
	}
	progress, stop := explainWaits(c, cl, c.ErrOrStderr(), protocol.WorkReassignment)
	err = change.Wait(ctx, cl, func(total, left int) {
		fmt.Fprintf(progress, "reassigning %s: %d left\n", count(int64(total), "partition"), left)
	})
	stop()
	if err != nil && ctx.Err() != nil {
		return interrupted(ctx, "the reassignment continues in the cluster; run the command again to wait for it")
	} else if err != nil {
		return err
	}
	for _, topic := range change.Topics {
		fmt.Fprintf(c.OutOrStdout(), "topic %s has replication factor %d\n", topic, factor)
	}
	return nil
}
