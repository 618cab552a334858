package producer

import (
	"maps"
	"slices"

	"ottla/protocol"
)

// maxProducers bounds the producer ids of one partition, at about 150 bytes each, and separately its
// unfinished verifications. At the bound, the oldest tenth is forgotten as if it had expired. A retry is
// then written twice only if 90,000 other producers have written to the partition since the first try.
const (
	maxProducers  = 100_000
	evictedAtOnce = maxProducers / 10
)

// lastOffset is where the producer's latest batch or marker ends. Unlike seenMs it is the same on every
// replica and after a replay.
func (p *producer) lastOffset() protocol.Offset {
	if len(p.window) == 0 {
		return p.lastMarker
	}
	return max(p.lastMarker, p.window[len(p.window)-1].LastOffset)
}

// evictProducers makes space for a new producer id. Producers with an open transaction stay. It looks
// only once per evictedAtOnce new ids, so it stays cheap if they all have one.
func (s *State) evictProducers() {
	if n := len(s.producers); n < maxProducers || n%evictedAtOnce != 0 {
		return
	}
	var offsets []protocol.Offset
	for _, p := range s.producers {
		if p.txnFirst < 0 {
			offsets = append(offsets, p.lastOffset())
		}
	}
	if len(offsets) < evictedAtOnce {
		return
	}
	slices.Sort(offsets)
	newestEvicted := offsets[evictedAtOnce-1]
	maps.DeleteFunc(s.producers, func(_ protocol.ProducerID, p *producer) bool {
		return p.txnFirst < 0 && p.lastOffset() <= newestEvicted
	})
}

// evictChecks makes space for a new verification. One that the coordinator has refused is never finished.
func (s *State) evictChecks() {
	if len(s.checks) < maxProducers {
		return
	}
	given := make([]uint64, 0, len(s.checks))
	for _, c := range s.checks {
		given = append(given, c.guard)
	}
	slices.Sort(given)
	maps.DeleteFunc(s.checks, func(_ protocol.ProducerID, c check) bool { return c.guard < given[evictedAtOnce] })
}
