package batch

import "ottla/protocol"

// Identity is equal for all attempts to write an idempotent batch to a partition.
type Identity struct {
	ProducerID                  protocol.ProducerID
	ProducerEpoch               protocol.ProducerEpoch
	FirstSequence, LastSequence protocol.Sequence
}

// Identity means something only if the batch HasProducer.
func (h *Header) Identity() Identity {
	return Identity{h.ProducerID, h.ProducerEpoch, h.BaseSequence, h.LastSequence()}
}
