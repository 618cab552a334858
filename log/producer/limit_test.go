package producer

import (
	"testing"

	"ottla/log/batch"
	"ottla/protocol"
)

func TestThePartitionForgetsItsOldestProducersButNoOpenTransaction(t *testing.T) {
	var s State
	of := func(id int) *batch.Header {
		h := at(protocol.Offset(id), data(0, 0, 1))
		h.ProducerID = protocol.ProducerID(id)
		return h
	}
	const last = maxProducers + evictedAtOnce + 5
	s.Applied(in(transactional, of(0)), 0)
	for id := 1; id <= last; id++ {
		s.Applied(of(id), 0)
		s.Enlist(in(transactional, of(last+id)), 0)
	}
	if s.Len() > maxProducers || len(s.checks) > maxProducers {
		t.Fatalf("%d producers and %d verifications", s.Len(), len(s.checks))
	}
	for id, want := range map[int]Verdict{0: Duplicate, 1: Append, last - maxProducers + evictedAtOnce + 2: Duplicate} {
		if got, _, err := s.Check(of(id), Proof{}); got != want || err != nil {
			t.Errorf("a retry of producer %d: verdict %d and error %v, want %d", id, got, err, want)
		}
	}
}
