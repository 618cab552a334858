package main

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"ottla/controller/membership"
	"ottla/controller/recovery"
	"ottla/internal/admin"
	"ottla/log/vfs"
)

const recoverHelp = `Make a stopped controller the only voter of a new metadata quorum, when a majority of the voters
is lost for good. If the lost nodes can still be started on their data, start them instead.

The command lists what may be lost and asks before it changes anything. The node then leads every
partition that it had in sync; the others stay offline. The cluster gets a new id, and nodes of
the old cluster stop when they meet it, unless their quorum is serving clients. The command
refuses while it can reach a working quorum. If it is interrupted, run it again.

Recover one node only. If several controllers have survived, --dry-run on each shows which has the
newest metadata. Every other survivor, including a broker-only node, joins the recovered cluster
with its partitions after this command has been run on it with --join and --cluster-id.`

type recoverFlags struct {
	data            []string
	join, clusterID string
	dryRun, yes     bool
	force           bool
	out             output
}

func newClusterRecover() *cobra.Command {
	var f recoverFlags
	c := &cobra.Command{
		Use:   "recover --data DIR",
		Short: "Make a stopped survivor the only voter of a new quorum, after a majority of voters is lost",
		Long:  recoverHelp,
		Example: "  ottla cluster recover --data /var/lib/ottla --dry-run\n" +
			"  ottla cluster recover --data /var/lib/ottla\n" +
			"  ottla cluster recover --data /var/lib/ottla --join node1:9092 --cluster-id AWx0Tq3pAAAEHZ1cQ0v2Kg",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	c.Flags().StringSliceVar(&f.data, "data", nil,
		"the node's data directory, or all of log.dirs in their order, as `DIR[,...]`; required")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "list what may be lost, and change nothing")
	c.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	c.Flags().BoolVar(&f.force, "force", false, "recover although the quorum does not seem to be lost")
	c.Flags().StringVar(&f.join, "join", "",
		"prepare this node to join the recovered cluster that runs at `HOST:PORT`, instead of recovering it")
	c.Flags().StringVar(&f.clusterID, "cluster-id", "", "with --join: the `ID` of the recovered cluster")
	f.out.flag(c)
	return c
}

func (f *recoverFlags) check(c *cobra.Command) error {
	switch {
	case len(f.data) == 0:
		return usageErrorf(c, "--data is required: name the data directory of a stopped node")
	case (f.join == "") != (f.clusterID == ""):
		return usageErrorf(c, "--join and --cluster-id go together")
	case f.out.json() && !f.dryRun && !f.yes:
		return usageErrorf(c, "--output json cannot ask for confirmation: add --dry-run or --yes")
	case f.join == "":
		return nil
	}
	if _, _, err := membership.SplitAddress(f.join); err != nil || strings.ContainsAny(f.join, " \t\n,") {
		return usageErrorf(c, "invalid --join %q: expected one HOST:PORT", f.join)
	}
	return nil
}

func (f *recoverFlags) run(c *cobra.Command) (err error) {
	if err := f.check(c); err != nil {
		return err
	}
	o := recovery.Options{
		FS: vfs.OS{}, Confirm: func(r *recovery.Report) (bool, error) { return f.confirm(c, r) },
		Dial: new(net.Dialer).DialContext, Force: f.force || f.dryRun,
		Logger: slog.New(slog.NewTextHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	for _, dir := range f.data {
		if dir, err = filepath.Abs(dir); err != nil {
			return err
		}
		o.Dirs = append(o.Dirs, filepath.ToSlash(dir))
	}
	var report *recovery.Report
	if f.join == "" {
		report, err = recovery.Recover(o)
	} else {
		report, err = recovery.Rejoin(o, f.clusterID, f.join)
	}
	switch {
	case err != nil:
		return fmt.Errorf("cannot recover: %w", err)
	case f.out.json():
		return f.out.value(c, report)
	}
	printRecoveryResult(c.OutOrStdout(), report)
	return nil
}

func (f *recoverFlags) confirm(c *cobra.Command, r *recovery.Report) (bool, error) {
	if !f.out.json() {
		if err := printRecoveryPlan(c, &f.out, r); err != nil {
			return false, err
		}
	} else if r.Action == recovery.ActionRecover {
		printRecoveryLosses(c.ErrOrStderr(), r)
	}
	if f.dryRun || f.yes {
		return !f.dryRun, nil
	}
	err := askForYes(c, c.OutOrStdout(), "\nThis cannot be undone. Type yes to go on: ")
	return err == nil, err
}

// partitionRisks gives the columns "this node" and "after the recovery" for each state.
var partitionRisks = map[recovery.State][2]string{
	recovery.WasInSync:   {"in sync until an unconfirmed change", "served; its newest records may be lost"},
	recovery.OutOfSync:   {"replica not in sync", "offline"},
	recovery.Unavailable: {"files missing, or in a directory not given", "offline"},
	recovery.NoReplica:   {"no replica here", "offline"},
}

const recoveryWithTrash = `- Restores from the trash. This node has %s there, which may have been in use again: %s.
  The cluster holds the trash until you dismiss the notice in "ottla cluster health". Before that, check
  "ottla trash list", and restore what you need. The partition counts leave out the trash.
`

const recoveryWithStore = `
Tiered and diskless topics get back what the object store has, once they and __ottla_objects have leaders.
Unless the store's journal is lost, that includes such topics and partitions that this node does not know.
If the old cluster had deleted a topic and created a tiered one of that name, the new one replaces it.
If the journal and objects are both lost, the loss of the newest objects can go unnoticed, and compacted
topics can get old values of deleted keys back. After the start, "ottla cluster health" reports a damaged
journal, and names the topics, ACLs and credentials that the journal knows to be outdated. That needs
level 8 of ottla.metadata, which an upgrade reaches only when it is finalized.
`

const recoveryWithoutStore = `- Tiered and diskless topics, if the cluster began to use an object store after that offset. In that case
  run "ottla cluster restore" instead.
`

func printRecoveryPlan(c *cobra.Command, out *output, r *recovery.Report) error {
	w := c.OutOrStdout()
	switch r.Action {
	case recovery.ActionFinish:
		fmt.Fprintf(w, "Node %d is part-way into the recovered cluster %s; this completes it.\n", r.Node, r.ClusterID)
		return nil
	case recovery.ActionRejoin:
		printRejoinPlan(w, r)
		return nil
	}
	fmt.Fprintf(w, "Node %d of cluster %s becomes the only voter of a new quorum.\n", r.Node, r.OldClusterID)
	for _, n := range r.LostNodes {
		fmt.Fprintf(w, "Node %d (%s) is unregistered.\n", n.ID, n.Address)
		if n.Listening {
			fmt.Fprintln(w, "  Warning: its address accepts connections. If the node is running, stop it.")
		}
	}
	if r.Objection != "" {
		fmt.Fprintf(w, "\nWarning: %s. This recovery needs --force.\n", r.Objection)
	}
	printRecoveryLosses(w, r)
	if len(r.AtRisk) == 0 {
		return nil
	}
	t := table{columns: []string{"partition", "this node", "after the recovery", "in sync on"}}
	for _, p := range r.AtRisk {
		others := knownIf(len(p.InSyncOn) > 0, strings.Trim(fmt.Sprint(p.InSyncOn), "[]"))
		risk := partitionRisks[p.State]
		t.rows = append(t.rows, []any{fmt.Sprintf("%s-%d", p.Topic, p.Partition), risk[0], risk[1], others})
	}
	fmt.Fprintln(w)
	return out.print(c, t)
}

func printRecoveryLosses(w io.Writer, r *recovery.Report) {
	fmt.Fprintf(w, `
What may be lost:
- Metadata changes after term %d, offset %d, where this node's log ends: topics, partitions, configs
  and ACLs. Entries that are kept although they may not have been committed: %d.
- Deletions and revocations after that offset: deleted topics come back, and revoked ACLs, deleted users
  and old passwords work again. Repeat those changes before you let clients in.
- Records that other nodes acknowledged while this node was down or cut off from them.
- Of %s, this node serves %d; %d stay offline.
`, r.MetadataTerm, r.MetadataOffset, r.Unconfirmed, count(int64(r.Partitions), "partition"), r.Served,
		r.Partitions-r.Served)
	if len(r.Trash) > 0 {
		fmt.Fprintf(w, recoveryWithTrash, count(int64(len(r.Trash)), "topic"), admin.Abbreviate(r.Trash))
	}
	if r.UsesStore {
		fmt.Fprint(w, recoveryWithStore)
	} else {
		fmt.Fprint(w, recoveryWithoutStore)
	}
	fmt.Fprintf(w, "\nWarning: %s.\n", splitTransactions)
}

func printRejoinPlan(w io.Writer, r *recovery.Report) {
	fmt.Fprintf(w, `Node %d joins the recovered cluster %s with its partitions, and drops its own metadata.

What may be lost:
- In partitions that the recovered cluster serves, records that only this node has are truncated.
- Partitions that the recovered cluster does not know, or has moved to other nodes, are deleted here.
- Neither is kept anywhere. If they may matter, copy this node's data directory first.
`, r.Node, r.ClusterID)
	if r.Ahead > 0 {
		fmt.Fprintf(w, "- This node's metadata goes on for %s after the recovered node's, so it may well have\n"+
			"  such records.\n", count(int64(r.Ahead), "change"))
	}
}

func printRecoveryResult(w io.Writer, r *recovery.Report) {
	switch {
	case r.Action == recovery.ActionNone:
		fmt.Fprintf(w, "Nothing to do: node %d needs no recovery to run in cluster %s. Start it with `ottla serve`.\n",
			r.Node, r.ClusterID)
	case !r.Done:
		fmt.Fprintln(w, "\nDry run: nothing was changed.")
	case r.Action == recovery.ActionRejoin:
		fmt.Fprintln(w, "\nDone. Start the node with `ottla serve`, as before.")
	default:
		fmt.Fprintf(w, `
Recovered. The cluster's new id is %s. Next:
1. Start this node with `+"`ottla serve`"+`, as before.
2. On each other node that still has its data, while it is stopped, run
     ottla cluster recover --data DIR --join THIS-HOST:PORT --cluster-id %[1]s
   and start it. Offline partitions return with a node that had them in sync.
3. Start empty nodes with --join in place of the lost ones. They are filled automatically; until
   then, writes are acknowledged with fewer copies than min.insync.replicas.
4. Run `+"`ottla cluster health`"+`. To serve an offline partition from a replica that is not in sync, and
   lose what it lacks, set unclean.leader.election.enable=true on its topic.
`, r.ClusterID)
	}
}
