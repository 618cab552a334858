package producer

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

// postponed is the batch with which a producer that is not remembered has to begin.
type postponed struct {
	epoch    protocol.ProducerEpoch
	sequence protocol.Sequence
}

// Postpone notes that a batch which has passed Check is not appended now, but will come again. A producer that
// is not remembered may begin anywhere, so its later batches would otherwise overtake this one.
func (s *State) Postpone(h *batch.Header) {
	if s.producers[h.ProducerID] != nil || s.postponed[h.ProducerID].epoch > h.ProducerEpoch {
		return
	}
	if s.postponed == nil || len(s.postponed) >= maxProducers {
		s.postponed = map[protocol.ProducerID]postponed{}
	}
	s.postponed[h.ProducerID] = postponed{h.ProducerEpoch, h.BaseSequence}
}

// PostponeFirst is Postpone for the first batch that is seen of a producer's epoch. It reports whether h is that.
func (s *State) PostponeFirst(h *batch.Header) bool {
	if first, seen := s.postponed[h.ProducerID]; s.Knows(h.ProducerID) || (seen && first.epoch >= h.ProducerEpoch) {
		return false
	}
	s.Postpone(h)
	return true
}

// Resume undoes Postpone, when a batch that has passed Check is appended or refused for good.
func (s *State) Resume(h *batch.Header) { delete(s.postponed, h.ProducerID) }

func (s *State) checkPostponed(h *batch.Header) error {
	first, ok := s.postponed[h.ProducerID]
	ahead := (h.BaseSequence - first.sequence) & math.MaxInt32 // wraps
	if ok && first.epoch == h.ProducerEpoch && 0 < ahead && ahead < math.MaxInt32/2 {
		return protocol.Errorf(kerr.OutOfOrderSequenceNumber, "out of order sequence number for producer %d: %d "+
			"(incoming seq. number), %d (expected)", h.ProducerID, h.BaseSequence, first.sequence)
	}
	return nil
}
