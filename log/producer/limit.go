package producer

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

// maxProducers bounds the producer ids of one partition, at about 150 bytes each, and separately its
// unfinished verifications. At the bound, the oldest tenth is forgotten as if it had expired.
const (
	maxProducers  = 100_000
	evictedAtOnce = maxProducers / 10
)

// RetryWindowMs is how long after its last write a producer is safe from being forgotten to save memory.
// It is the default delivery timeout of librdkafka; the Java client's is shorter.
const RetryWindowMs = 5 * 60 * 1000

// lastOffset is where the producer's latest batch or marker ends. Unlike seenMs it is the same on every
// replica and after a replay.
func (p *producer) lastOffset() protocol.Offset {
	if len(p.window) == 0 {
		return p.lastMarker
	}
	return max(p.lastMarker, p.window[len(p.window)-1].LastOffset)
}

// evictionDue reports whether a new producer id evicts others. That is tried only once per evictedAtOnce
// new ids, so it stays cheap if they all have an open transaction.
func (s *State) evictionDue() bool {
	return len(s.producers) >= maxProducers && len(s.producers)%evictedAtOnce == 0
}

// evictable returns the test for the producers that the next eviction forgets. Those with an open
// transaction stay.
func (s *State) evictable() func(protocol.ProducerID, *producer) bool {
	var offsets []protocol.Offset
	for _, p := range s.producers {
		if p.txnFirst < 0 {
			offsets = append(offsets, p.lastOffset())
		}
	}
	if len(offsets) < evictedAtOnce {
		return func(protocol.ProducerID, *producer) bool { return false }
	}
	slices.Sort(offsets)
	newest := offsets[evictedAtOnce-1]
	return func(_ protocol.ProducerID, p *producer) bool { return p.txnFirst < 0 && p.lastOffset() <= newest }
}

// evictProducers makes space for a new producer id.
func (s *State) evictProducers() {
	if s.evictionDue() {
		maps.DeleteFunc(s.producers, s.evictable())
	}
}

// Admit returns THROTTLING_QUOTA_EXCEEDED for a client's batch with a new producer id, if that would evict
// a producer within its RetryWindowMs. A retry of the evicted producer would be written twice. Only a
// leader asks.
func (s *State) Admit(h *batch.Header, nowMs int64) error {
	if !s.evictionDue() || h.BaseSequence < 0 || s.producers[h.ProducerID] != nil {
		return nil
	}
	if nowMs >= s.fullUntilMs || s.fullUntilMs > nowMs+RetryWindowMs { // or the clock was set back
		evictable, waitMs := s.evictable(), int64(0)
		for id, p := range s.producers {
			if evictable(id, p) {
				p.seenMs = min(p.seenMs, nowMs)
				waitMs = max(waitMs, p.seenMs+RetryWindowMs-nowMs)
			}
		}
		if waitMs == 0 {
			return nil
		}
		const minWaitMs = 1000 // the search is expensive
		s.fullUntilMs = nowMs + max(waitMs, minWaitMs)
	}
	return protocol.Errorf(kerr.ThrottlingQuotaExceeded, "the partition has %d recent producer ids and takes a new "+
		"one in %d ms: reuse producers, or set enable.idempotence=false for short-lived ones",
		len(s.producers), s.fullUntilMs-nowMs)
}

// strictLimit is the number of recent producer ids from which a partition takes none from a flooding client.
// The rest of maxProducers is kept for the other clients.
const strictLimit = maxProducers * 3 / 4

// census is an estimate of the producers that have written within RetryWindowMs. Counting them is expensive,
// so it happens at most once a second.
type census struct {
	takenMs int64
	recent  int // at takenMs, plus the ids of flooding clients since
}

// AdmitStrictly is Admit for a client that has lately brought many producer ids. It refuses earlier, so that
// the limit stops the client that has used it up.
func (s *State) AdmitStrictly(h *batch.Header, nowMs int64) error {
	if len(s.producers) < strictLimit || h.BaseSequence < 0 || s.producers[h.ProducerID] != nil {
		return nil
	}
	c := &s.census
	if nowMs-c.takenMs >= 1000 || nowMs < c.takenMs {
		*c = census{takenMs: nowMs}
		for _, p := range s.producers {
			p.seenMs = min(p.seenMs, nowMs) // the clock may have been set back
			if nowMs-p.seenMs < RetryWindowMs {
				c.recent++
			}
		}
	}
	if c.recent >= strictLimit {
		return protocol.Errorf(kerr.ThrottlingQuotaExceeded, "the partition has %d recent producer ids, and this client "+
			"keeps bringing new ones: reuse producers, or set enable.idempotence=false for short-lived ones", c.recent)
	}
	if err := s.Admit(h, nowMs); err != nil {
		return err
	}
	c.recent++
	return nil
}

// evictVerifications makes space for a new verification. One that the coordinator has refused is never finished.
func (s *State) evictVerifications() {
	if len(s.verifications) < maxProducers {
		return
	}
	given := make([]uint64, 0, len(s.verifications))
	for _, c := range s.verifications {
		given = append(given, c.guard)
	}
	slices.Sort(given)
	maps.DeleteFunc(s.verifications, func(_ protocol.ProducerID, v verification) bool {
		return v.guard < given[evictedAtOnce]
	})
}
