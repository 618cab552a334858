package producer

// This file lets producers go on writing to a topic that has been in the trash.

import (
	"slices"

	"ottla/log/batch"
	"ottla/protocol"
)

// Lookalike describes a stored batch that has a new batch's sequences, but other timestamps. The zero value is none.
type Lookalike struct {
	NextOffset      protocol.Offset
	PredatesRestore bool // as far as its header tells
}

// restartsWith reports whether a batch begins the producer's sequence again. librdkafka forgets a partition that has
// vanished, and then counts from 0 in the same epoch.
func (p *producer) restartsWith(h *batch.Header, proof *Proof) bool {
	if proof.RestoredMs == 0 || h.BaseSequence != 0 || len(p.window) == 0 {
		return false
	}
	// Only once, because some clients give each retry new timestamps. A replay makes seenMs too late, and a client's
	// timestamp can be too.
	isFirstSince := min(p.window[len(p.window)-1].Timestamp, p.seenMs) < proof.RestoredMs
	if e, found := p.find(h.Identity()); found {
		return e.LastOffset+1 == proof.Lookalike.NextOffset && (isFirstSince || proof.Lookalike.PredatesRestore)
	}
	return isFirstSince
}

// Find is Has, but returns the batch's entry.
func (s *State) Find(id batch.Identity) (e Entry, found bool) {
	if p := s.producers[id.ProducerID]; p != nil {
		return p.find(id)
	}
	return Entry{}, false
}

// Stubs returns the headers of empty batches that give another log this one's sequences. For a producer that may still
// retry, they stand for its whole window, and have the offsets of their batches. The others have NoOffset.
func (s *State) Stubs(nowMs int64) (stubs []batch.Header) {
	for _, info := range s.Describe() {
		p := s.producers[info.ID]
		window := p.window
		if len(window) > 0 && nowMs-p.seenMs >= RetryWindowMs {
			window = slices.Clone(window[len(window)-1:])
			window[0].LastOffset, window[0].OffsetDelta = protocol.NoOffset, 0
		}
		for _, e := range window {
			if e.LastSequence >= 0 {
				stubs = append(stubs, batch.Header{
					Magic: 2, BaseOffset: e.FirstOffset(), LastOffsetDelta: e.OffsetDelta, MaxTimestamp: e.Timestamp,
					ProducerID: info.ID, ProducerEpoch: p.epoch, BaseSequence: e.FirstSequence(),
				})
			}
		}
	}
	return stubs
}
