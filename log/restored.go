package log

// This file tells a producer's retry from a new batch with the same sequences, for a topic that has been in the trash.

import "ottla/log/batch"

// ProducerStubs returns producer.State.Stubs.
func (l *Log) ProducerStubs() ([]batch.Header, error) {
	if err := l.ensure(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Stubs(nowMs()), nil
}

// FindBatch looks for the batch with an identity among the latest of its producer. If the local log no longer has
// that batch, isLocal is false, and the header is that of an empty batch with its offsets and, unless the producers
// were loaded from a snapshot since, its timestamp.
func (l *Log) FindBatch(id batch.Identity) (h batch.Header, found, isLocal bool, _ error) {
	if err := l.ensure(); err != nil {
		return h, false, false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e, found := l.producers.Find(id)
	if !found {
		return h, false, false, nil
	}
	h, isLocal, err := l.batchAt(e.LastOffset)
	if err != nil {
		return h, false, false, storageError(err)
	}
	if isLocal && h.LastOffset() == e.LastOffset {
		return h, true, true, nil
	}
	h = batch.Header{BaseOffset: e.FirstOffset(), LastOffsetDelta: e.OffsetDelta, MaxTimestamp: e.Timestamp}
	return h, true, false, nil
}
