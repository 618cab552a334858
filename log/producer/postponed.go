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
	s.postpone(h)
}

func (s *State) postpone(h *batch.Header) {
	if s.postponed == nil || len(s.postponed) >= maxProducers {
		s.postponed = map[protocol.ProducerID]postponed{}
	}
	s.postponed[h.ProducerID] = postponed{h.ProducerEpoch, h.BaseSequence}
}

// PostponeFirst notes h, and reports whether it may be sent for the first time. Otherwise its producer has gone back
// to its oldest unanswered batch.
func (s *State) PostponeFirst(h *batch.Header) bool {
	previous, seen := s.postponed[h.ProducerID]
	s.postpone(h)
	return !seen || previous.epoch != h.ProducerEpoch || previous.sequence < h.BaseSequence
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
