package push

import (
	"cmp"
	"log/slog"
	"sync"
	"time"
)

// After throttleAfter failures in a row a queue sends single probes, with a pause that doubles, so that a broken
// endpoint does not use up the deliveries of a whole backlog. The pause stays short if the records may be at
// fault, since good ones wait behind them.
const (
	throttleAfter       = 10
	firstProbePause     = 100 * time.Millisecond
	maxProbePause       = time.Second
	maxOutageProbePause = 10 * time.Second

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

// problem is why a queue does not push. The zero value is none.
type problem struct {
	cause, text string
	outage      bool // the endpoint would have failed for any record
}

// health keeps a queue's problems, logs them, and throttles the queue.
type health struct {
	logger *slog.Logger

	mu                      sync.Mutex
	refusal, lease, request problem
	failures                int // requests in a row
	probePause              time.Duration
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
	h.request, h.failures, h.probePause = problem{}, 0, firstProbePause
}

func (h *health) failed(p problem) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.set(&h.request, p)
	if p.cause != causeRecord {
		h.failures++
	}
}

func (h *health) started() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.startedAt = time.Now(); h.failures >= throttleAfter {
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
	if !h.request.outage {
		h.probePause = min(h.probePause, maxProbePause)
	}
	if wait := h.probePause - time.Since(h.startedAt); wait > 0 {
		return 0, wait
	}
	return min(n, 1), 0
}

func (h *health) lastFailure() (text string, throttled bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return cmp.Or(h.lease, h.request).text, h.failures >= throttleAfter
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
