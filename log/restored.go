package log

// This file tells of the producers' latest batches, for a topic that has been in the trash.

import (
	"ottla/log/batch"
	"ottla/protocol"
)

// Restore is when a topic was last restored, and a partition's first leader epoch since. The zero value is never.
type Restore struct {
	Ms    int64
	Epoch protocol.LeaderEpoch
}

// seenMs keeps a replay or a new replica from dating a batch after the restore that it precedes.
func (r Restore) seenMs(h *batch.Header, now int64) int64 {
	if r.Ms != 0 && h.LeaderEpoch < r.Epoch {
		return min(now, r.Ms)
	}
	return now
}

// ProducerStubs returns producer.State.Stubs.
func (l *Log) ProducerStubs() ([]batch.Header, error) {
	if err := l.ensure(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Stubs(nowMs()), nil
}

// LatestBatches returns producer.State.Epoch and Latest.
func (l *Log) LatestBatches(id protocol.ProducerID) (protocol.ProducerEpoch, []batch.Header, error) {
	if err := l.ensure(); err != nil {
		return protocol.NoProducerEpoch, nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Epoch(id), l.producers.Latest(id), nil
}

// OldestKnownBatch returns producer.State.Oldest, or NoOffset if the log cannot be loaded.
func (l *Log) OldestKnownBatch(id protocol.ProducerID) (_ protocol.Offset, byMs int64) {
	if l.ensure() != nil {
		return protocol.NoOffset, 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Oldest(id)
}
