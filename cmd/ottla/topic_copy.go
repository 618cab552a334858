package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/topiccopy"
	"ottla/internal/base/login"
	"ottla/internal/base/phrase"
	"ottla/internal/meta/partitioner"
)

// copyFlags are the flags of "topic copy".
type copyFlags struct {
	recordRange
	decoding                 decoding
	brokers                  []string // of the target's cluster
	file                     string
	partitioner              string
	append, follow, progress bool
}

func newTopicCopy(cluster *connection) *cobra.Command {
	var f copyFlags
	c := &cobra.Command{
		Use:   "copy SOURCE TARGET",
		Short: "Copy records to another topic, also in another cluster",
		Long: `Copy the committed records of a topic with their keys, values, headers and timestamps, up to the
end offsets of the first run. --offset, --partition and --filter choose records as in "ottla consume".

After any interruption, the same command goes on and writes no record twice. Ages such as @1h
keep their meaning from the first run. The progress is stored as the group TARGET.copy-ID in the
target's cluster. Delete that group to copy the same records again.

A missing target is created with the source's number of partitions, retention, cleanup policy and
size limit. Each record keeps its partition. If the numbers of partitions differ, --partitioner must
name the client that produces to the target.`,
		Example: `  ottla topic copy orders orders-backup
  ottla topic copy orders replay --offset @1h --filter "value.customer='c42'"
  ottla topic copy orders orders-wide --partitioner java --follow
  ottla topic copy orders orders --to-config staging.properties`,
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: cluster.completeTopics,
		RunE: func(c *cobra.Command, args []string) error {
			return f.run(c, cluster, topiccopy.Spec{From: args[0], To: args[1]})
		},
	}
	f.recordRange.flag(c, "copy")
	f.decoding.filterFlag(c, "copy")
	flags := c.Flags()
	flags.StringSliceVar(&f.brokers, "to", nil,
		"the brokers of the target's cluster, as `HOST:PORT[,...]` (default: those of --to-config, or the source's)")
	flags.StringVar(&f.file, "to-config", "",
		"Kafka client properties `FILE` with TLS and the login for the target's cluster")
	flags.StringVar(&f.partitioner, "partitioner", "",
		"place each key as this `CLIENT` does by default: "+strings.Join(partitioner.Names, ", "))
	flags.BoolVar(&f.append, "append", false, "begin the copy although the target has been written to")
	flags.BoolVarP(&f.follow, "follow", "f", false, "also copy the records that arrive, until interrupted")
	flags.BoolVar(&f.progress, "progress", false, "always print progress; by default it goes only to a terminal")
	return c
}

func (f *copyFlags) run(c *cobra.Command, cluster *connection, spec topiccopy.Spec) (err error) {
	ctx := c.Context()
	if f.partitioner != "" {
		if spec.Partitioner, err = partitioner.Parse(f.partitioner); err != nil {
			return usageErrorf(c, "invalid --partitioner: %w", err)
		}
	}
	finish, err := f.startDecoding(c, cluster, &spec)
	if err != nil {
		return err
	}
	defer finish()
	alive, cancel := withGrace(ctx, stopGrace)
	defer cancel()
	if spec.Source, err = cluster.clientUntil(ctx, alive); err != nil {
		return err
	}
	defer spec.Source.Close()
	spec.Target = spec.Source
	if f.leavesCluster() {
		if spec.Target, err = f.otherCluster(ctx, alive); err != nil {
			return err
		}
		defer spec.Target.Close()
	}
	if spec.Spans, err = f.resolve(ctx, spec.Source, spec.From); err != nil {
		return err
	}
	chosen := slices.Compact(slices.Sorted(slices.Values(f.partitions)))
	spec.Selection = fmt.Sprintf("%q %v %q", f.offset, chosen, f.decoding.filter)
	spec.AllPartitions, spec.Append, spec.Follow = len(chosen) == 0, f.append, f.follow
	status, err := f.copy(c, alive, spec)
	switch {
	case errors.Is(err, topiccopy.ErrNotEmpty):
		return fmt.Errorf("%w; --append adds them to those that it has", err)
	case errors.Is(err, topiccopy.ErrNeedsPartitioner):
		return fmt.Errorf("%w; give --partitioner with one of %s", err, strings.Join(partitioner.Names, ", "))
	case err != nil && ctx.Err() != nil:
		return interrupted(ctx, fmt.Sprintf("copied %s; the same command goes on from there",
			count(status.Records, "record")))
	case err != nil:
		return err
	}
	outcome := status.Outcome(spec.From, spec.To)
	if status.WasFinished {
		outcome += " With --follow, it goes on with the records that have arrived since."
	}
	_, err = fmt.Fprintln(c.OutOrStdout(), outcome)
	return err
}

func (f *copyFlags) leavesCluster() bool { return len(f.brokers) > 0 || f.file != "" }

// startDecoding gives the copy its filter and the source's registry. The caller calls the result after the copy.
func (f *copyFlags) startDecoding(c *cobra.Command, cluster *connection, spec *topiccopy.Spec) (_ func(), err error) {
	d := &f.decoding
	if d.registry.given() {
		if d.filter == "" && !f.leavesCluster() {
			return nil, usageErrorf(c, "--registry needs --filter, --to or --to-config")
		}
		if spec.Registry, err = d.registry.overHTTP(); err != nil {
			return nil, err
		}
	}
	if d.filter == "" {
		return func() {}, nil
	}
	if err := d.parseFilter(time.Now()); err != nil {
		return nil, err
	}
	spec.NewFilter = func(began time.Time) (topiccopy.Filter, error) {
		return func(r *kgo.Record) (bool, error) {
			_, _, matches, err := d.inspect(c.Context(), r, false)
			return matches, err
		}, d.parseFilter(began)
	}
	return d.connect(cluster)
}

// copy runs the copy, and shows its notes and progress.
func (f *copyFlags) copy(c *cobra.Command, alive context.Context, spec topiccopy.Spec) (topiccopy.Status, error) {
	meter := startProgress("copied", f.progress || isTerminal(c.ErrOrStderr()))
	defer meter.end()
	notes := lockedWriter{new(sync.Mutex), c.ErrOrStderr()}
	spec.Note = func(text string) { fmt.Fprintf(notes, "note: %s.\n", admin.PlainText(text)) }
	persist := sync.OnceFunc(watchOf(c.Context()).persistIfHealthy)
	spec.Report = func(s topiccopy.Status) {
		persist()
		meter.records.Store(s.Records)
		meter.bytes.Store(s.Bytes)
		if !f.follow {
			meter.total.Store(max(meter.total.Load(), s.Left))
			meter.done.Store(meter.total.Load() - s.Left)
		}
	}
	return topiccopy.Run(c.Context(), alive, spec)
}

// otherCluster connects to the target's cluster. It gets nothing of the source's login.
func (f *copyFlags) otherCluster(ctx, alive context.Context) (_ *kgo.Client, err error) {
	var settings login.Settings
	if f.file != "" {
		if settings, err = readClientProperties(f.file); err != nil {
			return nil, fmt.Errorf("cannot use --to-config %s: %w", f.file, err)
		}
	}
	other := connection{brokers: splitAddresses(strings.Join(f.brokers, ","))}
	if len(other.brokers) == 0 {
		other.brokers = splitAddresses(settings.Properties["bootstrap.servers"])
	}
	if len(other.brokers) == 0 {
		return nil, fmt.Errorf("--to-config %s has no bootstrap.servers; give --to with it", phrase.ShellName(f.file))
	}
	opts, err := settings.Options()
	if err != nil {
		return nil, fmt.Errorf("cannot use --to-config %s: %w", f.file, err)
	}
	other.opts = append(opts, kgo.ClientID("ottla"))
	unwatched := context.WithValue(ctx, commandWatchKey{}, (*commandWatch)(nil)) // the watch is the source's
	cl, err := other.clientUntil(unwatched, alive)
	if err != nil {
		flags := strings.NewReplacer("--brokers", "--to", "--command-config, or --tls and --sasl-user", "--to-config",
			"--sasl-mechanism", "sasl.mechanism")
		return nil, admin.Reword("the target's cluster: "+flags.Replace(err.Error()), err)
	}
	return cl, nil
}
