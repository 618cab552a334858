package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/base/retry"
)

// audience is this process as a member of a group: which partitions it has been given.
type audience struct {
	mu    sync.Mutex
	given bool // it has had an assignment, be it of nothing
	owned map[int32]bool
}

func (a *audience) own(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	a.change(topics, func(p int32) { a.owned[p] = true })
}

func (a *audience) lose(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	a.change(topics, func(p int32) { delete(a.owned, p) })
}

func (a *audience) change(topics map[string][]int32, f func(int32)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.given = true
	for _, partitions := range topics {
		for _, p := range partitions {
			f(p)
		}
	}
}

// passed tells whether nothing is left of the spans of the partitions that the member has. What other members read is theirs to end.
func (a *audience) passed(spans map[int32]*span) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for p := range a.owned {
		if spans[p] != nil {
			return false
		}
	}
	return a.given
}

// groupOffset reads --offset where a group has committed nothing: anything between has to be said to the group itself (group reset-offsets).
func (f *consumeFlags) groupOffset() (kgo.Offset, error) {
	switch f.offset {
	case "start":
		return kgo.NewOffset().AtStart(), nil
	case "end":
		return kgo.NewOffset().AtEnd(), nil
	}
	return kgo.Offset{}, fmt.Errorf("invalid --offset %q: with --group, use start or end; "+
		`to start elsewhere, run "ottla group reset-offsets" first`, f.offset)
}

// runGroup reads as a member of a group. What has been printed is committed: at the end, and every few seconds.
func (f *consumeFlags) runGroup(c *cobra.Command, w io.Writer, topic string) error {
	ctx := c.Context()
	reset, err := f.groupOffset()
	if err != nil {
		return err
	}
	if len(f.partitions) > 0 {
		return errors.New("--partition cannot be used with --group: the group assigns the partitions")
	}
	spans, err := f.groupSpans(c, topic)
	if err != nil {
		return err
	}
	if f.exitAtEnd && len(spans) == 0 {
		return nil
	}
	a := &audience{owned: map[int32]bool{}}
	// The last commit has a grace of its own, after that of a blocked write to standard output.
	alive, abandon := withGrace(ctx, 2*stopGrace)
	defer abandon()
	cl, err := f.to.clientUntil(ctx, alive, kgo.ConsumerGroup(f.group), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(reset), kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll(), kgo.KeepControlRecords(),
		kgo.OnPartitionsAssigned(a.own), kgo.OnPartitionsRevoked(a.revoked), kgo.OnPartitionsLost(a.lose),
		f.isolationOpt())
	if err != nil {
		return err
	}
	p := startProgress("consumed", f.progress)
	defer p.end()
	out := bufio.NewWriterSize(w, 64<<10)
	watchOf(ctx).persistIfHealthy()
	err = f.pollGroup(ctx, cl, topic, out, spans, a, p)
	patience := reachTimeout
	if ctx.Err() != nil {
		patience = stopGrace
	}
	defer time.AfterFunc(patience, abandon).Stop()
	defer cl.CloseAllowingRebalance()
	if failed := cl.CommitMarkedOffsets(alive); failed != nil {
		if alive.Err() != nil {
			failed = errors.New("the coordinator does not answer")
		}
		return errors.Join(err, fmt.Errorf("cannot commit offsets: %w; the group may consume the last records again",
			failed))
	}
	return err
}

// revoked commits what has been printed before another member begins there.
func (a *audience) revoked(ctx context.Context, cl *kgo.Client, topics map[string][]int32) {
	_ = cl.CommitMarkedOffsets(ctx) // whoever comes next reads a little twice otherwise
	a.lose(ctx, cl, topics)
}

// awaitCoordinator repeats a request to a group's coordinator for up to 30 seconds while its error
// is retriable. Apache Kafka has no coordinator until it has created __consumer_offsets.
func awaitCoordinator[T any](ctx context.Context, request func() (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		result, err := request()
		if !kerr.IsRetriable(err) || !retry.Sleep(ctx, 250*time.Millisecond) {
			return result, err
		}
	}
}

// groupSpans is what the group has not read yet of each partition, up to what is the end now.
func (f *consumeFlags) groupSpans(c *cobra.Command, topic string) (map[int32]*span, error) {
	ctx := c.Context()
	cl, err := f.to.client(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	spans, err := f.spans(ctx, cl, topic)
	if err != nil {
		return nil, err
	}
	committed, err := awaitCoordinator(ctx, func() (kadm.OffsetResponses, error) {
		return adm.FetchOffsetsForTopics(ctx, f.group, topic)
	})
	if err != nil {
		return nil, err
	}
	var resumed int64
	committed.Each(func(o kadm.OffsetResponse) {
		if s := spans[o.Partition]; s != nil && o.At >= 0 {
			s.next = o.At
			resumed++
		}
	})
	if resumed > 0 && c.Flags().Changed("offset") {
		warnf(c, `--offset has no effect on %s with a committed offset; "ottla group reset-offsets" moves the group`,
			count(resumed, "partition"))
	}
	err = f.endAtOpenTransactions(c, cl, topic, spans)
	maps.DeleteFunc(spans, func(_ int32, s *span) bool { return s.next >= s.end })
	return spans, err
}

// lookAgain is how often a member looks whether it is done: its last partition may have gone to another.
const lookAgain = 500 * time.Millisecond

// exactlyCommitted is how many records go into a pipe one at a time, so that the group commits no more than a reader
// such as "head" has wanted. Later ones go in bulk: that is much faster, and an offset can be reset.
const exactlyCommitted = 10_000

func (f *consumeFlags) pollGroup(
	ctx context.Context, cl *kgo.Client, topic string, out *bufio.Writer, spans map[int32]*span, a *audience,
	p *progress,
) error {
	var printed int64
	stalls := newStallReporter(stderr)
	diagnose := func(ctx context.Context) error {
		if f.exitAtEnd && f.dropErased(ctx, topic, spans) {
			return nil
		}
		resets, _ := f.spans(ctx, cl, topic) // for partitions without a committed offset
		positions := positionsOf(resets)
		committed, err := kadm.NewClient(cl).FetchOffsets(ctx, f.group)
		if err != nil {
			return nil // the positions are unknown, and the poll reports what concerns the group
		}
		for partition, o := range committed[topic] {
			positions[partition] = o.At
		}
		return groupadmin.FindUnreadable(ctx, cl, topic, positions)
	}
	for {
		if f.exitAtEnd && a.passed(spans) {
			return nil
		}
		stalls.check(ctx, diagnose)
		poll, cancel := context.WithTimeout(ctx, lookAgain)
		fetches := cl.PollFetches(poll)
		cancel()
		if ctx.Err() != nil {
			return nil // interrupted: what was read has been printed
		}
		records, err := fetches.Records(), fetches.Err()
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		if len(records) > 0 {
			stalls.progressed()
		}
		for len(records) > 0 {
			n := len(records)
			if f.pipe != nil && printed < exactlyCommitted {
				n = 1
			}
			done, err := f.printBatch(ctx, out, records[:n], &printed, p)
			cl.MarkCommitRecords(done...)
			if errors.Is(err, errReaderGone) {
				return nil
			}
			if err != nil || f.count > 0 && printed == f.count {
				return err
			}
			records = records[n:]
		}
		f.passed(fetches, spans)
		cl.AllowRebalance()
	}
}
