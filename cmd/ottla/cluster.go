package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/protocol"
)

func newCluster() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:     "cluster",
		Short:   "Inspect, balance, upgrade, recover or restore the cluster, and drain or remove nodes",
		Example: "  ottla cluster health\n  ottla cluster describe --brokers broker1:9092",
	}
	to.flag(c)
	c.AddCommand(
		newClusterDescribe(&to), newClusterHealth(&to), newClusterBalance(&to), newClusterDrain(&to),
		newClusterDecommission(&to), newClusterUnregister(&to), newClusterAddVoter(&to), newClusterRemoveVoter(&to),
		newClusterFinalize(&to), newClusterDismiss(&to), newClusterRecover(), newClusterRestore(),
	)
	return c
}

// nodeCommand completes c as a command whose only argument is a node id.
func nodeCommand(c *cobra.Command, to *connection, run func(context.Context, *kgo.Client, int32) error) *cobra.Command {
	c.Args = cobra.ExactArgs(1)
	c.RunE = func(c *cobra.Command, args []string) error {
		ids, err := distinctNodeIDs(args)
		if err != nil {
			return err
		}
		return to.use(c, func(cl *kgo.Client) error { return run(c.Context(), cl, ids[0]) })
	}
	return c
}

func distinctNodeIDs(args []string) (ids []int32, err error) {
	for _, arg := range args {
		id, err := strconv.ParseInt(arg, 10, 32)
		if err != nil || id < 0 {
			return nil, fmt.Errorf("invalid node id %q: expected a non-negative integer", arg)
		}
		if slices.Contains(ids, int32(id)) {
			return nil, fmt.Errorf("node %d is listed twice", id)
		}
		ids = append(ids, int32(id))
	}
	return ids, nil
}

func newClusterDescribe(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:     "describe",
		Short:   "Show the nodes, the metadata quorum and the feature levels",
		Example: "  ottla cluster describe\n  ottla cluster describe --output json",
		Args:    cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			outage := watchOf(c.Context()).watch.Survey()
			cluster, err := clusteradmin.DescribeCluster(c.Context(), cl, outage)
			if err != nil {
				return err
			}
			cluster.ReadMarks(c.Context(), cl)
			incomplete := admin.Cannot("describe the quorum", outage.Err(), "")
			if out.json() {
				return errors.Join(out.value(c, cluster), incomplete)
			}
			return errors.Join(printCluster(c, &out, cluster), incomplete)
		}),
	}
	out.flag(c)
	return c
}

func printCluster(c *cobra.Command, out *output, cluster *clusteradmin.Cluster) error {
	w := c.OutOrStdout()
	if cluster.Stale {
		fmt.Fprintf(w, "cluster %s, controller unknown\n\n", cluster.ID)
		return out.print(c, nodeTable(cluster.Nodes))
	}
	fmt.Fprintf(w, "cluster %s, controller %d\n\n", cluster.ID, cluster.Controller)
	if err := out.print(c, nodeTable(cluster.Nodes)); err != nil {
		return err
	}
	q := cluster.Quorum
	fmt.Fprintf(w, "\nquorum: leader %d in epoch %d, high watermark %d\n\n", q.Leader, q.Epoch, q.HighWatermark)
	if err := out.print(c, quorumTable(q)); err != nil {
		return err
	}
	if note := quorumNote(q); note != "" {
		fmt.Fprintf(w, "\n%s\n", note)
	}
	if len(cluster.Features) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	features := table{columns: []string{"feature", "level", "supported"}}
	for _, f := range cluster.Features {
		features.rows = append(features.rows, []any{f.Name, f.Level, fmt.Sprintf("%d to %d", f.Min, f.Max)})
	}
	return out.print(c, features)
}

func nodeTable(nodes []clusteradmin.Node) table {
	t := table{columns: []string{"node", "roles", "address", "rack", "state"}}
	for _, n := range nodes {
		var state any = "live"
		switch {
		case n.Fenced:
			state = "fenced"
		case n.SteppedAside != nil:
			state = "stepped aside: " + n.SteppedAside.Label()
		case n.NoAnswer:
			state = "no answer"
		case n.Roles == protocol.RoleController.String():
			state = nil // only brokers are fenced; the quorum table shows a controller's lag
		}
		t.rows = append(t.rows, []any{n.ID, n.Roles, cmp.Or(n.Address, "-"), optional(n.Rack), state})
	}
	return t
}

func quorumTable(q *clusteradmin.Quorum) table {
	t := table{columns: []string{"node", "role", "log end", "lag"}}
	add := func(role string, replicas []clusteradmin.QuorumReplica) {
		for _, r := range replicas {
			t.rows = append(t.rows, quorumRow(q, r, role))
		}
	}
	add("voter", q.Voters)
	add("learner", q.Observers)
	add("follower", q.Followers)
	return t
}

// quorumRow leaves unknown values nil, which a table prints as a dash.
func quorumRow(q *clusteradmin.Quorum, r clusteradmin.QuorumReplica, role string) []any {
	if r.ID == q.Leader {
		role = "leader"
	}
	var id, end, lag any = r.ID, r.LogEnd, max(0, q.HighWatermark-r.LogEnd)
	if r.ID < 0 {
		id, role = nil, role+", disk lost"
	}
	if r.LogEnd < 0 {
		end, lag = nil, nil
	}
	return []any{id, role, end, lag}
}

// quorumNote explains why a cluster of several controllers has a single voter, or is empty.
func quorumNote(q *clusteradmin.Quorum) string {
	switch voters, learners := len(q.Voters), len(q.Observers); {
	case voters == 1 && learners == 1:
		return "One voter on two nodes: with two voters, the failure of either would stop the quorum. " +
			"With a third node there are three voters."
	case voters == 1 && learners > 1:
		return "One voter: if it fails, metadata cannot change. " +
			"The learners become voters when two of them have caught up, unless ottla.quorum.voters is 1."
	}
	return ""
}
