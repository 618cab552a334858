package producer

import (
	"testing"

	"ottla/log/batch"
	"ottla/protocol"
)

// of is h as another producer's.
func of(id protocol.ProducerID, h *batch.Header) *batch.Header {
	h.ProducerID = id
	return h
}

// One transaction stays open while thousands begin and end behind it: those are forgotten once they are committed.
func TestCommittedTransactionsAreForgotten(t *testing.T) {
	var s State
	s.Applied(at(5, in(transactional, data(0, 0, 1))), 0)
	end, most := protocol.Offset(6), 0
	for range 5000 {
		s.Applied(at(end, in(transactional, of(8, data(0, 0, 1)))), 0)
		e, ended := s.AppliedMarker(at(end+1, in(transactional|control, of(8, data(0, -1, 1)))), batch.Marker{}, 0)
		if !ended || e != (Ended{ProducerID: 8, First: end, Last: end + 1, Aborted: true, LastStable: 5}) {
			t.Fatalf("ended %+v, %v", e, ended)
		}
		end += 2
		if s.Crowded() {
			s.Committed(end)
		}
		most = max(most, len(s.unstable.all))
	}
	if first, until, ok := s.FirstUnstable(); !ok || first != 5 || until != open || most > 2*leastSweep {
		t.Fatalf("first unstable %d until %d, %v; up to %d remembered", first, until, ok, most)
	}
	s.Decided(5)
	if s.FirstOpen() != 5 {
		t.Fatal("a transaction that begins later was decided")
	}
	s.Decided(6)
	s.Committed(end)
	if _, _, ok := s.FirstUnstable(); ok || s.FirstOpen() != protocol.NoOffset {
		t.Fatal("something is left")
	}
}

// A check lasts until the batch is appended, a marker comes, or it is forgotten with the producer.
func TestChecksEnd(t *testing.T) {
	var s State
	h := in(transactional, data(0, 0, 1))
	first := s.StartVerification(h, 0)
	if again := s.StartVerification(h, 0); first == 0 || again != first {
		t.Fatalf("guards %d and %d", first, again)
	}
	s.Expire(10, 10)
	second := s.StartVerification(h, 10)
	if second == first {
		t.Fatal("an old check counts")
	}
	if _, _, err := s.Check(h, Proof{Needed: true, Guard: first}); err == nil {
		t.Fatal("an old check counts")
	}
	if _, _, err := s.Check(h, Proof{Needed: true, Guard: second}); err != nil {
		t.Fatal(err)
	}
	// What overtakes a batch that is checked, too, is out of order, though nothing is remembered of the producer.
	if _, _, err := s.Check(in(transactional, data(0, 1, 1)), Proof{Needed: true, Guard: second}); err == nil {
		t.Fatal("a later batch overtook an earlier one")
	}
	s.Applied(h, 10)
	if s.StartVerification(h, 10) != 0 {
		t.Fatal("a transaction that is under way needs no check")
	}
	if s.StartVerification(in(transactional, data(1, 0, 1)), 10) == 0 {
		t.Fatal("the next epoch's transaction needs one")
	}
}
