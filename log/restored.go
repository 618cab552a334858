package log

// This file tells of the producers' latest batches, for a topic that has been in the trash.

import (
	"ottla/log/batch"
	"ottla/protocol"
)

// ProducerStubs returns producer.State.Stubs.
func (l *Log) ProducerStubs() ([]batch.Header, error) {
	if err := l.ensure(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Stubs(nowMs()), nil
}

// LatestBatches returns producer.State.Latest.
func (l *Log) LatestBatches(id protocol.ProducerID) ([]batch.Header, error) {
	if err := l.ensure(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Latest(id), nil
}

// OldestKnownBatch returns producer.State.Oldest, or NoOffset if the log cannot be loaded.
func (l *Log) OldestKnownBatch(id protocol.ProducerID) protocol.Offset {
	if l.ensure() != nil {
		return protocol.NoOffset
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Oldest(id)
}
