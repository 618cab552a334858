package tier

// This file turns the errors of jobs into back-off, status and log lines. The callers of its
// methods hold Manager.mu.

import (
	"errors"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 10 * time.Second
	// maxHeldBackoff is shorter, because a held partition is offline until its claim succeeds.
	maxHeldBackoff = time.Second
	// catalogPatience is how long the catalog may be unavailable before readers and the log hear of
	// it. It is unavailable for a moment whenever one of its shards changes its leader.
	catalogPatience = 5 * time.Second
)

// errOvertaken ends a job that the partition's state has overtaken. It is no failure: the job is
// planned again.
var errOvertaken = errors.New("the partition has changed meanwhile")

// failure is an error with the cause under which it is reported.
type failure struct {
	cause       Wait
	err         error
	since, last time.Time // of the first and the latest attempt that failed for this cause
}

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// failed gives err a cause, unless it is nil or has one.
func failed(cause Wait, err error) error {
	if _, ok := errors.AsType[*failure](err); ok || err == nil {
		return err
	}
	return &failure{cause: cause, err: err}
}

// outage is a cause that all partitions share, and that is logged once for all of them.
type outage struct {
	jobs   int // whose last attempt failed for it
	logged bool
}

func backoff(attempts int) time.Duration { return min(minBackoff<<min(attempts-1, 16), maxBackoff) }

func (p *Partition) recordOutcome(kind jobKind, err error, now time.Time) {
	j := &p.jobs[kind]
	switch {
	case err == nil:
		p.clearFailure(kind, true)
	case errors.Is(err, errOvertaken), leadershipChanged(err):
		j.notBefore, p.backlog.stale = now.Add(minBackoff), true
	default:
		f := &failure{cause: WaitLog, err: err, since: now, last: now}
		if known, ok := errors.AsType[*failure](err); ok {
			f.cause = known.cause
		}
		p.recordFailure(kind, f)
	}
}

// leadershipChanged tells whether a Leader has refused a call because the leadership is over, which
// Close follows, or because its log has changed. The catalog's errors may have the same codes.
func leadershipChanged(err error) bool {
	_, classified := errors.AsType[*failure](err)
	return !classified && (errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.LeaderNotAvailable))
}

func (p *Partition) recordFailure(kind jobKind, f *failure) {
	m, j := p.m, &p.jobs[kind]
	m.metrics.failures.WithLabelValues(jobNames[kind]).Inc()
	attempts, shared := j.attempts+1, m.outages[f.cause]
	repeated := j.failure != nil && j.failure.cause == f.cause
	if repeated {
		f.since = j.failure.since
	} else if p.clearFailure(kind, false); shared != nil {
		shared.jobs++
	}
	delay := backoff(attempts)
	switch {
	case kind == rewriteJob:
		delay *= rewriteBackoffFactor
	case p.held:
		delay = min(delay, maxHeldBackoff)
	}
	j.failure, j.attempts, j.notBefore = f, attempts, f.last.Add(delay)

	if shared == nil && repeated {
		return
	}
	if shared != nil {
		if shared.logged || f.cause == WaitCatalog && f.last.Sub(f.since) < catalogPatience {
			return
		}
		shared.logged = true
	}
	m.o.Logger.Warn("tiered storage is failing; retrying", slog.String("cause", string(f.cause)),
		slog.String("operation", jobNames[kind]), slog.String("partition", p.name.String()), slog.Any("error", f.err))
}

// clearFailure forgets the failure of a job that has succeeded, or that is no longer needed.
func (p *Partition) clearFailure(kind jobKind, succeeded bool) {
	j := &p.jobs[kind]
	f := j.failure
	if f == nil {
		return
	}
	j.failure, j.attempts, j.notBefore = nil, 0, time.Time{}
	attrs := []any{slog.String("cause", string(f.cause))}
	if shared := p.m.outages[f.cause]; shared != nil {
		if shared.jobs--; shared.jobs > 0 || !shared.logged {
			return
		}
		shared.logged = false
	} else {
		attrs = append(attrs, slog.String("partition", p.name.String()))
	}
	if succeeded {
		p.m.o.Logger.Info("tiered storage has recovered", attrs...)
	}
}
