package producer

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

func TestAProducerMayCountFromZeroOnlyAfterTheBatchThatTheProofNames(t *testing.T) {
	s, restored := new(State), Proof{RestartsAt: 4}
	expect := func(h *batch.Header, proof Proof, want Verdict, wantErr error) {
		t.Helper()
		if got, _, err := s.Check(h, proof); got != want || !errors.Is(err, wantErr) {
			t.Fatalf("sequence %d: got %v and %v, want %v and %v", h.BaseSequence, got, err, want, wantErr)
		}
	}
	s.Applied(at(0, data(0, 0, 2)), 0)
	s.Applied(at(2, data(0, 2, 2)), 0)
	expect(data(0, 0, 2), Proof{}, Duplicate, nil)
	expect(data(0, 0, 1), Proof{}, Append, kerr.OutOfOrderSequenceNumber)
	expect(data(0, 0, 1), restored, Append, nil)
	expect(data(0, 0, 2), restored, Append, nil)
	expect(data(0, 2, 2), restored, Duplicate, nil)

	s.Applied(at(4, data(0, 0, 2)), 0)
	expect(data(0, 0, 2), restored, Duplicate, nil) // a second attempt that was checked beside the first
	expect(data(0, 2, 2), restored, Append, nil)
	expect(data(0, 0, 1), restored, Append, kerr.OutOfOrderSequenceNumber)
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
