package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/protocol"
)

func newStorage() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "storage",
		Short: "Check, show, flush and verify the object store of tiered topics and tables",
	}
	to.flag(c)
	c.AddCommand(newStorageCheck(&to), newStorageStatus(&to), newStorageFlush(&to), newStorageVerify(&to),
		newStorageReclaim(&to), newStorageRelease(&to))
	return c
}

// withStorageClient is withClient for the storage commands, whose requests may take minutes. topic is
// empty if none is named.
func (f *connection) withStorageClient(
	run func(c *cobra.Command, cl *kgo.Client, topic string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		topic := cmp.Or(args...)
		if len(args) > 0 && topic == "" {
			return usageErrorf(c, "the topic's name is empty; leave it out for all topics")
		}
		timeout := kgo.RequestTimeoutOverhead(admin.StorageCommandTimeout)
		return f.use(c, func(cl *kgo.Client) error { return run(c, cl, topic) }, timeout)
	}
}

// storageFailure returns the error of a command that has found problems, or nil if there are none.
func storageFailure(summary string, problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("%s:\n%w", summary, storageadmin.JoinLines(problems))
}

func newStorageCheck(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "check",
		Short: "Test that every broker can use the same object store",
		Long: `Have every broker write a small object, read what the others wrote, and delete its own. If that
works, the cluster adopts the store and begins to upload its journal, unless another cluster owns it.
Then check the journal, as "ottla storage verify" does.

The exit code is 0 only if all brokers pass. The command needs Describe and Alter on the cluster.`,
		Example: "  ottla storage check",
		Args:    cobra.NoArgs,
		RunE: to.withStorageClient(func(c *cobra.Command, cl *kgo.Client, _ string) error {
			result, err := storageadmin.CheckStorage(c.Context(), cl)
			if err != nil {
				return err
			}
			warnEach(c, result.Warnings)
			failure := storageFailure("the object store has failed the check", result.Problems)
			if out.json() {
				return errors.Join(out.value(c, result), failure)
			}
			t := table{columns: []string{"node", "store", "wrote", "read from", "deleted"}}
			for _, b := range result.Brokers {
				t.rows = append(t.rows, []any{b.Node, cmp.Or(b.URL, "-"), b.Wrote, cmp.Or(cell(b.Read), "-"), b.Deleted})
			}
			if err = out.print(c, t); err == nil && failure == nil {
				fmt.Fprintln(c.OutOrStdout(), "the object store works, and belongs to this cluster")
			}
			return errors.Join(err, failure)
		}),
	}
	out.flag(c)
	return c
}

// storageTimeout is the --timeout flag of a flush or verification.
type storageTimeout struct{ limit time.Duration }

func (t *storageTimeout) flag(c *cobra.Command, limit time.Duration) {
	c.Flags().DurationVar(&t.limit, "timeout", limit, "give up after this `duration`; 0 means never")
}

func (t *storageTimeout) context(c *cobra.Command) (context.Context, context.CancelFunc) {
	if t.limit == 0 {
		return context.WithCancel(c.Context())
	}
	return context.WithTimeout(c.Context(), t.limit)
}

// failure is storageFailure, and names the timeout or the signal that has ended ctx.
func (t *storageTimeout) failure(ctx context.Context, summary string, problems []string) error {
	switch {
	case len(problems) == 0:
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		summary += fmt.Sprintf(" after --timeout %s", t.limit)
	case ctx.Err() != nil:
		return errors.Join(storageFailure(summary, problems), interrupted(ctx, summary))
	}
	return storageFailure(summary, problems)
}

func newStorageFlush(to *connection) *cobra.Command {
	var out output
	var timeout storageTimeout
	c := &cobra.Command{
		Use:   "flush [TOPIC]",
		Short: "Upload tiered topics and the journal, commit Iceberg tables, and wait",
		Long: `Upload the records of one tiered topic or of all, and then the journal, which holds the metadata,
the committed offsets and the positions of queues. Afterwards "ottla cluster restore" recovers all
that these topics held when the command began. Topics that are not tiered are named in a warning.
At last read the store as a restore would, and fail if that would refuse. With ottla.backup.enable,
the command ends with a new moment of the backup, which has every topic.

Before the journal, commit the Iceberg table of that topic or of all. A table then has every record
that a read_committed consumer could read when the command began.

The command follows leader changes, and gives up on a partition after 20 seconds without progress.
The exit code is 1 if anything is left, also because an open transaction or remote.log.copy.disable
holds it back. The command needs Describe and Alter on the cluster, and DescribeConfigs on the topics.`,
		Example:           "  ottla storage flush\n  ottla storage flush orders --timeout 5m",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withStorageClient(func(c *cobra.Command, cl *kgo.Client, topic string) error {
			ctx, cancel := timeout.context(c)
			defer cancel()
			result, err := storageadmin.FlushStorage(ctx, cl, topic)
			if err != nil {
				return err
			}
			warnEach(c, result.Warnings)
			return errors.Join(printFlush(c, &out, result), timeout.failure(ctx, "the flush is incomplete", result.Problems))
		}),
	}
	timeout.flag(c, time.Hour)
	out.flag(c)
	return c
}

func printFlush(c *cobra.Command, out *output, result *storageadmin.StorageFlush) error {
	if out.json() {
		return out.value(c, result)
	}
	t := table{columns: []string{"topic", "partition", "tiered end", "high watermark", "flushed"}}
	for _, p := range result.Partitions {
		t.rows = append(t.rows, []any{p.Topic, p.Partition, knownIf(p.TieredEnd >= 0, p.TieredEnd),
			knownIf(p.HighWatermark >= 0, p.HighWatermark), p.Problem == ""})
	}
	if len(t.rows) > 0 {
		if err := out.print(c, t); err != nil {
			return err
		}
	}
	flushed := count(int64(len(t.rows)), "tiered partition")
	if len(result.Tables) > 0 {
		tables := count(int64(len(result.Tables)), "table")
		if len(t.rows) > 0 {
			fmt.Fprintln(c.OutOrStdout())
			tables = flushed + ", " + tables
		}
		flushed = tables
		if err := out.print(c, flushedTables(result.Tables)); err != nil {
			return err
		}
	}
	if len(result.Problems) == 0 {
		fmt.Fprintf(c.OutOrStdout(), "flushed %s and the journal\n", flushed)
	}
	if !result.BackupMoment.IsZero() {
		fmt.Fprintf(c.OutOrStdout(), "the backup has all topics as of %s\n", admin.FormatMoment(result.BackupMoment))
	}
	return nil
}

func flushedTables(tables []storageadmin.FlushedTable) table {
	t := table{columns: []string{"table", "rows", "rejected", "flushed"}}
	for _, f := range tables {
		done := f.Problem == ""
		t.rows = append(t.rows, []any{f.Topic, knownIf(done, f.Rows), knownIf(done, f.Rejected), done})
	}
	return t
}

// knownIf returns v, or the nil that a table shows as a dash.
func knownIf(known bool, v any) any {
	if !known {
		return nil
	}
	return v
}

func newStorageVerify(to *connection) *cobra.Command {
	var out output
	var timeout storageTimeout
	var deep bool
	c := &cobra.Command{
		Use:   "verify [TOPIC]",
		Short: "Check that the store has the objects of tiered topics and tables",
		Long: `Check that the store has every object of one tiered topic or of all, with its full size and an
intact footer. With --deep the leaders download the objects, and check every batch. The
command takes as long as the store needs, and goes on where it was after a leader change. A shared
object of diskless topics is checked too, and counted for the first partition that needs it.

Also check the current snapshot of each Iceberg table and side table, including those of deleted
topics: that it points to this store, its metadata, the sizes of its data files, and with --deep their
checksums. Each broker reads its journal and writes again what is missing or corrupt, and one then
reads all of it as a restore would. The backup is not read: "ottla backup verify" does that.

The exit code is 1 if an object is missing or corrupt, or something could not be checked. The
command needs Describe and Alter on the cluster, and DescribeConfigs on the topics.`,
		Example:           "  ottla storage verify\n  ottla storage verify orders --deep",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withStorageClient(func(c *cobra.Command, cl *kgo.Client, topic string) error {
			ctx, cancel := timeout.context(c)
			defer cancel()
			result, err := storageadmin.VerifyStorage(ctx, cl, topic, deep)
			if err != nil {
				return err
			}
			warnEach(c, result.Warnings)
			return errors.Join(printVerifiedObjects(c, &out, result),
				timeout.failure(ctx, "the verification has failed", result.Problems))
		}),
	}
	c.Flags().BoolVar(&deep, "deep", false, "download every object, and check its content")
	timeout.flag(c, 0)
	out.flag(c)
	return c
}

func printVerifiedObjects(c *cobra.Command, out *output, result *storageadmin.StorageVerification) error {
	if out.json() {
		return out.value(c, result)
	}
	t := table{columns: []string{"topic", "partition", "objects", "size", "damaged", "checked"}}
	var objects int64
	for _, p := range result.Partitions {
		t.rows = append(t.rows, []any{p.Topic, p.Partition, p.Objects, byteSize(p.Bytes), len(p.Findings), p.Error == ""})
		objects += int64(p.Objects)
	}
	if len(t.rows) > 0 {
		fmt.Fprint(c.OutOrStdout(), t)
	}
	for _, p := range result.Partitions {
		for _, f := range p.Findings {
			fmt.Fprintf(c.OutOrStdout(), "%s-%d, offsets %d to %d: %s\n",
				p.Topic, p.Partition, f.Base, f.Next-1, protocol.Printable(f.Error))
		}
	}
	if len(t.rows) > 0 && len(result.Tables) > 0 {
		fmt.Fprintln(c.OutOrStdout())
	}
	objects += printVerifiedTables(c.OutOrStdout(), result)
	if len(result.Problems) == 0 {
		fmt.Fprintf(c.OutOrStdout(), "verified %s: none is missing or corrupt\n", count(objects, "object"))
	}
	return nil
}
