package push

import (
	"cmp"
	"log/slog"
	"sync"
	"time"
)

// After throttleAfter failures in a row a queue sends single probes, with a pause that doubles, so that a broken
// endpoint does not use up the deliveries of a whole backlog. Unless the endpoint is certainly at fault, retries
// count neither as failures nor as probes: they are first in line, and would hold up the good records.
const (
	throttleAfter       = 10
	firstProbePause     = 100 * time.Millisecond
	maxProbePause       = time.Second
	maxOutageProbePause = 10 * time.Second
	// An endpoint that rejects records is up, so the pause is at most rejectionPause / rejections. The probes then
	// double about every three seconds. It may reject everything after a bad release, so minRejectionPause still
	// bounds how fast a backlog becomes dead letters.
	rejectionPause, minRejectionPause = 4 * time.Second, 50 * time.Millisecond

	logInterval = time.Minute
)

// The causes of a problem, as the metrics name them.
const (
	causeRefused    = "refused"
	causeDenied     = "denied"
	causeLease      = "lease"
	causeConnection = "connection"
	causeTimeout    = "timeout"
	causeStatus     = "status"
	causeRecord     = "record"
)

// blame says whether a request would have failed for any record.
type blame int8

const (
	blameRecord blame = iota // probably not, so the pause between probes stays short
	blameEither
	blameEndpoint
	blameRejected   // the endpoint says that the record is at fault, but it may say so of all
	blameOnlyRecord // certainly not, so the failure does not slow the queue
)

// problem is why a queue does not push. The zero value is none.
type problem struct {
	cause, text string
	blame       blame
}

// health keeps a queue's problems, logs them, and throttles the queue.
type health struct {
	logger *slog.Logger

	mu                      sync.Mutex
	refusal, lease, request problem
	failures                int // requests in a row
	rejections              int // those of them with blameRejected
	probePause              time.Duration
	probedAt                time.Time
	startedAt, loggedAt     time.Time
}

// set needs h.mu.
func (h *health) set(field *problem, p problem) {
	if p.cause != "" && time.Since(h.loggedAt) >= logInterval {
		h.loggedAt = time.Now()
		h.logger.Warn("cannot push the records of a queue", "cause", p.cause, "err", p.text)
	}
	*field = p
}

func (h *health) setRefusal(cause string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.refusal = (problem{}); err != nil {
		h.set(&h.refusal, problem{cause: cause, text: err.Error()})
	}
}

func (h *health) setLeaseError(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lease = (problem{}); err != nil {
		h.set(&h.lease, problem{cause: causeLease, text: "the leader cannot lock or acknowledge records: " + err.Error()})
	}
}

// reset forgets the failed requests.
func (h *health) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.request, h.failures, h.rejections, h.probePause = problem{}, 0, 0, firstProbePause
}

// counts reports whether a delivery says something about the endpoint. It needs h.mu.
func (h *health) counts(d *delivery) bool {
	return d.DeliveryCount <= 1 || h.request.blame == blameEndpoint
}

func (h *health) failed(d *delivery, p problem) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.set(&h.request, p)
	if p.blame == blameOnlyRecord || !h.counts(d) {
		return
	}
	h.failures++
	if p.blame == blameRejected {
		h.rejections++
	}
}

func (h *health) started(d *delivery) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.startedAt = time.Now(); !h.counts(d) {
		return
	}
	if h.probedAt = h.startedAt; h.failures >= throttleAfter {
		h.probePause = min(2*h.probePause, maxOutageProbePause)
	}
}

// admit returns how many of n requests may start now, or else the time until the next probe.
func (h *health) admit(n int) (int, time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failures < throttleAfter {
		return n, 0
	}
	blame := h.request.blame
	if blame != blameEither && blame != blameEndpoint {
		h.probePause = min(h.probePause, maxProbePause)
	}
	pause := h.probePause
	if h.rejections > 0 && (blame == blameRejected || blame == blameOnlyRecord) {
		pause = min(pause, max(rejectionPause/time.Duration(h.rejections), minRejectionPause))
	}
	if wait := pause - time.Since(h.probedAt); wait > 0 {
		return 0, wait
	}
	return min(n, 1), 0
}

func (h *health) lastFailure() (text string, throttled bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return cmp.Or(h.lease, h.request).text, h.failures >= throttleAfter
}

// Throttled reports whether this broker sends only probes for a queue.
func (p *Pusher) Throttled(group string) bool {
	p.mu.Lock()
	q := p.queues[group]
	p.mu.Unlock()
	if q == nil {
		return false
	}
	_, throttled := q.health.lastFailure()
	return throttled
}

// cause is empty for a queue without a problem. A failed request stops counting when none has started for a
// while, because then no record is waiting.
func (h *health) cause(busy bool) string {
	const quiet = 2 * time.Minute
	h.mu.Lock()
	defer h.mu.Unlock()
	if !busy && time.Since(h.startedAt) > quiet {
		return cmp.Or(h.refusal, h.lease).cause
	}
	return cmp.Or(h.refusal, h.lease, h.request).cause
}
