package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/base/phrase"
)

// consumeFlags is what to read and how to print it.
type consumeFlags struct {
	to connection
	recordRange
	count     int64
	exitAtEnd bool
	group     string
	share     bool
	ack       string
	isolation string
	keys      bool
	progress  bool
	out       output
	decoding  decoding

	exec        string
	concurrency int

	pipe       *outputPipe // standard output, if it is a pipe and what is printed gets acknowledged or committed
	deliveries int32       // of the record being printed, unless the record knows them
}

func newConsume() *cobra.Command {
	var f consumeFlags
	c := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Print the records of a topic",
		Long: `Print the value of each record of a topic on a line of its own, and wait for more until
interrupted. With --output json, each line is a JSON object that also has the partition, offset,
timestamp, key and headers. Records of aborted transactions are skipped, and an open transaction
holds back the records behind it.

With --group, the command joins a consumer group, starts at the group's committed offsets and
commits what it has printed. --offset (start or end) then applies only to partitions without a
committed offset.

With --share, the command joins a queue (a share group): the one that --group names, or else the
one with the topic's name. It acknowledges each record after printing it, and --exit-at-end exits
when no record is ready. A share group that "ottla queue create" has not set up starts at the end.
In a pipeline, a record counts as printed once the next program has read it.

With --share and --exec, /bin/sh runs a command for each record, with the value on standard input
and the rest in OTTLA_RECORD_* variables. The record stays locked while the command runs. Exit
status 0 accepts it and any other releases it; 126 and 127, for a program that cannot be started,
also stop the worker. A signal lets the running commands finish, and a second one kills them.

With --decode, keys and values that have a schema in the registry are printed as JSON. --filter
searches such records and plain JSON. It has the syntax of a queue's filter, and the names key,
key.FIELD, value, value.FIELD, headers.NAME, partition, offset and timestamp.`,
		Example: `  ottla consume numbers --exit-at-end
  ottla consume numbers --offset -10 --keys
  ottla consume events --offset @2026-01-02T15:04:05Z --output json
  ottla consume numbers --group readers
  ottla consume orders --decode --filter "value.status='refunded'"
  ottla consume jobs --share
  ottla consume jobs --share --exec ./resize.sh --concurrency 4
  ottla consume orders --share --group billing --count 1 --ack reject`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: f.to.completeTopics,
		RunE: func(c *cobra.Command, args []string) error {
			if f.count < -1 {
				return usageErrorf(c, "invalid --count %d: it is negative; --offset %[1]d starts before the end",
					f.count)
			}
			if f.isolation != "read_committed" && f.isolation != "read_uncommitted" {
				return usageErrorf(c, "invalid --isolation %q: use read_committed or read_uncommitted", f.isolation)
			}
			if err := f.checkExec(c); err != nil {
				return err
			}
			finish, err := f.startDecoding(c)
			if err != nil {
				return err
			}
			defer finish()
			writing, cancel := withGrace(c.Context(), stopGrace)
			defer cancel()
			var out io.Writer = interruptibleWriter{writing, c.OutOrStdout()}
			if (f.share || f.group != "") && f.exec == "" {
				f.pipe = openOutputPipe(writing, c.OutOrStdout())
			}
			if f.pipe != nil {
				defer f.pipe.restore()
				out = f.pipe
			}
			f.progress = f.progress || progressFitsOutput(c.ErrOrStderr(), c.OutOrStdout())
			if f.share {
				return f.runShare(c, out, args[0])
			}
			if c.Flags().Changed("ack") {
				return usageErrorf(c, "--ack needs --share")
			}
			if f.group != "" {
				return f.runGroup(c, out, args[0])
			}
			return f.run(c, out, args[0])
		},
	}
	f.to.flag(c)
	f.recordRange.flag(c, "consume")
	c.Flags().Int64VarP(&f.count, "count", "c", 0, "exit after this many records; 0 means no limit")
	c.Flags().BoolVarP(&f.exitAtEnd, "exit-at-end", "e", false,
		"exit at the end offsets that the partitions had when the command started")
	c.Flags().StringVar(&f.isolation, "isolation", "read_committed",
		"isolation `LEVEL`; read_uncommitted also prints the records of open and aborted transactions")
	c.Flags().StringVarP(&f.group, "group", "g", "",
		"consume as a member of this consumer `GROUP`, and commit offsets")
	c.Flags().BoolVar(&f.share, "share", false, "consume as a member of a queue, and acknowledge each record")
	c.Flags().StringVar(&f.ack, "ack", "accept", "with --share, the `ACKNOWLEDGEMENT`: accept, release or reject")
	c.Flags().StringVar(&f.exec, "exec", "", "with --share, run this shell `COMMAND` for each record")
	c.Flags().IntVar(&f.concurrency, "concurrency", 1, "with --exec, how many commands run at once")
	c.Flags().BoolVar(&f.keys, "keys", false, "print the key and a tab before each value")
	c.Flags().BoolVar(&f.progress, "progress", false,
		"always print progress; by default it goes only to a terminal, while the records go to a file")
	f.decoding.flag(c)
	f.out.flag(c)
	return c
}

// span is what one partition still has to give: records from next up to end, end exclusive.
type span struct{ next, end int64 }

func (f *consumeFlags) run(c *cobra.Command, w io.Writer, topic string) error {
	ctx := c.Context()
	inspector, err := f.to.client(ctx)
	if err != nil {
		return err
	}
	defer inspector.Close()
	spans, err := f.spans(ctx, inspector, topic)
	if err != nil {
		return err
	}
	if err := f.endAtOpenTransactions(c, inspector, topic, spans); err != nil {
		return err
	}
	offsets := map[int32]kgo.Offset{}
	p := startProgress("consumed", f.progress)
	defer p.end()
	for partition, s := range spans {
		if f.exitAtEnd && s.next >= s.end {
			delete(spans, partition)
			continue
		}
		offsets[partition] = kgo.NewOffset().At(s.next)
		if f.exitAtEnd {
			p.total.Add(s.end - s.next)
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	cl, err := f.to.client(ctx, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: offsets}),
		kgo.KeepControlRecords(), f.isolationOpt())
	if err != nil {
		return err
	}
	defer cl.Close()
	watchOf(ctx).persist() // the leaders have answered, and reading needs no quorum
	out := bufio.NewWriterSize(w, 64<<10)
	return errors.Join(f.poll(ctx, cl, topic, out, spans, p), out.Flush())
}

// poll prints records until the spans are read (with --exit-at-end), the count is reached or the context ends.
func (f *consumeFlags) poll(
	ctx context.Context, cl *kgo.Client, topic string, out *bufio.Writer, spans map[int32]*span, p *progress,
) error {
	var printed int64
	stalls, positions := newStallReporter(stderr), positionsOf(spans)
	patience := firstStallCheck
	if f.exitAtEnd {
		patience = time.Second // the client does not report that it has passed the last offsets without a record
	}
	for {
		poll, cancel := context.WithTimeout(ctx, patience)
		fetches := cl.PollFetches(poll)
		cancel()
		if ctx.Err() != nil {
			return nil // interrupted: what was read has been printed
		}
		if errors.Is(fetches.Err0(), context.DeadlineExceeded) {
			if f.exitAtEnd && f.dropErased(ctx, topic, spans) {
				return nil
			}
			stalls.check(ctx, func(ctx context.Context) error {
				return groupadmin.FindUnreadable(ctx, cl, topic, positions)
			})
			continue
		}
		stalls.progressed()
		if err := fetches.Err0(); err != nil {
			return err
		}
		var failed error
		fetches.EachError(func(topic string, partition int32, err error) {
			failed = admin.ToRead.CannotInPartition("consume partition", topic, partition, err, "")
		})
		if failed != nil {
			return failed
		}
		for it := fetches.RecordIter(); !it.Done(); {
			r := it.Next()
			positions[r.Partition] = r.Offset + 1
			if s := spans[r.Partition]; r.Attrs.IsControl() || f.exitAtEnd && (s == nil || r.Offset >= s.end) {
				continue
			}
			matches, err := f.print(ctx, out, r)
			if err != nil {
				return err
			}
			if matches {
				printed++
			}
			p.add(1, int64(len(r.Key)+len(r.Value)))
			p.done.Add(1)
			if f.count > 0 && printed == f.count {
				return nil
			}
		}
		if f.exitAtEnd && f.passed(fetches, spans) {
			return nil
		}
		if err := out.Flush(); err != nil {
			return err
		}
	}
}

// positionsOf returns the next offset of each span.
func positionsOf(spans map[int32]*span) map[int32]int64 {
	positions := map[int32]int64{}
	for partition, s := range spans {
		positions[partition] = s.next
	}
	return positions
}

// passed drops the spans whose end the fetches reached and tells whether none is left. Control records
// count: a span may end with one.
func (f *consumeFlags) passed(fetches kgo.Fetches, spans map[int32]*span) bool {
	fetches.EachPartition(func(ftp kgo.FetchTopicPartition) {
		s := spans[ftp.Partition]
		if s == nil {
			return
		}
		if n := len(ftp.Records); n > 0 {
			s.next = ftp.Records[n-1].Offset + 1
		}
		if s.next >= s.end {
			delete(spans, ftp.Partition)
		}
	})
	return len(spans) == 0
}

// dropErased drops the spans whose remaining records are aborted, redriven or compacted away, and reports
// whether none is left.
func (f *consumeFlags) dropErased(ctx context.Context, topic string, spans map[int32]*span) bool {
	ctx, cancel := context.WithTimeout(ctx, firstStallCheck)
	defer cancel()
	cl, err := f.to.client(ctx) // the consumer's connection is busy with a waiting fetch
	if err != nil {
		return false // the next stall tries again
	}
	defer cl.Close()
	for partition, s := range spans {
		if s.next = groupadmin.SkipEmpty(ctx, cl, topic, partition, s.next, f.readsCommitted()); s.next >= s.end {
			delete(spans, partition)
		}
	}
	return len(spans) == 0
}

func (f *consumeFlags) spans(ctx context.Context, cl *kgo.Client, topic string) (map[int32]*span, error) {
	resolved, err := f.resolve(ctx, cl, topic)
	spans := map[int32]*span{}
	for p, s := range resolved {
		spans[p] = &span{s.Next, s.End}
	}
	return spans, err
}

// recordRange is the flags --offset and --partition.
type recordRange struct {
	offset     string
	partitions []int32
}

func (f *recordRange) flag(c *cobra.Command, verb string) {
	c.Flags().StringVarP(&f.offset, "offset", "s", "start",
		"`POSITION` to start at: start, end, an offset, -N (the last N offsets of each partition) or @TIME, which is "+
			phrase.TimeForms)
	c.Flags().Int32SliceVarP(&f.partitions, "partition", "p", nil, verb+" only these `PARTITIONS` (default: all)")
	c.Flags().Lookup("partition").DefValue = "" // or the help shows "(default [])"
}

// resolve returns where each partition starts and where it ends now.
func (f *recordRange) resolve(ctx context.Context, cl *kgo.Client, topic string) (map[int32]admin.Span, error) {
	if err := admin.CheckNotRestoring(ctx, cl, topic); err != nil {
		return nil, err
	}
	return admin.Position{Text: f.offset, Name: "--offset"}.Resolve(ctx, kadm.NewClient(cl), topic, f.partitions)
}
