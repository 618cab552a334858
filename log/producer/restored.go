package producer

// This file lets producers go on writing to a topic that has been in the trash.

import (
	"ottla/log/batch"
	"ottla/protocol"
)

// restartsWith reports whether a batch begins the producer's sequence again; see Proof.RestartsAt.
func (p *producer) restartsWith(h *batch.Header, proof *Proof) bool {
	return h.BaseSequence == 0 && len(p.window) > 0 && p.window[len(p.window)-1].LastOffset+1 == proof.RestartsAt
}

// Oldest returns the offset of the first batch in a producer's window, or NoOffset. byMs is when a batch with
// sequence 0 was applied, or 0 if a snapshot has lost that. For any other it is when the last batch was.
func (s *State) Oldest(id protocol.ProducerID) (_ protocol.Offset, byMs int64) {
	p := s.producers[id]
	switch {
	case p == nil || len(p.window) == 0:
		return protocol.NoOffset, 0
	case p.window[0].FirstSequence() == 0:
		return p.window[0].FirstOffset(), p.beganMs
	}
	return p.window[0].FirstOffset(), p.seenMs
}

// Epoch returns that of a producer's last batch or marker, or NoProducerEpoch.
func (s *State) Epoch(id protocol.ProducerID) protocol.ProducerEpoch {
	if p := s.producers[id]; p != nil {
		return p.epoch
	}
	return protocol.NoProducerEpoch
}

// Latest returns the headers of empty batches with the offsets and sequences of a producer's window, oldest first.
// After a snapshot was loaded, their timestamp is when the producer was last seen.
func (s *State) Latest(id protocol.ProducerID) (stubs []batch.Header) {
	p := s.producers[id]
	if p == nil {
		return nil
	}
	for _, e := range p.window {
		if e.LastSequence >= 0 {
			stubs = append(stubs, batch.Header{
				Magic: 2, BaseOffset: e.FirstOffset(), LastOffsetDelta: e.OffsetDelta,
				BaseTimestamp: protocol.NoTimestamp, MaxTimestamp: e.Timestamp,
				ProducerID: id, ProducerEpoch: p.epoch, BaseSequence: e.FirstSequence(),
			})
		}
	}
	return stubs
}

// Stubs returns the headers of empty batches that give another log this one's sequences. For a producer that may still
// retry, they are Latest. Any other has one, with its last sequence and NoOffset.
func (s *State) Stubs(nowMs int64) (stubs []batch.Header) {
	for _, info := range s.Describe() {
		latest := s.Latest(info.ID)
		if len(latest) > 0 && nowMs-s.producers[info.ID].seenMs >= RetryWindowMs {
			last := latest[len(latest)-1]
			last.BaseOffset, last.BaseSequence, last.LastOffsetDelta = protocol.NoOffset, last.LastSequence(), 0
			latest = []batch.Header{last}
		}
		stubs = append(stubs, latest...)
	}
	return stubs
}
