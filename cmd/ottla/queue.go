package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/protocol"
)

func newQueue() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "queue",
		Short: "Create and inspect queues, and send their dead letters back",
		Long: `A queue is a share group and the topic that it consumes. Its consumers acknowledge single records,
and it can delay, expire, prioritize, order and filter them. The queue's name is the group id.`,
	}
	to.flag(c)
	c.AddCommand(newQueueCreate(&to), newQueueList(&to), newQueueDescribe(&to), newQueueExplain(&to),
		newQueueRedrive(&to), newQueueUnblock(&to), newQueueDelete(&to))
	return c
}

func newQueueList(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List queues",
		Example: "  ottla queue list",
		Args:    cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			queues, err := groupadmin.ListQueues(c.Context(), cl)
			if err != nil && !admin.Unavailable(err) {
				return err
			}
			t := table{columns: []string{"name", "state", "coordinator"}}
			anyEmpty := false
			for _, q := range queues {
				t.rows = append(t.rows, []any{q.Group, q.State, q.Coordinator})
				anyEmpty = anyEmpty || q.State == "Empty"
			}
			err = out.printPart(c, t, err)
			if anyEmpty && !out.json() {
				fmt.Fprintln(c.ErrOrStderr(), "\nEmpty means that no share consumer is running. Records may be waiting: "+
					`"ottla queue describe" counts them.`)
			}
			return err
		}),
	}
	out.flag(c)
	return c
}

func newQueueDescribe(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "describe NAME",
		Short: "Count a queue's ready, delayed, blocked and in-flight records, and its dead letters",
		Long: `Show a queue's configs, consumers and dead letters, and count the unfinished records of each partition.

READY records wait for a consumer; the count includes those that the leader has not examined yet.
DELAYED records wait for their time or a retry backoff, and BLOCKED ones for an earlier record with
the same key. Consumers hold the records IN FLIGHT. START is the first unfinished offset.`,
		Example: `  ottla queue describe jobs
  ottla queue describe jobs --output json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeGroups,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			q, err := groupadmin.DescribeQueue(c.Context(), cl, args[0])
			if err != nil {
				return err
			}
			if out.json() {
				return out.value(c, q)
			}
			return printQueue(c, &out, q)
		}),
	}
	out.flag(c)
	return c
}

func printQueue(c *cobra.Command, out *output, q *groupadmin.Queue) error {
	w, warnings := c.OutOrStdout(), q.Warnings
	consumers := count(int64(len(q.Members)), "consumer")
	if q.ServesLeases() && q.PushDestination() == "" {
		consumers = count(int64(len(q.Members)), "share consumer") + ", and is served through the SQS API or by push"
	}
	fmt.Fprintf(w, "Queue %s has %s.\n", cell(q.Name), consumers)
	if to := q.PushDestination(); to != "" {
		fmt.Fprintf(w, "It pushes its records to %s.\n", cell(to))
	}
	for _, f := range q.PushFindings() {
		fmt.Fprintln(w, protocol.Printable(f.Problem))
	}
	if q.DeadLetters != nil {
		fmt.Fprintf(w, "Topic %s holds %s.\n", cell(q.DeadLetterTopic), count(*q.DeadLetters, "dead letter"))
	}
	for _, f := range q.RetentionFindings() {
		fmt.Fprintln(w, protocol.Printable(f.Problem))
	}
	for _, name := range slices.Sorted(maps.Keys(q.Configs)) {
		fmt.Fprintf(w, "  %s=%s\n", cell(name), cell(q.Configs[name]))
	}
	fmt.Fprintln(w)
	t := table{columns: []string{"topic", "partition", "start", "end", "ready", "delayed", "blocked", "in flight"}}
	for _, p := range q.Partitions {
		row, s := []any{p.Topic, p.Partition, nil, nil, nil, nil, nil, nil}, p.Status
		if p.Error == "" && s.StartOffset >= 0 {
			copy(row[2:], []any{s.StartOffset, s.EndOffset, s.Ready + s.Unscanned, s.Delayed, s.Blocked, s.InFlight})
		}
		t.rows = append(t.rows, row)
		if problem := p.Error + cmp.Or(s.FilterError, s.LogError, s.DeadLetterError); problem != "" {
			warnings = append(warnings, fmt.Sprintf("%s-%d: %s", p.Topic, p.Partition, problem))
		}
	}
	if s := q.Total(); len(q.Partitions) > 1 {
		row := []any{"(total)", nil, nil, nil, nil, nil, nil, nil}
		if !slices.ContainsFunc(q.Partitions, func(p groupadmin.QueuePartition) bool { return p.Error != "" }) {
			copy(row[4:], []any{s.Ready + s.Unscanned, s.Delayed, s.Blocked, s.InFlight})
		}
		t.rows = append(t.rows, row)
	}
	err := out.print(c, t)
	warnEach(c, cells(warnings))
	return err
}

// recordFlags name one record of a queue.
type recordFlags struct {
	topic, key string
	partition  int32
	offset     int64
}

func (f *recordFlags) flag(c *cobra.Command) {
	c.Flags().StringVarP(&f.topic, "topic", "t", "", "only this `TOPIC` of the queue")
	c.Flags().Int32VarP(&f.partition, "partition", "p", -1, "only this partition; -1 means all")
	c.Flags().Int64Var(&f.offset, "offset", -1, "the record at this offset")
	c.Flags().Lookup("offset").DefValue = "0" // or the help shows a default
	c.Flags().StringVarP(&f.key, "key", "k", "", "the oldest unfinished record with this `KEY`; needs key order")
	c.MarkFlagsMutuallyExclusive("offset", "key")
}

func (f *recordFlags) question(c *cobra.Command) (groupadmin.QueueQuestion, error) {
	q := groupadmin.QueueQuestion{Topic: f.topic}
	if f.partition < -1 {
		return q, usageErrorf(c, "invalid --partition %d: it is negative", f.partition)
	}
	if f.partition >= 0 {
		q.Partition = &f.partition
	}
	if c.Flags().Changed("offset") {
		if q.Offset = &f.offset; f.offset < 0 {
			return q, usageErrorf(c, "invalid --offset %d: it must not be negative", f.offset)
		}
	}
	if c.Flags().Changed("key") {
		if q.Key = []byte(f.key); f.key == "" {
			return q, usageErrorf(c, "--key must not be empty")
		}
	}
	return q, nil
}

func newQueueExplain(to *connection) *cobra.Command {
	var record recordFlags
	var out output
	c := &cobra.Command{
		Use:   "explain NAME",
		Short: "Explain why a queue, an offset or a key is not moving, and what to do",
		Example: `  ottla queue explain jobs
  ottla queue explain jobs --partition 0 --offset 17
  ottla queue explain jobs --key customer-42`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeGroups,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			question, err := record.question(c)
			if err != nil {
				return err
			}
			findings, err := groupadmin.ExplainQueue(c.Context(), cl, args[0], question)
			if err != nil {
				return err
			}
			if out.json() {
				return out.value(c, findings)
			}
			var text strings.Builder
			for _, f := range findings {
				fmt.Fprintln(&text, protocol.Printable(f.Problem))
				if f.Advice != "" {
					fmt.Fprintln(&text, " ", protocol.Printable(f.Advice))
				}
			}
			_, err = fmt.Fprint(c.OutOrStdout(), text.String())
			return err
		}),
	}
	record.flag(c)
	out.flag(c)
	return c
}

func newQueueUnblock(to *connection) *cobra.Command {
	var record recordFlags
	var retry, skip bool
	var out output
	c := &cobra.Command{
		Use:   "unblock NAME",
		Short: "Retry or skip a failed record that blocks its key",
		Long: `With ottla.share.order.on.failure=block, a record that is rejected or reaches the delivery limit
holds back the later records with its key. This command resolves one such record, which --key or
--offset names.`,
		Example: `  ottla queue unblock payments --key account-7 --retry
  ottla queue unblock payments --partition 0 --offset 17 --skip`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeGroups,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			question, err := record.question(c)
			if err != nil {
				return err
			}
			if !retry && !skip { // --retry=false must not give the record up
				return usageErrorf(c, "give --retry or --skip")
			}
			at, err := groupadmin.UnblockQueue(c.Context(), cl, args[0], question, retry)
			if err != nil {
				return err
			}
			return out.print(c, table{[]string{"topic", "partition", "offset", "retried"},
				[][]any{{at.Topic, at.Partition, at.Status.Explanation.Offset, retry}}})
		}),
	}
	record.flag(c)
	c.Flags().BoolVar(&retry, "retry", false, "deliver the record once more")
	c.Flags().BoolVar(&skip, "skip", false, "give the record up; it goes to the dead-letter topic if there is one")
	c.MarkFlagsOneRequired("offset", "key")
	c.MarkFlagsOneRequired("retry", "skip")
	c.MarkFlagsMutuallyExclusive("retry", "skip")
	out.flag(c)
	return c
}

func newQueueRedrive(to *connection) *cobra.Command {
	var o groupadmin.RedriveOptions
	var out output
	c := &cobra.Command{
		Use:   "redrive NAME",
		Short: "Send a queue's dead letters back to its topic",
		Long: `Produce a queue's dead letters to the partitions that they came from, with their keys, values and
headers, but without a delay or TTL header. If a dead letter holds only a position, the record is
read from there. The dead letters stay in their topic, and the next run starts after them.

Each letter is sent once, even if a run is interrupted or two run at the same time. Only the queue
gets the new records: consumers, tables and other queues pass over them.`,
		Example: `  ottla queue redrive jobs --dry-run
  ottla queue redrive jobs --count 100
  ottla queue redrive billing --to billing-retries`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeGroups,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			if o.Max < 0 {
				return usageErrorf(c, "invalid --count %d: it must not be negative", o.Max)
			}
			done, err := groupadmin.Redrive(c.Context(), cl, args[0], o)
			if errors.Is(err, groupadmin.ErrReachesAllReaders) {
				err = fmt.Errorf("%w. Accept that with --all-readers, or name another topic with --to", err)
			}
			switch {
			case err != nil && done.Sent+done.MissingCount == 0:
				return err
			case out.json():
				return errors.Join(err, out.value(c, done))
			}
			_, failed := fmt.Fprint(c.OutOrStdout(), formatRedrive(done, o))
			return errors.Join(err, failed)
		}),
	}
	c.Flags().BoolVarP(&o.DryRun, "dry-run", "n", false, "count the dead letters, and send nothing")
	c.Flags().Int64VarP(&o.Max, "count", "c", 0, "stop after this many dead letters; 0 means no limit")
	c.Flags().StringVar(&o.To, "to", "", "send the records to this `TOPIC` instead of their own")
	c.Flags().BoolVar(&o.AllReaders, "all-readers", false, "give the records to every group and table of their topic")
	out.flag(c)
	return c
}

func formatRedrive(done *groupadmin.Redriven, o groupadmin.RedriveOptions) string {
	text, verb := "No dead letters to send.\n", "Sent"
	if o.DryRun {
		verb = "Would send"
	}
	if done.Sent > 0 {
		text = fmt.Sprintf("%s %s to %s.\n", verb, count(done.Sent, "dead letter"), cell(admin.Abbreviate(done.Topics)))
	}
	if done.SentBefore > 0 {
		text = fmt.Sprintf("Completed another redrive of %s.\n", count(done.SentBefore, "dead letter")) + text
	}
	if done.MissingCount > 0 {
		text += fmt.Sprintf("Cannot send %s with only a position, because the original is gone: %s.\n",
			count(done.MissingCount, "dead letter"), cell(strings.Join(done.Missing, ", ")))
	}
	return text
}

func newQueueDelete(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a queue's share group and configs, and keep its topics",
		Long: `Delete a queue's share group, which must have no members, with its configs and all knowledge of
which records were acknowledged or sent back. This cannot be undone: the trash holds only topics.
"ottla topic delete" deletes the topics. A new queue of this name gets only the records written after
the deletion.
SQS workers and push are not members, and cause only a warning.`,
		Example:           "  ottla queue delete jobs",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeGroups,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			served := groupadmin.QueueServesLeases(c.Context(), cl, args[0])
			err := groupadmin.DeleteQueue(c.Context(), cl, args[0])
			if err == nil && served {
				warnf(c, "SQS workers or push were using queue %s, and get no more records", cell(args[0]))
			}
			return err
		}),
	}
}
