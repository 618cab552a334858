package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/trashadmin"
)

var ackTypes = map[string]kgo.AckStatus{"accept": kgo.AckAccept, "release": kgo.AckRelease, "reject": kgo.AckReject}

// shareConsumer is one run of "consume --share".
type shareConsumer struct {
	*consumeFlags
	topic, queue string
	cl           *kgo.Client
	// inspector asks for the queue's counts. On cl, the question would wait behind a parked fetch.
	inspector *kgo.Client
	ackErr    atomic.Pointer[error] // of the first acknowledgement that failed
}

// runShare reads as a member of a share group, and acknowledges each record after printing it.
func (f *consumeFlags) runShare(c *cobra.Command, w io.Writer, topic string) (err error) {
	if _, ok := ackTypes[f.ack]; !ok {
		return usageErrorf(c, "invalid --ack %q: use accept, release or reject", f.ack)
	}
	if c.Flags().Changed("offset") || len(f.partitions) > 0 {
		return usageErrorf(c, "--offset and --partition cannot be used with --share: the queue chooses the records")
	}
	if c.Flags().Changed("isolation") {
		return usageErrorf(c, `--isolation cannot be used with --share: "ottla queue create --isolation" sets it`)
	}
	ctx, s := c.Context(), &shareConsumer{consumeFlags: f, topic: topic, queue: cmp.Or(f.group, topic)}
	if s.inspector, err = f.to.client(ctx); err != nil {
		return err
	}
	defer s.inspector.Close()
	if _, err := f.spans(ctx, s.inspector, topic); err != nil && s.findDeleted(ctx) == nil { // it must exist
		return err
	}
	if f.exec != "" {
		return s.runJobs(c)
	}
	if f.pipe != nil {
		return s.pipeJobs(c)
	}
	backoff := s.inspector.OptValue(kgo.RetryBackoffFn).(func(int) time.Duration)
	opts := []kgo.Opt{kgo.ShareGroup(s.queue), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(shareIdle),
		// The client finishes its pause after a failed fetch before it leaves the group, and its default of up
		// to 5 s outlasts the grace. The member would then keep its partitions until its session expires.
		kgo.RetryBackoffFn(func(fails int) time.Duration { return min(backoff(fails), time.Second) }),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				s.ackErr.CompareAndSwap(nil, &err)
			}
		})}
	if f.count > 0 { // a record that is fetched but not printed would use up one of its deliveries
		opts = append(opts, kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict())
	}
	alive, abandon := withGrace(ctx, 2*stopGrace)
	defer abandon()
	if s.cl, err = f.to.clientUntil(ctx, alive, opts...); err != nil {
		return err
	}
	watchOf(ctx).persistIfHealthy()
	err = s.poll(ctx, bufio.NewWriterSize(w, 64<<10), newStallReporter(c.ErrOrStderr()))
	defer time.AfterFunc(reachTimeout, abandon).Stop()
	defer s.cl.Close()
	failed := s.cl.FlushAcks(alive)
	if refused := s.ackErr.Load(); refused != nil {
		failed = *refused
	}
	if failed != nil {
		return errors.Join(err, fmt.Errorf("cannot acknowledge: %w; the queue may deliver some records again", failed))
	}
	return err
}

// shareIdle is how long a poll waits before --exit-at-end looks at the queue.
const shareIdle = 250 * time.Millisecond

func (s *shareConsumer) poll(ctx context.Context, out *bufio.Writer, stalls *stallReporter) error {
	p := startProgress("consumed", s.progress)
	defer p.end()
	drained := false
	for printed := int64(0); s.count <= 0 || printed < s.count; {
		wait, cancel := context.WithTimeout(ctx, shareIdle)
		fetches := s.cl.PollRecords(wait, int(max(s.count-printed, 0)))
		cancel()
		if ctx.Err() != nil {
			return nil // interrupted: closing the client releases what was not printed
		}
		if err := fetches.Err(); err != nil && !errors.Is(err, context.DeadlineExceeded) && !kerr.IsRetriable(err) {
			return admin.ToRead.Group(s.queue).Cannot("consume queue", err, "")
		}
		records := fetches.Records()
		if len(records) > 0 {
			stalls.progressed()
		}
		stalls.check(ctx, s.findUnreadable)
		if len(records) == 0 && s.exitAtEnd {
			if drained { // and a record that was on its way then has had time to arrive
				return nil
			}
			var err error
			if drained, err = s.drained(ctx); err != nil && ctx.Err() == nil {
				return err
			}
			continue
		}
		done, err := s.printBatch(ctx, out, records, &printed, p)
		for _, r := range done {
			r.Ack(ackTypes[s.ack])
		}
		if err != nil {
			return err // closing the client releases the other records
		}
		drained = false
	}
	return nil
}

// findDeleted returns an error if the topic is in the trash, and no other has its name.
func (s *shareConsumer) findDeleted(ctx context.Context) error {
	if trashadmin.IsDeleted(ctx, s.inspector, s.topic) {
		return fmt.Errorf("topic %s is in the trash", s.topic)
	}
	return nil
}

// findUnreadable returns why no leader can read records of the topic. It ignores all other failures.
func (s *shareConsumer) findUnreadable(ctx context.Context) error {
	if q, err := groupadmin.DescribeQueue(ctx, s.inspector, s.queue); err == nil {
		for _, p := range q.Partitions {
			if p.Topic == s.topic && p.Error == "" && p.Status.LogError != "" {
				return fmt.Errorf("cannot read records of partition %s-%d: %s", p.Topic, p.Partition, p.Status.LogError)
			}
		}
	}
	return s.findDeleted(ctx)
}

// drained is nothingReady once the acknowledgements have arrived.
func (s *shareConsumer) drained(ctx context.Context) (bool, error) {
	if err := s.cl.FlushAcks(ctx); err != nil {
		return false, err
	}
	return s.nothingReady(ctx)
}

// nothingReady reports whether no record of the topic is ready.
func (s *shareConsumer) nothingReady(ctx context.Context) (bool, error) {
	q, err := groupadmin.DescribeQueue(ctx, s.inspector, s.queue)
	if errors.Is(err, kerr.GroupIDNotFound) { // the first heartbeat creates it
		return false, nil
	}
	if err != nil {
		return false, err
	}
	drained := slices.Contains(q.Topics, s.topic)
	for _, p := range q.Partitions {
		switch {
		case p.Topic != s.topic:
		case p.Error != "":
			return false, fmt.Errorf("--exit-at-end: cannot count the records of %s-%d: %s", p.Topic, p.Partition, p.Error)
		case p.Status.StartOffset < 0 || p.Status.Ready+p.Status.Unscanned > 0:
			drained = false
		}
	}
	return drained, nil
}
