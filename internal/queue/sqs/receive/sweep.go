package receive

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/lease"
	"ottla/protocol"
)

// How long a sweep waits for a leader.
const (
	slowTime    = 250 * time.Millisecond // before it asks the next, or returns the records that it has
	overdueTime = 2 * time.Second        // before it reports that the others have no records
	answerTime  = 5 * time.Second        // before it reports that none has answered
	// slowAnswerTime replaces the last two for a slow source. The request's own deadline still applies.
	slowAnswerTime = 20 * time.Second
	// leaseTime bounds the call itself. It is long, because only records that arrive can be given back.
	leaseTime = 30 * time.Second
)

// The records of a Lease are in no memory budget before they reach the caller, so the calls to one source are bounded.
const (
	maxLeases  = 128     // at a time
	leaseBytes = 8 << 20 // the nth of them may take an nth of this, or one record
)

var errNoLeaders = protocol.Errorf(kerr.LeaderNotAvailable, "no partition of the queue has a leader")

// outcome is the result of a sweep.
type outcome struct {
	records []lease.Record
	full    bool  // a leader has too many records in flight
	err     error // why no leader has answered; nil if one has
}

// sweep collects records for one caller.
type sweep struct {
	outcome
	q       *queue
	left    lease.Demand // what is still wanted
	pending []*source
	answers chan answer // unbuffered, so that either the sweep or the sender owns the records
	done    chan struct{}
}

type answer struct {
	from    *source
	records []lease.Record
	err     error
}

// sweep asks the sources in order until the demand is met.
func (q *queue) sweep(ctx context.Context, d lease.Demand, sources []*source) outcome {
	w := &sweep{outcome: outcome{err: errNoLeaders}, q: q, left: d, answers: make(chan answer), done: make(chan struct{})}
	defer close(w.done)
	began := time.Now()
	for _, s := range sources {
		if ctx.Err() != nil || q.ctx.Err() != nil {
			w.fail(s.timedOut())
			break
		}
		w.ask(s)
		for slow := time.Now().Add(slowTime); slices.Contains(w.pending, s) && !w.satisfied(); {
			if !w.await(ctx, slow) {
				break
			}
		}
		if w.satisfied() || len(w.records) > 0 && len(w.pending) > 0 {
			break
		}
	}
	for len(w.records) == 0 && len(w.pending) > 0 {
		limit := overdueTime
		if w.err != nil {
			limit = answerTime
		}
		if !w.await(ctx, began.Add(limit)) && !w.awaitSlow(ctx, began.Add(slowAnswerTime)) {
			w.fail(w.pending[0].timedOut())
			break
		}
	}
	return w.outcome
}

// satisfied reports whether another record like the last would exceed the demand.
func (w *sweep) satisfied() bool {
	return len(w.records) > 0 && !w.fits(&w.records[len(w.records)-1])
}

func (w *sweep) fits(r *lease.Record) bool {
	return w.left.MaxRecords > 0 && size(r) <= w.left.MaxBytes
}

func size(r *lease.Record) int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}

// ask starts a Lease, which the end of the sweep does not interrupt.
func (w *sweep) ask(s *source) {
	q, d := w.q, w.left
	var err error
	if d.Partitions, err = q.nextPartitions(s); err != nil {
		w.fail(err)
		return
	}
	w.pending = append(w.pending, s)
	q.r.running.Go(func() {
		select {
		case s.leases <- struct{}{}:
			defer func() { <-s.leases }()
		case <-w.done:
			return
		}
		d.MaxBytes = min(d.MaxBytes, leaseBytes/len(s.leases))
		ctx, cancel := context.WithTimeout(q.r.ctx, leaseTime)
		defer cancel()
		overdue := time.AfterFunc(overdueTime, func() { q.addOverdue(s, 1) })
		records, err := q.r.o.Leader(s.broker).Lease(ctx, d)
		if !overdue.Stop() {
			if len(records) > 0 {
				s.lateAtMs.Store(time.Now().UnixMilli())
			}
			q.addOverdue(s, -1)
		}
		select {
		case w.answers <- answer{s, records, err}:
		case <-w.done:
			q.giveBack(records)
		}
	})
}

// await takes the next answer, and reports whether one came in time.
func (w *sweep) await(ctx context.Context, deadline time.Time) bool {
	select {
	case a := <-w.answers:
		w.take(a)
		return true
	case <-time.After(time.Until(deadline)):
	case <-ctx.Done():
	case <-w.q.ctx.Done():
	}
	return false
}

// awaitSlow is await while a slow source is pending and still leads. Without it, all that an overloaded leader leases
// would be given back.
func (w *sweep) awaitSlow(ctx context.Context, deadline time.Time) bool {
	i := slices.IndexFunc(w.pending, (*source).slow)
	if i < 0 {
		return false
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.pending[i].ctx, cancel)()
	return w.await(ctx, deadline)
}

func (w *sweep) take(a answer) {
	w.pending = slices.DeleteFunc(w.pending, func(s *source) bool { return s == a.from })
	if errors.Is(a.err, lease.ErrTooMany) {
		w.full = true
	} else if a.err != nil {
		w.fail(a.err)
		return
	}
	w.err = nil
	for i, r := range a.records {
		if len(w.records) > 0 && !w.fits(&r) {
			w.q.giveBack(a.records[i:]) // all the rest, which keeps the order of each key
			return
		}
		w.records = append(w.records, r)
		w.left.MaxRecords--
		w.left.MaxBytes -= size(&r)
	}
}

// fail notes a leader's error, unless another has answered or has failed for good.
func (w *sweep) fail(err error) {
	if retriable(w.err) {
		w.err = clearer(w.err, err)
	}
}

// clearer returns the later error, unless that is a timeout, which says less than a leader's earlier failure.
func clearer(earlier, later error) error {
	if errors.Is(later, kerr.RequestTimedOut) && earlier != errNoLeaders {
		return earlier
	}
	return later
}
