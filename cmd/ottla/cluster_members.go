package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/clusteradmin"
)

// membershipCommand completes c as a command that makes one change to a node and prints the result.
func membershipCommand(c *cobra.Command, to *connection, change func(context.Context, kmsg.Requestor, int32) error,
	result string) *cobra.Command {
	return nodeCommand(c, to, func(ctx context.Context, cl *kgo.Client, id int32) error {
		if err := change(ctx, cl, id); err != nil {
			return err
		}
		fmt.Fprintf(c.OutOrStdout(), "node %d %s\n", id, result)
		return nil
	})
}

func newClusterUnregister(to *connection) *cobra.Command {
	return membershipCommand(&cobra.Command{
		Use:   "unregister NODE-ID",
		Short: "Remove the registration of a node that will not return",
		Long: `Remove the registration of a node that will not return. Stop the node first.

Its replicas stay assigned to it; "ottla cluster decommission" moves them and then unregisters
the node. A voter is refused: run "ottla cluster remove-voter" first. A node that is started again
on its data directory registers again.`,
		Example: "  ottla cluster unregister 4",
	}, to, clusteradmin.Unregister, "is no longer registered")
}

func newClusterAddVoter(to *connection) *cobra.Command {
	return membershipCommand(&cobra.Command{
		Use:   "add-voter NODE-ID",
		Short: "Make a controller a voter of the metadata quorum",
		Long: `Make a controller a voter of the metadata quorum.

Controllers become voters automatically, up to ottla.quorum.voters, so this is rarely needed. The
number of voters stays odd: the node replaces a lost voter, or is added together with another
controller.`,
		Example: "  ottla cluster add-voter 4",
	}, to, clusteradmin.AddVoter, "is a voter")
}

func newClusterRemoveVoter(to *connection) *cobra.Command {
	return membershipCommand(&cobra.Command{
		Use:   "remove-voter NODE-ID",
		Short: "Hand a node's vote in the metadata quorum to another controller",
		Long: `Hand a node's vote in the metadata quorum to another controller that has caught up. The node
keeps following the metadata log without a vote.

To have fewer voters instead, set ottla.quorum.voters with "ottla config set cluster".`,
		Example: "  ottla cluster remove-voter 3",
	}, to, clusteradmin.RemoveVoter, "is no longer a voter")
}
