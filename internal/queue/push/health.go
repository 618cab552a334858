package push

import (
	"cmp"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"ottla/protocol"
)

// After throttleAfter failures in a row a queue sends single probes, with a pause that doubles. Unless the endpoint is
// certainly at fault, a retry that costs a delivery counts neither as a failure nor as a probe: it is first in line,
// and would hold up the good records.
const (
	throttleAfter       = 10
	firstProbePause     = 100 * time.Millisecond
	maxProbePause       = time.Second
	maxOutageProbePause = 10 * time.Second
	// An endpoint that rejects records is up, so the pause is at most rejectionPause / rejections. The probes then
	// double about every three seconds. It may reject everything after a bad release, so minRejectionPause still
	// bounds how fast a backlog becomes dead letters.
	rejectionPause, minRejectionPause = 4 * time.Second, 50 * time.Millisecond
	// In an outage retries never end, so they have to be probes too. The queue leases at most retriesPerProbe of them
	// between two new records, and that many are exempt, so that a good record behind bad ones waits no longer.
	retriesPerProbe = 2
	// maxFailing bounds health.failing. Beyond it, every failure counts as part of the outage.
	maxFailing = 10_000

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

// recordID names a record of a queue.
type recordID struct {
	partition protocol.TopicIDPartition
	offset    protocol.Offset
}

// health keeps a queue's problems, logs them, and throttles the queue.
type health struct {
	logger *slog.Logger

	mu                      sync.Mutex
	refusal, lease, request problem
	failures                int // requests in a row
	rejections              int // those of them with blameRejected
	retries                 int // of the outage, started since the last probe
	probePause              time.Duration
	probedAt                time.Time
	startedAt, loggedAt     time.Time
	// failing has the records that have failed since the last success, unless the endpoint has blamed them.
	failing map[recordID]bool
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
	h.retries, h.failing = 0, nil
}

// counts reports whether a delivery says something about the endpoint. It needs h.mu.
func (h *health) counts(d *delivery) bool {
	return d.DeliveryCount <= 1 || h.request.blame == blameEndpoint
}

// failed reports whether the failure is part of an outage, and so must not cost the record a delivery.
func (h *health) failed(d *delivery, p problem) (isOutage bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.set(&h.request, p)
	if p.blame == blameOnlyRecord {
		return false
	}
	if p.blame != blameRejected {
		isOutage = h.isOutage(d, p)
		if h.failing == nil {
			h.failing = map[recordID]bool{}
		}
		if len(h.failing) < maxFailing {
			h.failing[recordID{d.Partition, d.Offset}] = true
		}
	}
	if isOutage || h.counts(d) {
		h.failures++
		if p.blame == blameRejected {
			h.rejections++
		}
	}
	return isOutage
}

// isOutage reports whether a failure that the endpoint has not blamed on the record says nothing about that record. It
// needs h.mu.
func (h *health) isOutage(d *delivery, p problem) bool {
	switch {
	case p.cause == causeConnection && p.blame == blameEndpoint: // the endpoint has not seen the record
		return true
	case p == statusProblem(http.StatusTooManyRequests): // a rate limit lets some records pass, and picks them by chance
		return true
	case d.DeliveryCount <= 1 && h.failures >= throttleAfter, len(h.failing) >= maxFailing:
		return true
	case !h.failing[recordID{d.Partition, d.Offset}]: // another record may have succeeded since its last attempt
		return false
	}
	// A record that fails alone may be all that can be sent, because it blocks its key.
	return p.blame == blameEndpoint || len(h.failing) > 1
}

func (h *health) started(d *delivery) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.startedAt = time.Now()
	if !h.counts(d) {
		if h.isOutage(d, h.request) {
			h.retries++
		}
		if h.retries <= retriesPerProbe {
			return
		}
	}
	h.retries = 0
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
