package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
)

const (
	maxConcurrency = 100
	// maxRenewInterval keeps the connection that holds a long lock from being closed as idle.
	maxRenewInterval = 5 * time.Second
)

// checkExec refuses the flags that do not go with --exec, or not without it.
func (f *consumeFlags) checkExec(c *cobra.Command) error {
	switch given := c.Flags().Changed; {
	case !given("exec") && given("concurrency"):
		return usageErrorf(c, "--concurrency needs --exec")
	case !given("exec"):
		return nil
	case !f.share:
		return usageErrorf(c, "--exec needs --share")
	case f.concurrency < 1 || f.concurrency > maxConcurrency:
		return usageErrorf(c, "invalid --concurrency %d: use 1 to %d", f.concurrency, maxConcurrency)
	}
	for _, name := range []string{"ack", "keys", "output", "decode", "filter", "progress"} {
		if c.Flags().Changed(name) {
			return usageErrorf(c, "--%s cannot be used with --exec: the command gets each record as it is, and its "+
				"exit status is the acknowledgement", name)
		}
	}
	return checkShellCommand(c.Context(), f.exec)
}

// jobRunner is one run of "consume --share --exec", or the part of a jobPiper that takes jobs.
type jobRunner struct {
	*shareConsumer
	c *cobra.Command
	// No record is taken after taking ends, and the commands are killed when running does.
	taking, running context.Context

	claimed     atomic.Int64 // jobs that workers have run or wait for
	unconfirmed atomic.Int64 // jobs that have succeeded, but are not known to be accepted
}

func (s *shareConsumer) runJobs(c *cobra.Command) error {
	taking, stop := context.WithCancel(c.Context())
	defer stop()
	running, release := untilSecondSignal(context.WithoutCancel(taking))
	defer release()
	watchOf(taking).persistIfHealthy()
	r := &jobRunner{shareConsumer: s, c: c, taking: taking, running: running}
	errs := make([]error, s.concurrency)
	async.Times(len(errs), func(i int) {
		if errs[i] = r.asMember(r.work); errs[i] != nil {
			stop()
		}
	})
	if running.Err() != nil {
		return &interruptedError{"the running commands were killed, and their records return to the queue"}
	}
	if n := r.unconfirmed.Load(); n > 0 {
		errs = append(errs, fmt.Errorf("%s succeeded but could not be accepted, and may run again", count(n, "job")))
	}
	return cmp.Or(errs...)
}

// untilSecondSignal returns a context that the second signal ends. Only the third ends the process.
func untilSecondSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		defer cancel()
		defer signal.Stop(signals)
		for range 2 {
			select {
			case <-signals:
			case <-ctx.Done():
			}
		}
	}()
	return ctx, cancel
}

// asMember calls work with a member of its own.
func (r *jobRunner) asMember(work func(context.Context, *groupadmin.QueueWorker) error) error {
	alive, abandon := withGrace(r.running, stopGrace)
	defer abandon()
	cl, err := r.to.clientUntil(r.c.Context(), alive)
	if err != nil {
		return err
	}
	defer cl.Close()
	w := groupadmin.JoinQueue(alive, cl, r.queue, r.topic)
	defer func() {
		defer time.AfterFunc(stopGrace, abandon).Stop()
		if err := w.Leave(alive); err != nil {
			warnf(r.c, "%v", err)
		}
	}()
	return work(alive, w)
}

// work runs one job after another.
func (r *jobRunner) work(ctx context.Context, w *groupadmin.QueueWorker) error {
	for r.count <= 0 || r.claimed.Add(1) <= r.count {
		jobs, err := r.next(w, 1)
		if len(jobs) == 0 {
			return err
		}
		if err := r.runJob(ctx, w, jobs[0]); err != nil {
			return err
		}
	}
	return nil
}

// next waits for up to limit jobs. It returns none if the worker should stop.
func (r *jobRunner) next(w *groupadmin.QueueWorker, limit int) ([]*groupadmin.Job, error) {
	// A fetch that is under way may lock a record, so it gets to finish, and that job runs.
	fetching, cancel := withGrace(r.taking, stopGrace)
	defer cancel()
	stalls := newStallReporter(r.c.ErrOrStderr())
	for r.taking.Err() == nil && (r.pipe == nil || !r.pipe.readerGone()) {
		jobs, err := w.TakeUpTo(fetching, limit)
		err = admin.ToRead.Group(r.queue).Cannot("consume queue", err, "")
		if len(jobs) > 0 || groupadmin.IsRefusal(err) {
			return jobs, err
		}
		stalls.check(r.taking, func(ctx context.Context) error { return cmp.Or(r.findUnreadable(ctx), err) })
		if r.exitAtEnd {
			if drained, err := r.nothingReady(r.taking); drained || err != nil && r.taking.Err() == nil {
				return nil, err
			}
		}
		if err != nil {
			retry.Sleep(r.taking, shareIdle)
		}
	}
	return nil, nil
}

// runJob runs the command and acknowledges its record. It fails if the command cannot be started, which
// would use up the deliveries of every record in the queue.
func (r *jobRunner) runJob(ctx context.Context, w *groupadmin.QueueWorker, job *groupadmin.Job) error {
	name := fmt.Sprintf("offset %d of %s-%d", job.Record.Offset, r.topic, job.Record.Partition)
	failure := r.runRenewing(ctx, w, job, name)
	if failure == nil {
		if err := w.Acknowledge(ctx, job, kgo.AckAccept); err != nil {
			r.unconfirmed.Add(1)
			warnf(r.c, "cannot accept %s, so its job may run again: %v", name, err)
		}
		return nil
	}
	if err := w.Acknowledge(ctx, job, kgo.AckRelease); err != nil {
		warnf(r.c, "cannot release %s, which returns to the queue when its lock ends: %v", name, err)
	}
	if errors.Is(failure, errCannotStart) {
		return fmt.Errorf("%w; stopped at %s, so that the other records keep their deliveries", failure, name)
	}
	warnf(r.c, "the command failed for %s, in delivery %d: %v", name, job.Deliveries, failure)
	return nil
}

// runRenewing runs the command, and renews the record's lock until it has exited.
func (r *jobRunner) runRenewing(ctx context.Context, w *groupadmin.QueueWorker, job *groupadmin.Job, name string) error {
	exited := make(chan error, 1)
	go func() { exited <- runShellCommand(r.running, r.exec, job) }()
	renew, stopping := time.Tick(min(job.Lock/3, maxRenewInterval)), r.c.Context().Done()
	for reported := false; ; {
		select {
		case err := <-exited:
			return err
		case <-stopping:
			stopping = nil
			fmt.Fprintf(r.c.ErrOrStderr(), "Waiting for the job of %s; a second signal kills it.\n", name)
		case <-renew:
			if err := w.Acknowledge(ctx, job, kgo.AckRenew); err != nil && !reported {
				reported = true
				warnf(r.c, "cannot renew the lock on %s, so another worker may run its job too: %v", name, err)
			}
		}
	}
}
