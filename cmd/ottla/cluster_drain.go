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
		Use:   "decommission NODE-ID...",
		Short: "Move all replicas off a broker and remove it from the cluster",
		Long: `Move all replicas off a broker and remove it from the cluster.

The controller reassigns the broker's replicas, a few at a time. The command then hands the node's
vote in the metadata quorum to another controller, tells you to stop the node, waits until it has
stopped, and unregisters it. The node may be dead already, or unregistered but still a replica.

Several nodes are checked together before anything changes, and no replica or vote moves from one
of them to another.

While the replicas do not move, the command prints the reason.

If the command is interrupted the reassignments go on; run it again to finish.
"ottla cluster drain --end" cancels a decommission.`,
		Example: "  ottla cluster decommission 3\n  ottla cluster decommission --no-wait-for-stop 4 5",
		Args:    cobra.MinimumNArgs(1),
	}
	noWait := c.Flags().Bool("no-wait-for-stop", false,
		"exit once the nodes can be stopped; run the command again afterwards to unregister them")
	c.RunE = func(c *cobra.Command, args []string) error {
		ids, err := distinctNodeIDs(args)
		if err != nil {
			return err
		}
		return to.use(c, func(cl *kgo.Client) error {
			w, stop := explainWaits(c, cl, c.OutOrStdout(), protocol.WorkDecommission)
			defer stop()
			removal := clusteradmin.Removal{Nodes: ids, NoWaitForStop: *noWait, Progress: printDecommission(w, *noWait)}
			return removal.Run(c.Context(), cl)
		})
	}
	return c
}

func printDecommission(w io.Writer, noWait bool) func(clusteradmin.DecommissionProgress) {
	afterStop := "this command unregisters it"
	if noWait {
		afterStop = "run this command again to unregister it"
	}
	var left *countdown
	return func(p clusteradmin.DecommissionProgress) {
		switch p.Step {
		case clusteradmin.MovingReplicas:
			if left == nil {
				left = &countdown{w: w, prefix: fmt.Sprintf("node %d still holds", p.Node), noun: "replica"}
			}
			left.update(p.Replicas)
		case clusteradmin.ReplicasMoved:
			left = nil
			fmt.Fprintf(w, "node %d holds no replicas\n", p.Node)
		case clusteradmin.VoteRemoved:
			fmt.Fprintf(w, "node %d is no longer a voter\n", p.Node)
		case clusteradmin.AwaitingShutdown:
			fmt.Fprintf(w, "node %d is ready to be removed: stop it now, and %s\n", p.Node, afterStop)
		case clusteradmin.Unregistered:
			fmt.Fprintf(w, "node %d is no longer registered\n", p.Node)
		}
	}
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
