package producer

// This file lets producers go on writing to a topic that has been restored.

import (
	"ottla/log/batch"
	"ottla/protocol"
)

// Latest returns a producer's epoch, or NoProducerEpoch. If its window begins below an offset, it also returns the
// offsets and sequences of all batches in the window, oldest first.
func (s *State) Latest(id protocol.ProducerID, below protocol.Offset) (_ protocol.ProducerEpoch, all []batch.Header) {
	p := s.producers[id]
	if p == nil {
		return protocol.NoProducerEpoch, nil
	}
	if len(p.window) == 0 || p.window[0].LastOffset >= below {
		return p.epoch, nil
	}
	for _, e := range p.window {
		all = append(all, batch.Header{
			BaseOffset: e.FirstOffset(), LastOffsetDelta: e.OffsetDelta, MaxTimestamp: e.Timestamp,
			ProducerID: id, ProducerEpoch: p.epoch, BaseSequence: e.firstSequence(),
		})
	}
	return p.epoch, all
}
