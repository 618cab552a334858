package producer

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
)

func TestAProducerMayGoOnAtAnySequenceOnlyAfterTheBatchThatTheProofNames(t *testing.T) {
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
	expect(data(0, 2, 2), restored, Append, nil)
	expect(data(0, 9, 1), restored, Append, nil)

	s.Applied(at(4, data(0, 0, 2)), 0)
	expect(data(0, 0, 2), restored, Duplicate, nil) // a second attempt that was checked beside the first
	expect(data(0, 2, 2), restored, Append, nil)
	expect(data(0, 0, 1), restored, Append, kerr.OutOfOrderSequenceNumber)
}
