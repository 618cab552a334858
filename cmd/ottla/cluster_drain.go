package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/protocol"
)

func newClusterDrain(to *connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "drain NODE-ID",
		Short: "Move all partition leaderships off a broker",
		Long: `Move all partition leaderships off a broker, for example before maintenance, and wait until
they have moved.

A drained broker keeps its replicas in sync but gets no new ones. It still leads partitions that
have no other in-sync replica. The drain lasts across restarts, until you end it with --end.`,
		Example: "  ottla cluster drain 3\n  ottla cluster drain --end 3",
	}
	end := c.Flags().Bool("end", false, "return the broker to service; also cancels a decommission")
	return nodeCommand(c, to, func(ctx context.Context, cl *kgo.Client, id int32) error {
		w, stop := explainWaits(c, cl, c.OutOrStdout(), protocol.WorkDrain)
		defer stop()
		if *end {
			wasOut, err := clusteradmin.IsOutOfService(ctx, cl, id)
			if err != nil {
				return err
			}
			// Also if it was not: the broker that has answered may not know of a recent drain.
			if err := clusteradmin.EndDrain(ctx, cl, id); err != nil {
				return err
			}
			if !wasOut {
				warnf(c, "node %d was neither drained nor being decommissioned", id)
			}
			fmt.Fprintf(w, "node %d is back in service\n", id)
			return nil
		}
		left := countdown{w: w, prefix: fmt.Sprintf("node %d still leads", id), noun: "partition"}
		drained, err := clusteradmin.Drain(ctx, cl, id, left.update)
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "node %d is drained; it keeps %s in sync\n", id, count(int64(drained.Replicas), "replica"))
		if led := drained.StillLed; len(led) > 0 {
			fmt.Fprintf(w, "it still leads %s with no other in-sync replica to take over: %s\n",
				count(int64(len(led)), "partition"), admin.Abbreviate(led))
		}
		return nil
	})
}

func newClusterDecommission(to *connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "decommission NODE-ID",
		Short: "Move all replicas off a broker and remove it from the cluster",
		Long: `Move all replicas off a broker and remove it from the cluster.

The controller reassigns the broker's replicas, a few at a time. The command then hands the node's
vote in the metadata quorum to another controller, tells you to stop the node, waits until it has
stopped, and unregisters it. The node may be dead already, or unregistered but still a replica.

While the replicas do not move, the command prints the reason.

If the command is interrupted the reassignments go on; run it again to finish.
"ottla cluster drain --end" cancels a decommission.`,
		Example: "  ottla cluster decommission 3",
	}
	return nodeCommand(c, to, func(ctx context.Context, cl *kgo.Client, id int32) error {
		w, stop := explainWaits(c, cl, c.OutOrStdout(), protocol.WorkDecommission)
		defer stop()
		left := countdown{w: w, prefix: fmt.Sprintf("node %d still holds", id), noun: "replica"}
		return clusteradmin.Decommission(ctx, cl, id, func(p clusteradmin.DecommissionProgress) {
			switch p.Step {
			case clusteradmin.MovingReplicas:
				left.update(p.Replicas)
			case clusteradmin.ReplicasMoved:
				fmt.Fprintf(w, "node %d holds no replicas\n", id)
			case clusteradmin.AwaitingOther:
				fmt.Fprintf(w, "waiting for node %d to stop: it is being decommissioned too, "+
					"and must not receive node %d's vote\n", p.Other, id)
			case clusteradmin.VoteRemoved:
				fmt.Fprintf(w, "node %d is no longer a voter\n", id)
			case clusteradmin.AwaitingShutdown:
				fmt.Fprintf(w, "node %d is ready to be removed: stop it now, and this command unregisters it\n", id)
			case clusteradmin.Unregistered:
				fmt.Fprintf(w, "node %d is no longer registered\n", id)
			}
		})
	})
}

// countdown prints a falling count whenever it changes, with an estimate of the time left.
type countdown struct {
	w            io.Writer
	prefix, noun string

	began       time.Time
	first, last int
}

func (d *countdown) update(left int) {
	if d.began.IsZero() {
		d.began, d.first = time.Now(), left
	} else if left == d.last {
		return
	}
	d.last = left
	line := d.prefix + " " + count(int64(left), d.noun)
	if done := d.first - left; done > 0 {
		estimate := time.Since(d.began) * time.Duration(left) / time.Duration(done)
		line += fmt.Sprintf(", about %s left", estimate.Round(time.Second))
	}
	fmt.Fprintln(d.w, line)
}
