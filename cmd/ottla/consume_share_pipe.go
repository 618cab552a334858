package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
)

// A job that is fetched and not read loses one of its deliveries. So the worker fetches one more job for every
// readPerFetched that its reader has taken in a row at a rate of at least one fetch per slowBatch.
const (
	readPerFetched = 16
	maxFetched     = 500
	slowBatch      = time.Second
)

// jobPiper is one run of "consume --share" into a pipe. It writes one job at a time, and acknowledges it when the
// reader has taken it.
type jobPiper struct {
	*jobRunner
	out     *bufio.Writer
	printed int64
	ackErr  error // the first failure
}

func (s *shareConsumer) pipeJobs(c *cobra.Command) error {
	watchOf(c.Context()).persistIfHealthy()
	running, cancel := withGrace(c.Context(), stopGrace)
	defer cancel()
	p := &jobPiper{
		jobRunner: &jobRunner{shareConsumer: s, c: c, taking: c.Context(), running: running},
		out:       bufio.NewWriterSize(s.pipe, 64<<10),
	}
	err := p.asMember(p.run)
	if errors.Is(err, errReaderGone) {
		err = nil
	}
	if p.ackErr != nil {
		return errors.Join(err, fmt.Errorf("cannot acknowledge: %w; the queue may deliver some records again", p.ackErr))
	}
	return err
}

func (p *jobPiper) run(ctx context.Context, w *groupadmin.QueueWorker) error {
	progress := startProgress("consumed", p.progress)
	defer progress.end()
	for streak := 0; p.count <= 0 || p.printed < p.count; {
		limit := min(1+streak/readPerFetched, maxFetched)
		if p.count > 0 {
			limit = int(min(int64(limit), p.count-p.printed))
		}
		jobs, err := p.next(w, limit)
		if len(jobs) == 0 {
			return err
		}
		began := time.Now()
		if err := p.handOver(ctx, w, jobs, progress); err != nil {
			return err // the other jobs return to the queue when the connection ends
		}
		if streak += len(jobs); time.Since(began) > slowBatch {
			streak = 0
		}
	}
	return nil
}

// handOver keeps the unread jobs locked for as long as the reader takes.
func (p *jobPiper) handOver(
	ctx context.Context, w *groupadmin.QueueWorker, jobs []*groupadmin.Job, progress *progress,
) error {
	var acknowledged, read int
	acknowledge := func() {
		p.ackErr = cmp.Or(p.ackErr, w.AcknowledgeAll(ctx, jobs[acknowledged:read], ackTypes[p.ack]))
		acknowledged = read
	}
	defer acknowledge()
	renewed := time.Now()
	p.pipe.waiting = func() {
		if time.Since(renewed) < min(jobs[0].Lock/3, maxRenewInterval) {
			return
		}
		acknowledge()
		if err := w.AcknowledgeAll(ctx, jobs[read:], kgo.AckRenew); err != nil {
			warnf(p.c, "cannot renew the locks of unread records, so another worker may get them too: %v", err)
		}
		renewed = time.Now()
	}
	for _, job := range jobs {
		p.deliveries = int32(job.Deliveries)
		done, err := p.printBatch(p.taking, p.out, []*kgo.Record{job.Record}, &p.printed, progress)
		if read += len(done); err != nil || p.taking.Err() != nil || (p.count > 0 && p.printed == p.count) {
			return err
		}
	}
	return nil
}
