package producer

import (
	"testing"

	"ottla/log/batch"
	"ottla/protocol"
)

func TestARedrivesLastBatchIsKnownForLongerThanAWeek(t *testing.T) {
	const dayMs = 24 * 60 * 60 * 1000
	var s State
	s.Applied(&batch.Header{ProducerID: protocol.RedriveProducer("q", 1, true), BaseOffset: 5, LastOffsetDelta: 2}, 0)
	s.Expire(7*dayMs, dayMs)
	if known := s.Describe(); len(known) != 1 {
		t.Errorf("after a week: %+v", known)
	}
	if s.Expire(8*dayMs, dayMs) != 1 {
		t.Error("the producer does not expire")
	}
}
