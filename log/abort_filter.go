package log

import (
	"ottla/log/batch"
	"ottla/protocol"
)

// AbortFilter finds the aborted batches of one read_committed read. The zero value is ready for its first batch.
type AbortFilter struct {
	producers map[protocol.ProducerID]bool // whose aborted transaction covers the current batch
}

// Aborted reports whether a batch holds data of an aborted transaction. It must see every batch of found in order,
// also the markers, and consumes found.Aborted.
func (f *AbortFilter) Aborted(found *ReadResult, h *batch.Header) bool {
	for len(found.Aborted) > 0 && found.Aborted[0].FirstOffset <= h.LastOffset() {
		if f.producers == nil {
			f.producers = map[protocol.ProducerID]bool{}
		}
		f.producers[found.Aborted[0].ProducerID] = true
		found.Aborted = found.Aborted[1:]
	}
	if h.Attributes.Control() { // a producer's next marker ends its transaction
		delete(f.producers, h.ProducerID)
		return false
	}
	return h.Attributes.Transactional() && f.producers[h.ProducerID]
}
