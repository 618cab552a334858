package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/admin"
	"ottla/internal/base/limits"
	"ottla/internal/base/phrase"
	"ottla/internal/storage"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/restore"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

const restoreHelp = `Build the data directory of one node from the object store of a cluster whose disks are lost.
The node gets the topics, configs, users, ACLs, quotas, and the positions of groups and queues.
It is both a broker and a controller. The records of tiered topics stay in the store.

If the backup was on, the node gets all topics as of one consistent moment: the newest, or that of
--at. After a wrong guess, stop the new cluster and restore another moment into another directory.
"ottla backup list --from URL" shows the lines of history that restores have made.
Otherwise the command restores the journal: tiered topics have what was uploaded, diskless topics all
but the last journal interval, and other topics are empty. If the backup lags, choose with --source.

The new cluster has a new id, and takes the store over. The command refuses while the old cluster
is writing to it, or if part of its journal or an object with records is missing. A store inside
the old data directory must be moved out of it first, for example to DIR/ottla.objects of --data.

The old brokers' static retention becomes cluster-wide configs, where it kept more than the defaults.
The node does not start with other settings that keep less, or admit more, than theirs.
If the command is interrupted, run it again.

With --drill, the command restores a moment of the backup into a throw-away node, while the cluster
goes on. Neither the command nor the node writes to the store, so read-only credentials will do.

The store's endpoint and credentials come from --config and the environment, as for ottla serve.
Users, access keys, tokens and password configs are encrypted, and need the old cluster's secret.`

var errOneRole = errors.New("process.roles names one role, but the restored node is both the first broker and " +
	"the first controller. Use a broker's settings with process.roles=broker,controller, a controller listener, " +
	"and no controller.quorum.voters. Nodes with one role can join it")

type restoreFlags struct {
	from, data string
	at, source string
	serve      serveFlags // reads --config and --secret-file
	out        output

	dryRun, drill, force, acceptDamage, withoutSecret, acceptOldAccess, acceptPartial bool
}

func newClusterRestore() *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{
		Use:   "restore --from URL --data DIR",
		Short: "Build a node's data directory from the object store of a lost cluster",
		Long:  restoreHelp,
		Example: "  ottla cluster restore --from /backup/ottla.objects --data /var/lib/ottla --dry-run\n" +
			"  ottla cluster restore --from /backup/ottla.objects --data /var/lib/ottla --at 2026-01-02T15:04:05Z\n" +
			"  ottla cluster restore --from s3://kafka/prod --data /var/lib/ottla --config server.properties " +
			"--secret-file cluster.secret",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	c.Flags().StringVar(&f.from, "from", "",
		"the old cluster's store, as a `URL` (s3://, az://, gs:// or file://) or a directory; required")
	c.Flags().StringVar(&f.data, "data", "", "the new node's data `DIR`, which must be empty or absent; required")
	c.Flags().StringVar(&f.serve.file, "config", "",
		"the new node's server.properties `FILE`, for the ottla.storage.* settings and node.id")
	c.Flags().StringVar(&f.serve.secretFile, "secret-file", "",
		"`FILE` with the old cluster's secret, which the new one keeps (default: the secret in $OTTLA_SECRET)")
	c.Flags().StringVar(&f.at, "at", "", "restore the backup's last moment up to `TIME`: "+phrase.TimeForms)
	c.Flags().StringVar(&f.source, "source", "",
		"the `SOURCE` to restore: backup or journal (default: backup if it was on)")
	c.Flags().BoolVar(&f.acceptOldAccess, "accept-old-access", false,
		"restore a moment although it has credentials or ACLs that were revoked later")
	c.Flags().BoolVar(&f.acceptPartial, "accept-partial", false,
		"restore a moment although some partitions were unavailable then, and lack their latest records")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "list what would be restored and lost, and change nothing")
	c.Flags().BoolVar(&f.drill, "drill", false, "rehearse: build a throw-away node that never writes to the store")
	c.Flags().BoolVar(&f.force, "force", false,
		"take the store over although the old cluster is writing to it, and wait until that has stopped")
	c.Flags().BoolVar(&f.acceptDamage, "accept-damage", false,
		"restore although objects of the backup, the journal or topics are missing or corrupt")
	c.Flags().BoolVar(&f.withoutSecret, "without-secret", false,
		"restore without the old cluster's secret, and lose users, tokens and password configs")
	f.out.flag(c)
	return c
}

func (f *restoreFlags) run(c *cobra.Command) error {
	at, err := f.moment(c)
	switch source := restore.Source(f.source); {
	case err != nil:
		return err
	case source != "" && source != restore.Backup && source != restore.Journal:
		return usageErrorf(c, "invalid --source %q: use backup or journal", f.source)
	case source == restore.Journal && !at.IsZero():
		return usageErrorf(c, "--at needs the backup: the journal has only the latest state")
	case f.drill && (f.force || source == restore.Journal):
		return usageErrorf(c, "--drill restores the backup and takes nothing over: leave out --force and --source")
	case f.from == "":
		return usageErrorf(c, "--from is required: name the old cluster's store")
	case f.data == "":
		return usageErrorf(c, "--data is required: name an empty directory for the new node")
	}
	o, err := f.options(c, at)
	var report *restore.Report
	if err == nil {
		report, err = restore.Run(c.Context(), o)
	}
	switch {
	case err != nil:
		return fmt.Errorf("cannot restore: %w", err)
	case f.out.json():
		return f.out.value(c, report)
	}
	if err := f.printReport(c, report); err != nil {
		return err
	}
	f.printNextSteps(c.OutOrStdout(), o, report)
	return nil
}

// moment returns the time of --at, or zero without that flag.
func (f *restoreFlags) moment(c *cobra.Command) (time.Time, error) {
	if !c.Flags().Changed("at") {
		return time.Time{}, nil
	}
	at, err := admin.ParseMoment(f.at, time.Now())
	if err != nil {
		return at, usageErrorf(c, "%w", err)
	}
	return at, nil
}

// readProgress prints whole lines, because a restore often runs as a job without a terminal.
func readProgress(w io.Writer) func(done, total int64) {
	const period = 5 * time.Second
	printed := time.Now()
	return func(done, total int64) {
		if time.Since(printed) < period {
			return
		}
		printed = time.Now()
		if done <= total && total > 0 {
			fmt.Fprintf(w, "Read %d of %d MiB.\n", done>>20, total>>20)
		} else {
			fmt.Fprintf(w, "Read %d MiB.\n", done>>20)
		}
	}
}

func (f *restoreFlags) options(c *cobra.Command, at time.Time) (o restore.Options, err error) {
	stderr := c.ErrOrStderr()
	o = restore.Options{
		FS: vfs.OS{}, NodeID: 1, DryRun: f.dryRun, Drill: f.drill, Force: f.force, AcceptPartial: f.acceptPartial,
		AcceptDamage: f.acceptDamage, WithoutSecret: f.withoutSecret, AcceptOldAccess: f.acceptOldAccess,
		At: at, Source: restore.Source(f.source), Progress: readProgress(stderr),
		Logger: slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
		Waiting: func(d time.Duration) {
			fmt.Fprintf(stderr, "Watching the store for %s, to see whether the old cluster is still writing.\n",
				d.Round(time.Second))
		},
		Fencing: func(d time.Duration) {
			fmt.Fprintf(stderr, "The store is claimed. Waiting up to %s for the old cluster to notice that, and to\n"+
				"stop acknowledging records of tiered and diskless topics.\n", d.Round(time.Second))
		},
	}
	if limit, err := limits.CgroupMemory(os.DirFS("/")); err != nil {
		o.Logger.Warn("cannot read the memory limit, so the download does not adapt to it", "error", err)
	} else if limit > 0 {
		limits.LimitRuntime(limit)
	}
	if o.Data, err = filepath.Abs(f.data); err != nil {
		return o, err
	}
	if o.URL, err = storeURL(f.from); err != nil {
		return o, err
	}
	f.serve.node.Logger = o.Logger
	v, err := f.settings()
	if err != nil {
		return o, err
	}
	for _, name := range []string{"broker.id", "node.id"} {
		if v.IsSet(name) && v.Int(name) >= 0 {
			o.NodeID = protocol.BrokerID(v.Int(name))
		}
	}
	if o.Secret, err = f.serve.secret(); err != nil {
		return o, err
	}
	if o.Secret = cmp.Or(o.Secret, strings.TrimSpace(v.String("ottla.cluster.secret"))); o.Secret != "" {
		if _, err := peer.ParseSecret(o.Secret); err != nil {
			return o, err
		}
	}
	store := storage.BucketConfig(v)
	store.URL = o.URL
	o.Bucket, err = bucket.Open(store)
	return o, err
}

// storeURL takes a URL or a directory.
func storeURL(name string) (string, error) {
	if strings.Contains(name, ":/") {
		return name, nil
	}
	dir, err := filepath.Abs(name)
	return bucket.DirectoryURL(dir), err
}

// store returns the store of --from, for a command that needs no secret.
func (f *restoreFlags) store() (store bucket.Config, _ error) {
	v, err := f.settings()
	if err == nil {
		store = storage.BucketConfig(v)
		store.URL, err = storeURL(f.from)
	}
	return store, err
}

// settings returns the static settings as `ottla serve` would see them.
func (f *restoreFlags) settings() (config.Values, error) {
	properties, err := f.serve.properties()
	if err != nil {
		return config.Values{}, err
	}
	return f.resolve(properties)
}

// resolve returns those of the properties that the command needs.
func (f *restoreFlags) resolve(properties map[string]string) (_ config.Values, err error) {
	resolved := config.ResolveReferences(properties, config.Sources{ReadFile: os.ReadFile, LookupEnv: os.LookupEnv})
	if properties, err = config.Normalize(resolved.Properties); err != nil {
		return config.Values{}, resolved.Conceal(err)
	}
	needed := func(name string) bool {
		return strings.HasPrefix(name, "ottla.storage.") || name == "ottla.cluster.secret" || name == "node.id" ||
			name == "broker.id" || name == "process.roles"
	}
	for _, name := range slices.Sorted(maps.Keys(resolved.Failed)) {
		if needed(name) {
			return config.Values{}, resolved.Failed[name]
		}
	}
	roles := strings.ToLower(properties["process.roles"])
	if f.data != "" && strings.Contains(roles, "broker") != strings.Contains(roles, "controller") {
		return config.Values{}, errOneRole
	}
	delete(properties, "process.roles") // it is valid only with the listeners
	maps.DeleteFunc(properties, func(name, _ string) bool { return !needed(name) })
	return config.Values{Static: properties}, resolved.Conceal(config.ValidateProperties(properties))
}

func (f *restoreFlags) printReport(c *cobra.Command, r *restore.Report) error {
	w := c.OutOrStdout()
	state := "its last change of metadata at " + r.MetadataTime.UTC().Format(time.RFC3339)
	if r.Moment != nil {
		state = "the backup's moment " + admin.FormatMoment(*r.Moment)
	}
	fmt.Fprintf(w, "Cluster %s, as of %s:\n%s, %s, %s and %s.\n\n", r.OldClusterID,
		state, count(int64(r.Topics), "topic"), count(int64(r.Groups), "group"),
		count(int64(r.Users), "user"), count(int64(r.ACLs), "ACL"))
	partitions := table{columns: []string{"partition", "tiered", "start", "end", "lost offsets", "as of"}}
	for _, p := range r.Partitions {
		var asOf any
		if p.AsOf != nil {
			asOf = p.AsOf.UTC().Format(time.RFC3339)
		}
		lost := lostOffsets(p, r.Source)
		partitions.rows = append(partitions.rows,
			[]any{fmt.Sprintf("%s-%d", p.Topic, p.Partition), p.Tiered, p.Start, p.End, lost, asOf})
	}
	if err := f.out.print(c, partitions); err != nil {
		return err
	}
	if r.Moment != nil {
		printMoment(w, r)
	} else {
		fmt.Fprintln(w, "\nRecords, commits, topics and other changes after these times are lost too.")
		fmt.Fprintln(w, "If a cluster that was started from a backup or disk snapshot has written to this store, the\n"+
			"original cluster's records and commits since that backup are lost as well, and are not listed above.")
	}
	if r.TransactionsMaySplit && r.Moment == nil {
		fmt.Fprintf(w, "Unless the store was flushed with the clients stopped,\n%s.\n", splitTransactions)
	}
	if r.Aborted > 0 {
		fmt.Fprintf(w, "The offset commits of %s are aborted.\n", count(int64(r.Aborted), "open transaction"))
	}
	if r.AbortedDiskless > 0 {
		fmt.Fprintf(w, "Open transactions in diskless topics are aborted, with %s after the ends above.\n",
			count(int64(r.AbortedDiskless), "marker"))
	}
	if len(r.Moved) > 0 {
		fmt.Fprint(w, "\nThese positions move, so that their groups skip no new record:\n\n")
		moved := table{columns: []string{"group", "type", "partition", "from", "to"}}
		for _, m := range r.Moved {
			kind, to := "consumer", any(m.To)
			if m.Share {
				kind = "share"
			}
			if m.To < 0 {
				to = "removed"
			}
			moved.rows = append(moved.rows, []any{m.Group, kind, fmt.Sprintf("%s-%d", m.Topic, m.Partition), m.From, to})
		}
		if err := f.out.print(c, moved); err != nil {
			return err
		}
	}
	if len(r.InheritedConfigs) > 0 {
		fmt.Fprintf(w, "\nTo keep what the old brokers kept, the new cluster has these cluster-wide configs.\n"+
			"They override static settings, until `ottla config unset cluster NAME`:\n  %s\n",
			strings.Join(restore.Assignments(r.InheritedConfigs), "\n  "))
	}
	if len(r.RequiredSettings) > 0 {
		fmt.Fprintf(w, "\nEach node needs these static settings of the old brokers:\n  %s\n",
			strings.Join(restore.Assignments(r.RequiredSettings), "\n  "))
	}
	for _, objection := range r.Objections {
		fmt.Fprintf(w, "\nWarning: %s.\n", objection.Problem)
	}
	for _, warning := range r.Warnings {
		fmt.Fprintf(w, "\nWarning: %s.\n", warning)
	}
	return nil
}

// lostOffsets never says "none" for a moment, after which the old cluster may have run for days.
func lostOffsets(p restore.Partition, source restore.Source) string {
	var parts []string
	switch isMoment := source == restore.Backup; {
	case p.LostFrom < p.LostTo && isMoment:
		parts = append(parts, fmt.Sprintf("%d-%d and any later", p.LostFrom, p.LostTo-1))
	case p.LostFrom < p.LostTo:
		parts = append(parts, fmt.Sprintf("%d-%d", p.LostFrom, p.LostTo-1))
	case isMoment:
		parts = append(parts, fmt.Sprint("any from ", p.End))
	case p.AsOf == nil:
		parts = append(parts, "unknown")
	}
	if p.MissingOffsets > 0 {
		parts = append(parts, fmt.Sprint(p.MissingOffsets, " in missing objects"))
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

func printMoment(w io.Writer, r *restore.Report) {
	fmt.Fprintf(w, "\nThe new cluster has nothing from after the moment, and uses the later offsets again.\n"+
		"The download is %s.\n", admin.RoundedSize(r.DownloadBytes))
	if r.TransactionsMaySplit {
		fmt.Fprintf(w, "Because the backup is damaged or the moment is partial,\n%s.\n", splitTransactions)
	}
	if r.AbortedPartitions > 0 {
		fmt.Fprintf(w, "Open transactions are aborted, with %s after the ends above.\n",
			count(int64(r.AbortedPartitions), "marker"))
	}
	if len(r.Extended) > 0 {
		fmt.Fprintln(w, "\nTime limits are raised, so that no record and no moment expires at the start.\n"+
			"That takes space. Set them back once the moment has proved right, and the consumers have caught up:")
	}
	for _, e := range r.Extended {
		fmt.Fprintf(w, "  ottla config set %s %s=%d\n", admin.ShellQuote(e.Resource), e.Name, e.From)
	}
}

func (f *restoreFlags) printNextSteps(w io.Writer, o restore.Options, r *restore.Report) {
	if !r.Done {
		fmt.Fprintln(w, "\nDry run: nothing was changed.")
		if r.Moment != nil {
			fmt.Fprintf(w, "--at %s selects this moment again, also for `ottla backup verify --from`,\n"+
				"which checks its records.\n", admin.FormatMoment(*r.Moment))
		}
		flags := map[string]bool{}
		for _, objection := range r.Objections {
			flags[objection.Flag] = true
		}
		if len(flags) > 0 {
			fmt.Fprintf(w, "As it stands, this restore needs %s.\n", strings.Join(slices.Sorted(maps.Keys(flags)), " and "))
		}
		return
	}
	command := "ottla serve --data " + admin.ShellQuote(o.Data) + " --storage " + admin.ShellQuote(o.URL)
	secured := r.NeedsAuthorizer || r.NeedsSecuredListener
	if f.serve.file != "" || secured {
		command += " --config " + admin.ShellQuote(cmp.Or(f.serve.file, "FILE"))
	}
	for _, setting := range restore.Assignments(r.RequiredSettings) {
		command += " --set " + admin.ShellQuote(setting)
	}
	fmt.Fprintf(w, "\nRestored as node %d of the new cluster %s. Start it, in the same environment, with\n  %s\n",
		r.Node, r.ClusterID, command)
	if secured {
		fmt.Fprintln(w, "The node does not start without the old cluster's settings for listeners, logins and ACLs.")
	}
	if r.Drill {
		fmt.Fprintln(w, "This is a drill: the node only reads the store, has no backup and no tables, and neither pushes\n"+
			"nor mirrors. Give it ports of its own with --listen and --http, and delete its directory afterwards.")
		return
	}
	if len(r.LostNodes) > 0 {
		fmt.Fprintln(w, "Then start empty nodes with --join and the same store and settings. They are filled\n"+
			"automatically; until then, writes are acknowledged with fewer copies than min.insync.replicas.")
	}
	fmt.Fprintln(w, "Restart the clients: transactional and idempotent producers may fail until then.")
}
