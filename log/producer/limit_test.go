package producer

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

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
		s.StartVerification(in(transactional, of(last+id)), 0)
	}
	if s.Len() > maxProducers || len(s.verifications) > maxProducers {
		t.Fatalf("%d producers and %d verifications", s.Len(), len(s.verifications))
	}
	for id, want := range map[int]Verdict{0: Duplicate, 1: Append, last - maxProducers + evictedAtOnce + 2: Duplicate} {
		if got, _, err := s.Check(of(id), Proof{}); got != want || err != nil {
			t.Errorf("a retry of producer %d: verdict %d and error %v, want %d", id, got, err, want)
		}
	}
}

func TestANewProducerWaitsRatherThanEvictOneThatMayRetry(t *testing.T) {
	var s State
	of := func(id int) *batch.Header {
		h := at(protocol.Offset(id), data(0, 0, 1))
		h.ProducerID = protocol.ProducerID(id)
		return h
	}
	const start = 10 * RetryWindowMs
	for id := range maxProducers {
		if err := s.Admit(of(id), start); err != nil {
			t.Fatal(id, err)
		}
		s.Applied(of(id), start)
	}
	for _, step := range []struct {
		id    int
		nowMs int64
		want  error
	}{
		{maxProducers, start, kerr.ThrottlingQuotaExceeded},
		{7, start, nil},
		{maxProducers, start + RetryWindowMs - 1, kerr.ThrottlingQuotaExceeded},
		{maxProducers, start + RetryWindowMs, nil},
		{maxProducers, 0, kerr.ThrottlingQuotaExceeded}, // the clock was set back
		{maxProducers, RetryWindowMs, nil},
	} {
		if err := s.Admit(of(step.id), step.nowMs); !errors.Is(err, step.want) {
			t.Errorf("producer %d at %d: got %v, want %v", step.id, step.nowMs, err, step.want)
		}
	}
}

func TestAFloodLeavesSpaceForOtherClients(t *testing.T) {
	var s State
	of := func(id int) *batch.Header {
		h := at(protocol.Offset(id), data(0, 0, 1))
		h.ProducerID = protocol.ProducerID(id)
		return h
	}
	// The flood goes on for three retry windows, at 1,000 ids a second.
	id := 0
	for nowMs := int64(RetryWindowMs); nowMs < 4*RetryWindowMs; nowMs += 10_000 {
		for range 10_000 {
			id++
			if err := s.AdmitStrictly(of(id), nowMs); errors.Is(err, kerr.ThrottlingQuotaExceeded) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
			s.Applied(of(id), nowMs)
		}
		id++
		if err := s.Admit(of(id), nowMs); err != nil {
			t.Fatalf("another client at %d ms, beside %d ids: %v", nowMs, s.Len(), err)
		}
		s.Applied(of(id), nowMs)
		if err := s.AdmitStrictly(of(id), nowMs); err != nil {
			t.Fatalf("a producer that the partition knows: %v", err)
		}
	}
	if id < 2*strictLimit || id > 4*strictLimit {
		t.Errorf("%d ids were tried in three windows, want about %d for each", id, strictLimit)
	}
}
