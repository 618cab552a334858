package producer

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

func stamped(ms int64, h *batch.Header) *batch.Header {
	h.MaxTimestamp = ms
	return h
}

func TestAProducerMayCountFromZeroOnceAfterARestore(t *testing.T) {
	s, restored := new(State), Proof{RestoredMs: 2000}
	expect := func(h *batch.Header, proof Proof, want Verdict, wantErr error) {
		t.Helper()
		if got, _, err := s.Check(h, proof); got != want || !errors.Is(err, wantErr) {
			t.Fatalf("sequence %d: got %v and %v, want %v and %v", h.BaseSequence, got, err, want, wantErr)
		}
	}
	s.Applied(at(0, data(0, 0, 2)), 0)
	s.Applied(at(2, data(0, 2, 2)), 0)
	expect(data(0, 0, 2), restored, Duplicate, nil)
	expect(stamped(3000, data(0, 0, 1)), Proof{}, Append, kerr.OutOfOrderSequenceNumber)
	expect(stamped(3000, data(0, 0, 1)), restored, Append, nil)
	noRetry := Proof{RestoredMs: 2000, Lookalike: Lookalike{NextOffset: 2}}
	expect(stamped(3000, data(0, 0, 2)), noRetry, Append, nil)

	s.Applied(at(4, stamped(3000, data(0, 0, 2))), 3000)
	expect(stamped(3000, data(0, 0, 2)), noRetry, Duplicate, nil) // it was compared with the first batch, not its own
	expect(stamped(3001, data(0, 2, 2)), restored, Append, nil)
	expect(stamped(3001, data(0, 0, 1)), restored, Append, kerr.OutOfOrderSequenceNumber)
}

func TestALookalikeFromBeforeTheRestoreIsNoDuplicateAfterAReplay(t *testing.T) {
	s := new(State)
	s.Applied(at(0, stamped(2500, data(0, 0, 2))), 2500)
	for predates, want := range map[bool]Verdict{true: Append, false: Duplicate} {
		proof := Proof{RestoredMs: 2000, Lookalike: Lookalike{NextOffset: 2, PredatesRestore: predates}}
		if got, _, err := s.Check(stamped(3000, data(0, 0, 2)), proof); got != want || err != nil {
			t.Errorf("predates the restore: %v; got %v and %v", predates, got, err)
		}
	}
}

func TestStubsGiveAnotherLogTheSequences(t *testing.T) {
	source := new(State)
	for n := range 3 {
		source.Applied(at(protocol.Offset(2*n), data(1, protocol.Sequence(2*n), 2)), 0)
	}
	for _, c := range []struct {
		nowMs int64
		retry Verdict
	}{{0, Duplicate}, {RetryWindowMs, Append}} {
		target, end := new(State), protocol.Offset(100)
		for _, stub := range source.Stubs(c.nowMs) {
			target.Applied(at(end, &stub), 0)
			end = stub.NextOffset()
		}
		if got, _, err := target.Check(data(1, 6, 1), Proof{}); got != Append || err != nil {
			t.Errorf("at %d ms the next batch gets %v, %v", c.nowMs, got, err)
		}
		if got, _, err := target.Check(data(1, 2, 2), Proof{}); got != c.retry || (got == Append && err == nil) {
			t.Errorf("at %d ms a retry gets %v, %v", c.nowMs, got, err)
		}
	}
}
